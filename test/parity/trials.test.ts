// SPDX-License-Identifier: Apache-2.0
/** All three kernels send the same few networks to the POP that is tried. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { writePlans } from "../../src/runtime/dataplane/plan-writer.ts";
import { packPlans } from "../../src/steering/rules/plan-vectors.ts";
import { askXdp, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { nativeForTests } from "../support/native.ts";
import { range } from "../support/steering/many-policies.ts";
import { askOctets, createWorld, hex } from "../support/world.ts";

const { addon, reason } = nativeForTests();

test("two buckets of networks are sent to the trial group", {
  skip: xdpReason(addon, reason),
}, (t) => {
  let world: ReturnType<typeof createWorld>;
  const xdp = openXdpWorld(addon, (memory) => {
    const endpoints = ["ams", "fra"].map((pop, i) => ({ id: pop, pop, v4: `192.0.2.${i + 1}` }));
    world = createWorld({
      memory,
      zones: { "t.": "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\n" },
      pops: [{ id: "ams" }, { id: "fra" }],
      maps: [{ id: "world" }],
      pools: [{ id: "edge", endpoints }],
      policies: [{ id: "www", match: [{ location: "default", pools: ["edge"] }] }],
      names: [{ zone: "t.", owner: "www.t.", types: ["A"], policy: "www" }],
    });
    const trials = [1, 127].map((part) => ({ group: 1, families: 1, part }));
    const row = { ttlSecs: 9, state: 0, entries: [{ group: 0, families: 1, part: 127 }], trials };
    const regions = range(world.publisher.layout.policies.get("www").count);
    writePlans(
      world.publisher,
      [],
      [{ policy: "www", regions, rows: packPlans(regions.map(() => row)) }],
    );
  });
  t.after(xdp.close);

  const query = composeQuery({ name: "www.t.", type: "A" });
  const tried = range(2000).filter((i) => {
    const client = Uint8Array.of(11, i >> 8, i & 255, 1);
    const reply = hex(askOctets(world, query, { client: client.join(".") }));
    assert.ok(askXdp(xdp, client, query, 1));
    assert.equal(hex(xdp.lastAnswer), reply);
    return reply.replaceAll(" ", "").includes("c0000202");
  });
  assert.ok(tried.length > 15 && tried.length < 50, `${tried.length} of 2,000`);
});
