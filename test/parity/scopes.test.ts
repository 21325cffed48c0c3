// SPDX-License-Identifier: Apache-2.0
/** All three kernels give the same scopes, also to empty answers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mixHash } from "../../src/base/common/hash.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { askXdp, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { network } from "../support/steering/geo.ts";
import { range } from "../support/steering/many-policies.ts";
import { drawFacts, drawFencedSteering, SCOPED_ZONE } from "../support/steering/random-steering.ts";
import { askOctets, createWorld, hex, setFacts } from "../support/world.ts";

const { addon, reason } = nativeForTests();
const RESOLVER = Uint8Array.of(11, 0, 0, 1);

test("random policies and failures give equal scopes", { skip: xdpReason(addon, reason) }, () => {
  let answered = 0;
  for (const seed of range(rounds(6, 100))) {
    const random = createPrng(seed + 1);
    const steering = drawFencedSteering(random);
    // Each kernel takes its own turns.
    const policies = steering.policies.map((policy) =>
      policy.picker === "wrr" ? { ...policy, picker: "rendezvous" } : policy,
    );
    let world: ReturnType<typeof createWorld>;
    const xdp = openXdpWorld(addon, (memory) => {
      const zones = { "example.org.": SCOPED_ZONE };
      world = createWorld({ ...steering, policies, zones, memory });
    });

    try {
      for (const i of range(600)) {
        if (i % 30 === 0) setFacts(world, drawFacts(random, world), 10_000_000);
        const ecs = `${i % 2 ? "198.51" : "203.0"}.${nextRandom(random) & 255}.0/24`;
        const type = ["A", "AAAA", "HTTPS"][i % 3];
        const query = composeQuery({ name: "www.example.org.", type, ecs });
        if (!askXdp(xdp, RESOLVER, query, i)) continue;

        const expected = askOctets(world, query, {
          client: RESOLVER.join("."),
          random: mixHash(i),
        });
        assert.equal(hex(xdp.lastAnswer), hex(expected), `seed ${seed + 1}: ${type} for ${ecs}`);
        answered += 1;
      }
    } finally {
      xdp.close();
    }
  }
  assert.ok(answered > 1000, `${answered} answers at XDP`);
});

test("crowded IPv6 networks give equal scopes", { skip: xdpReason(addon, reason) }, () => {
  const random = createPrng(6);
  const drawGroup = (): string => (nextRandom(random) & 0xf3ff).toString(16);
  const starts = [...new Set(range(500).map(drawGroup))];
  const networks = starts.map((start, i) => network(`n${i}`, [`2a02:${start}::/${32 + (i % 17)}`]));

  let world: ReturnType<typeof createWorld>;
  const xdp = openXdpWorld(addon, (memory) => {
    world = createWorld({
      zones: { "example.org.": SCOPED_ZONE },
      pools: [{ id: "www", endpoints: [{ id: "a", v4: "192.0.2.1" }] }],
      maps: [{ id: "crowded", networks }],
      policies: [{ id: "www" }],
      names: [{ zone: "example.org.", owner: "www.example.org.", types: ["A"], policy: "www" }],
      memory,
    });
  });

  try {
    const scopes = new Set();
    for (const start of [...starts, ...starts.map(drawGroup)]) {
      const ecs = `2a02:${start}::/56`;
      const query = composeQuery({ name: "www.example.org.", type: "A", ecs });
      assert.ok(askXdp(xdp, RESOLVER, query, 0), ecs);

      const expected = askOctets(world, query, { client: RESOLVER.join("."), random: mixHash(0) });
      assert.equal(hex(xdp.lastAnswer), hex(expected), ecs);
      // The scope stands before the seven octets of the subnet.
      scopes.add(expected.at(-8));
    }
    assert.ok(scopes.size > 17, `${scopes.size} scopes`);
  } finally {
    xdp.close();
  }
});
