// SPDX-License-Identifier: Apache-2.0
/**
 * What a CDN relies on, over random configurations and outages, from the facts to the octets of the
 * answer: nobody is sent to the dead while somebody lives, shares follow the weights, and a change
 * moves only the clients that it has to.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { ipv4Text } from "../../src/base/common/address.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import type { Policy } from "../../src/steering/resource/types.ts";
import { rounds } from "../support/long.ts";
import { createWorld, type Facts, replyOf, setFacts, type World } from "../support/world.ts";
import "../support/seeded.ts";

const ZONE = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n";

/** `npm run test:long` tries five times as many. */
const LENGTH = rounds(1, 5);

/** Clients at places all over the world, each in a network and region of its own. */
const CLIENTS = [
  [50, 8],
  [51, 0],
  [39, -77],
  [-33, 151],
  [35, 139],
  [-23, -46],
].map(([latitude, longitude], i) => ({
  region: {
    ...{ name: `c${i}`, prefixes: [`10.${i}.0.0/16`], location: null },
    ...{ latitude: latitude!, longitude: longitude! },
  },
  address: (n: number): string => `10.${i}.${n & 255}.1`,
}));

interface Site {
  readonly latitude: number;
  readonly longitude: number;
}

interface Machine {
  readonly site: number;
  readonly pool: number;
  readonly weight: number;
  readonly families: 1 | 2 | 3;
}

const sites = fc.array(
  fc.record({
    latitude: fc.integer({ min: -60, max: 70 }),
    longitude: fc.integer({ min: -180, max: 180 }),
  }),
  { minLength: 1, maxLength: 40 },
);
const machines = fc.array(
  fc.record({
    site: fc.nat(39),
    pool: fc.nat(2),
    // Some are standbys.
    weight: fc.constantFrom(0, 1, 10, 100, 100, 100, 300),
    families: fc.constantFrom(1, 3, 3, 3, 2),
  }),
  { minLength: 1, maxLength: 200 },
) as fc.Arbitrary<Machine[]>;

const idOf = (machine: Machine, i: number): string => `p${machine.pool}/m${i}`;

function worldOf(places: readonly Site[], list: readonly Machine[], rest: Partial<Policy>): World {
  const endpoints = list.map((machine, i) => ({
    ...{ id: `m${i}`, pool: machine.pool, pop: `s${machine.site % places.length}` },
    weight: machine.weight,
    ...((machine.families & 1) === 0 ? {} : { v4: `198.18.${i >> 8}.${i & 255}` }),
    ...((machine.families & 2) === 0 ? {} : { v6: `2001:db8::${(i + 1).toString(16)}` }),
  }));
  const pools = [0, 1, 2].flatMap((pool) => {
    const own = endpoints.filter((one) => one.pool === pool).map(({ pool: _, ...one }) => one);
    return own.length === 0 ? [] : [{ id: `p${pool}`, endpoints: own }];
  });
  return createWorld({
    zones: { "t.": ZONE },
    pops: places.map((place, i) => ({ id: `s${i}`, ...place })),
    pools,
    maps: [{ id: "world", networks: CLIENTS.map(({ region }) => region) }],
    policies: [
      {
        ...{ id: "web", order: "nearest", allDown: "servfail", ttlHoldSecs: 0 },
        match: [{ location: "default", pools: pools.map(({ id }) => id) }],
        ...rest,
      },
    ],
    names: [{ zone: "t.", owner: "www.t.", types: ["A", "AAAA"], policy: "web" }],
  });
}

/** The machine that answers this client, by its number; -1 for none. */
function ask(world: World, client: string, type: "A" | "AAAA"): number {
  const query = composeQuery({ name: "www.t.", type });
  const reply = replyOf(world, query, { client });
  const octets = reply.answers[0]?.rdata;
  if (octets === undefined) return -1;
  if (type === "AAAA") return new DataView(octets.buffer, octets.byteOffset).getUint16(14) - 1;
  const [, , high, low] = ipv4Text(octets).split(".").map(Number);
  return high! * 256 + low!;
}

const ways = fc.record({
  order: fc.constantFrom("nearest", "nearest", "weight"),
  spread: fc.constantFrom(1, 1, 2, 3),
  toleranceRatio: fc.constantFrom(0, 0.05, 1),
  picker: fc.constantFrom("rendezvous", "wrr", "random"),
}) as fc.Arbitrary<Partial<Policy>>;

const SEED = 20_261_218;

