// SPDX-License-Identifier: Apache-2.0
/** Actions that change zones on the primaries. */
import { ROLE_ZONES } from "../model.ts";
import { publishCatalog, publishPrimaries } from "../primaries.ts";
import type { Row } from "../row.ts";
import type { World } from "../world.ts";

function notifyAll(world: World, peer: "second" | "steady", zones: readonly string[]): void {
  for (const { host } of world.servers) {
    for (const zone of zones) void world.peers[peer].notify(host.v4, zone);
  }
}

export const zoneActions: readonly Row[] = [
  {
    name: "edit a zone on the primaries",
    run(world, dice) {
      world.model.primarySerial += dice.pick([1, 1, 1000, -500]);
      world.model.primarySerial = Math.abs(world.model.primarySerial) || 1;
      world.note(`the primaries have serial ${world.model.primarySerial}`);
      publishPrimaries(world);
      if (dice.chance(0.5)) notifyAll(world, "second", ["received.example", ...ROLE_ZONES]);
      return true;
    },
  },
  {
    name: "change the members of a catalog",
    run(world, dice) {
      const zone = dice.pick(ROLE_ZONES);
      if (!world.model.members.delete(zone)) world.model.members.add(zone);
      publishCatalog(world);
      if (dice.chance(0.5)) notifyAll(world, "steady", ["catalog.example"]);
      return true;
    },
  },
];
