// SPDX-License-Identifier: Apache-2.0
/** The kernels in C++ compare hashes where the reference compares costs. All three pick the same. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import * as layout from "../../src/base/layout/gen/table.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { askXdp, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { nativeForTests } from "../support/native.ts";
import { range } from "../support/steering/many-policies.ts";
import { askOctets, createWorld, hex, setFacts, type World } from "../support/world.ts";

const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason);
const QUERY = composeQuery({ name: "www.t.", type: "A" });

/** One group with these weights. Returns the numbers of the endpoints that clients get. */
function listPicked(t: TestContext, weights: number[], change: (world: World) => void): number[] {
  let world: World;
  const xdp = openXdpWorld(addon, (memory) => {
    const endpoints = weights.map((weight, i) => {
      return { id: `e${i}`, pop: "ams", v4: `192.0.2.${i}`, weight };
    });
    world = createWorld({
      memory,
      zones: { "t.": "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\n" },
      pops: [{ id: "ams" }],
      maps: [{ id: "world" }],
      pools: [{ id: "edge", endpoints }],
      policies: [
        {
          ...{ id: "www", picker: "rendezvous", answers: 1 },
          match: [{ location: "default", pools: ["edge"] }],
        },
      ],
      names: [{ zone: "t.", owner: "www.t.", types: ["A"], policy: "www" }],
    });
    change(world);
  });
  t.after(xdp.close);

  const picked = range(200).map((i) => {
    const client = Uint8Array.of(11, 0, i, 1);
    const reply = askOctets(world, QUERY, { client: client.join(".") });
    assert.ok(askXdp(xdp, client, QUERY, 1));
    assert.equal(hex(xdp.lastAnswer), hex(reply));
    return reply.at(-1);
  });
  return [...new Set(picked)].sort();
}

test("weights that differ count", { skip }, (t) => {
  assert.deepEqual(
    listPicked(t, [3, 1, 2], () => {}),
    [0, 1, 2],
  );
});

test("endpoints that are down are skipped", { skip }, (t) => {
  const facts = { "edge/e0": { status: "down" }, "edge/e3": { status: "down" } };
  assert.deepEqual(
    listPicked(t, [1, 1, 1, 1, 1], (world) => setFacts(world, facts)),
    [1, 2, 4],
  );
});

test("of two endpoints with equal costs, the first wins", { skip }, (t) => {
  const copySeed = ({ memory: { plans, table, control } }: World): void => {
    const field = (segment: number, at: number) =>
      table.u32[(segment + layout.SEGMENT_SIZE + at) >> 2];
    const steering = field(currentRoot(control), layout.DIRECTORY_STEERING);
    const first = steering + field(steering, layout.STEERING_ENDPOINTS) + layout.ENDPOINT_HASH_SEED;
    const seedOf = (i: number) => table.i32[(first + i * layout.ENDPOINT_SIZE) >> 2];
    for (const [at, word] of plans.entries()) if (word === seedOf(2)) plans[at] = seedOf(0);
  };
  assert.deepEqual(listPicked(t, [1, 1, 1], copySeed), [0, 1]);
});