test("every client gets a healthy endpoint of its family as long as one exists", () => {
  fc.assert(
    fc.property(
      sites,
      machines,
      ways,
      fc.array(fc.nat(199)),
      fc.nat(3),
      (places, list, way, few, rule) => {
        const world = worldOf(places, list, way);
        // A few, whole sites, all but a few, or everybody.
        const isDead = (machine: Machine, i: number): boolean =>
          [few.includes(i), few.includes(machine.site), !few.includes(i), true][rule]!;
        const dead = list.map(isDead);
        const facts: Facts = Object.fromEntries(
          list.flatMap((one, i) => (dead[i]! ? [[idOf(one, i), { status: "down" }]] : [])),
        );
        setFacts(world, facts);
        for (const [type, flag] of [
          ["A", 1],
          ["AAAA", 2],
        ] as const) {
          const lives = list.some((one, i) => !dead[i]! && (one.families & flag) !== 0);
          for (const { address } of CLIENTS) {
            const got = ask(world, address(7), type);
            assert.equal(got >= 0, lives, `${type} ${address(7)}: ${got}`);
            if (got >= 0) assert.ok(!dead[got]!, `${type} ${address(7)} gets the dead ${got}`);
          }
        }
      },
    ),
    { seed: SEED, numRuns: 30 * LENGTH },
  );
});

test("a failed endpoint moves only its own clients, which return when it recovers", () => {
  fc.assert(
    fc.property(
      sites,
      machines,
      fc.nat(199),
      fc.array(fc.nat(199)),
      (places, list, which, gone) => {
        const world = worldOf(places, list, {});
        const down = (numbers: readonly number[]): Facts =>
          Object.fromEntries(
            numbers.flatMap((i) =>
              i < list.length ? [[idOf(list[i]!, i), { status: "down" }]] : [],
            ),
          );
        const clients = CLIENTS.flatMap(({ address }) =>
          Array.from({ length: 60 }, (_, n) => address(n)),
        );
        const look = (): number[] => clients.map((client) => ask(world, client, "A"));
        setFacts(world, down(gone));
        const before = look();
        setFacts(world, down([...gone, which]));
        const after = look();
        before.forEach((machine, i) => {
          if (machine !== which) assert.equal(after[i], machine, `${clients[i]} was moved`);
        });
        setFacts(world, down(gone));
        assert.deepEqual(look(), before);
      },
    ),
    { seed: SEED, numRuns: 12 * LENGTH },
  );
});

/** Sum of (seen − expected)² / expected over those that have a weight; the degrees of freedom. */
function chiSquare(counts: readonly number[], weights: readonly number[]): [number, number] {
  const total = counts.reduce((a, b) => a + b);
  const sum = weights.reduce((a, b) => a + b);
  let chi = 0;
  weights.forEach((weight, i) => {
    if (weight === 0) assert.equal(counts[i], 0, `${i} has no weight`);
    else chi += (counts[i]! - (total * weight) / sum) ** 2 / ((total * weight) / sum);
  });
  return [chi, weights.filter((weight) => weight > 0).length - 1];
}

test("the clients of a dead POP are shared by all machines of the next, by their weights", () => {
  for (const count of [3, 12, 32, 33, 100, 400]) {
    const weights = Array.from({ length: count }, (_, i) => [100, 50, 200][i % 3]!);
    const list: Machine[] = [
      ...weights.map((weight) => ({ site: 0, pool: 0, weight, families: 3 as const })),
      ...weights.map((weight) => ({ site: 1, pool: 0, weight, families: 3 as const })),
    ];
    const places = [
      { latitude: 50, longitude: 8 },
      { latitude: 39, longitude: -77 },
    ];
    for (const picker of ["rendezvous", "wrr", "random"] as const) {
      const world = worldOf(places, list, { picker, stickyV4Bits: 32 });
      const half = weights.map((_, i) => i % 2 === 0);
      const facts: Facts = Object.fromEntries(
        list.flatMap((one, i) =>
          i < count || half[i - count]! ? [[idOf(one, i), { status: "down" }]] : [],
        ),
      );
      setFacts(world, facts);
      const counts = weights.map(() => 0);
      for (let n = 0; n < 40 * count; n += 1) {
        const client = `10.0.${(n >> 8) & 255}.${n & 255}`;
        const query = composeQuery({ name: "www.t.", type: "A" });
        const reply = replyOf(world, query, { client, random: Math.imul(n + 1, 0x85ebca6b) | 0 });
        const [, , high, low] = ipv4Text(reply.answers[0]!.rdata).split(".").map(Number);
        counts[high! * 256 + low! - count]! += 1;
      }
      const [chi, freedom] = chiSquare(
        counts,
        weights.map((weight, i) => (half[i]! ? 0 : weight)),
      );
      // Five standard deviations of a chi-square; the input is fixed, so it is no gamble.
      const bound = freedom + 5 * Math.sqrt(2 * Math.max(1, freedom));
      assert.ok(chi < bound, `${picker}, ${count} machines: ${chi} of ${freedom}`);
    }
  }
});
