// SPDX-License-Identifier: Apache-2.0
/** Actions on forwarded zones, whose answers the servers have in their caches. */

import { askText } from "../dns.ts";
import { latest, ROLE_ZONES } from "../model.ts";
import type { Row } from "../row.ts";
import { running } from "../world.ts";
import { change } from "./config.ts";

export const forwardActions: readonly Row[] = [
  {
    name: "open or close a forwarded zone",
    async run(world, dice) {
      const { roles, isForwardClosed } = latest(world.model);
      const [zone] = ROLE_ZONES;
      await Promise.all(running(world).map(({ host }) => askText(host.v4, `source.${zone}`)));
      return change(world, dice, {
        roles: { ...roles, [zone]: "forward" },
        isForwardClosed: roles[zone] === "forward" && isForwardClosed !== true,
      });
    },
  },
];
