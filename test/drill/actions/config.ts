// SPDX-License-Identifier: Apache-2.0
/** Actions that change the configuration, or the cluster that shares it. */

import { readFileSync, writeFileSync } from "node:fs";
import { apply, checkout, edit, nextConfig, propose, reload } from "../change.ts";
import { CUSTOMERS } from "../customers.ts";
import type { Dice } from "../dice.ts";
import { joinByToken } from "../identities.ts";
import { ADDRESSINGS, type Config, hasGoodEndpoint, latest, ROLE_ZONES } from "../model.ts";
import { Broken, eventually } from "../patience.ts";
import { breaks, isCluster, type Row } from "../row.ts";
import { command } from "../server.ts";
import { deciders, type World, writePrices, writeStrategies } from "../world.ts";

export const TTLS = [1, 2, 300, 3600, 604_800];

export async function change(world: World, dice: Dice, changes: Partial<Config>): Promise<boolean> {
  const server = dice.pick(deciders(world));
  if (world.shape.kind === "single") {
    edit(world, nextConfig(world, changes));
    if (server !== undefined && dice.chance(0.5)) await reload(world, server);
    return true;
  }
  if (server === undefined) return false;
  await apply(world, server, nextConfig(world, changes));
  return true;
}

const newAddresses = ({ model }: World) => ({
  addressing: (latest(model).addressing + 1) % ADDRESSINGS,
});

/** Has the operator repeat a command after the troubles, until its output shows that it is done. */
function repeatLater(world: World, args: readonly string[], done: RegExp): void {
  world.repairs.push(() =>
    eventually("D1", "commands work again after the troubles", async () => {
      const { code, text } = await command(world, deciders(world)[0]!, args);
      return code === 0 || done.test(text) ? null : `azimuth ${args.join(" ")}: ${text}`;
    }),
  );
}

export const configActions: readonly Row[] = [
  { name: "edit a zone", run: (world, dice) => change(world, dice, {}) },
  { name: "edit addresses", run: (world, dice) => change(world, dice, newAddresses(world)) },
  {
    name: "edit a weight",
    run: (world, dice) => change(world, dice, { hasStandby: !latest(world.model).hasStandby }),
  },
  {
    name: "grow or shrink a zone",
    run: (world, dice) => change(world, dice, { isLarge: !latest(world.model).isLarge }),
  },
  { name: "edit a TTL", run: (world, dice) => change(world, dice, { ttl: dice.pick(TTLS) }) },
  {
    name: "gain or lose many customers",
    run(world, dice) {
      const { few, many } = CUSTOMERS;
      const count = latest(world.model).customers?.count === many ? few : many;
      return change(world, dice, { customers: { count, shift: dice.below(6) } });
    },
  },
  {
    name: "edit the policies of many customers",
    run(world, dice) {
      const shift = (latest(world.model).customers?.shift ?? 0) + 1;
      return change(world, dice, { customers: { count: CUSTOMERS.many, shift } });
    },
  },
  {
    name: "begin or cease to learn",
    run: (world, dice) => change(world, dice, { learns: !latest(world.model).learns }),
  },
  {
    name: "edit several times",
    async run(world, dice) {
      for (let left = 2 + dice.below(3); left > 0; left--) {
        if (!(await change(world, dice, newAddresses(world)))) return false;
      }
      return true;
    },
  },
  {
    name: "change the role of a zone",
    run(world, dice) {
      const { roles } = latest(world.model);
      const zone = dice.pick(ROLE_ZONES);
      const others = ["absent", "file", "secondary", "forward"].filter(
        (one) => one !== roles[zone],
      );
      return change(world, dice, { roles: { ...roles, [zone]: dice.pick(others) } });
    },
  },
  {
    name: "edit a strategy",
    fits: (shape) => shape.hasStrategies,
    run(world, dice) {
      writeStrategies(world, dice.seed());
      return true;
    },
  },
  {
    name: "change the input of a strategy",
    fits: (shape) => shape.hasStrategies,
    run(world) {
      world.model.cheapPop = world.model.cheapPop === "ams" ? "sjc" : "ams";
      writePrices(world);
      return true;
    },
  },
  {
    name: "roll back",
    fits: isCluster,
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      const earlier = dice.pick([...world.model.revisions].slice(0, -1));
      if (server === undefined || earlier === undefined) return false;
      await propose(world, server, earlier[1], ["rollback", String(earlier[0]), "--yes"]);
      return true;
    },
  },
  {
    name: "apply in stages",
    fits: isCluster,
    async run(world, dice) {
      const { model } = world;
      const [first, second] = [dice.pick(deciders(world)), dice.pick(deciders(world))];
      if (first === undefined) return false;
      const config = nextConfig(world, newAddresses(world));
      const before = [...model.possible];
      model.history.push(config);
      model.possible.unshift(config);
      const staged = ["--yes", "--staged", "--stages", "50"];
      const begun = await command(world, first, [
        "apply",
        checkout(world, first, config),
        ...staged,
      ]);
      repeatLater(world, ["rollout", "abort"], /no rollout|No revision/i);
      const end = dice.pick([["promote", "--to", "100"], ["abort"], null]);
      if (begun.code !== 0 || end === null) return true;
      const ended = await command(world, second!, ["rollout", ...end]);
      if (ended.code === 0) model.possible = end[0] === "abort" ? before : [config];
      return true;
    },
  },
  {
    name: "stage a change that loses IPv6",
    fits: isCluster,
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      if (server === undefined || !hasGoodEndpoint(world.model, "AAAA")) return false;
      const path = checkout(world, server, latest(world.model));
      writeFileSync(path, readFileSync(path, "utf8").replaceAll(/^ *v6: .*\n/gm, ""));
      const { code, text } = await command(world, server, ["apply", path, "--yes", "--staged"]);
      if (code === 0) throw new Broken("D3", "a rollout takes no addresses away", text);
      return true;
    },
  },
  {
    name: "remove and add a server",
    fits: (shape) => shape.kind === "raft",
    async run(world, dice) {
      const [server, removed] = dice.some(deciders(world), 2);
      if (removed === undefined || !breaks(world, "membership")) return false;
      await command(world, server!, ["fleet", "remove", removed.name]);
      // A cluster that issues its own certificates shuts a removed server out until it has a new token.
      const addAgain = () =>
        world.shape.hasTokens
          ? joinByToken(world, removed, server!)
          : command(world, server!, ["fleet", "add", removed.name, `${removed.host.v4}:5301`]);
      if (dice.chance(0.5) && (await addAgain()).code === 0) return true;
      world.repairs.unshift(() =>
        eventually("D1", "a removed server can be added again", async () => {
          const { code, text } = await addAgain();
          return code === 0 || /already/.test(text) ? null : text;
        }),
      );
      return true;
    },
  },
];
