// SPDX-License-Identifier: Apache-2.0
/** D5: a server that was restarted or upgraded decides like one that ran on. */
import { setTimeout as pause } from "node:timers/promises";
import { ask } from "./dns.ts";
import { LHR_CAPACITY, VIDEO } from "./endpoints.ts";
import { CLIENTS, FAMILIES, hasGoodEndpoint, ownerOf, POPS } from "./model.ts";
import { Broken } from "./patience.ts";
import type { Server } from "./server.ts";
import type { World } from "./world.ts";

const VIEWERS = Array.from({ length: 60 }, (_, i) => `10.3.${i}.0`);
/** What load sharing may move by itself during a restart. */
const SHARE_TOLERANCE = 0.3;
const ROUNDS = 8;
const ROUND_MS = 250;

/** Part of the clients of video.example.org that the server sends to lhr; null without answers. */
export async function lhrShare({ host }: Server): Promise<number | null> {
  const answers = await Promise.all(
    VIEWERS.map((one) => ask(host.v4, "video.example.org", "A", one)),
  );
  const addresses = answers.flatMap(({ values }) => values);
  if (addresses.length < VIEWERS.length) return null;
  return addresses.filter((address) => address !== VIDEO.cdg1).length / addresses.length;
}

/** Dead addresses that the server gives out, although it has had a better one all the time. */
export async function deadInAnswers({ model }: World, { host }: Server): Promise<string[]> {
  const families = FAMILIES.filter((family) => hasGoodEndpoint(model, family));
  const questions = families.flatMap((family) => {
    return POPS.map((pop) => ask(host.v4, "www.example.org", family, CLIENTS[pop]));
  });
  const owners = (await Promise.all(questions)).flatMap(({ values }) => values.map(ownerOf));
  return owners.filter((owner) => model.dead.has(owner!));
}

/** Runs `replace`, and compares the decisions of the server before and after it. */
export async function keepsDecisions(world: World, server: Server, replace: () => Promise<void>) {
  const { model, endpoints, broken, shape } = world;
  const before = shape.load === null ? null : await lhrShare(server);
  await replace();
  // A server that cannot save has nothing to go on from.
  if (broken.has(`${server.name} disk`)) return;
  const isSteady = before !== null && !endpoints.hasMoved && endpoints.demand > LHR_CAPACITY;
  const hasDead = [...model.dead].some((address) => !model.disturbed.has(address));
  for (let round = 0; round < ROUNDS && (isSteady || hasDead); round++) {
    const dead = (await deadInAnswers(world, server)).filter((one) => !model.disturbed.has(one));
    if (dead.length > 0) {
      throw new Broken("D5", "a dead endpoint stays out", `${server.name} gives out ${dead}`);
    }
    const after = isSteady ? await lhrShare(server) : null;
    if (after !== null && Math.abs(after - before!) > SHARE_TOLERANCE) {
      const seen = `${server.name} sent ${before} of the clients to lhr, and now sends ${after}`;
      throw new Broken("D5", "load is shared as before", seen);
    }
    await pause(ROUND_MS);
  }
}
