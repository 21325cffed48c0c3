// SPDX-License-Identifier: Apache-2.0
/** Pools and policies of chance, large enough for bundles, and all that can happen to their plans. */

import { writePlans } from "../../../src/runtime/dataplane/plan-writer.ts";
import type { PoolsAndPolicies } from "../../../src/serving/sign/offers.ts";
import type { EndpointVerdict } from "../../../src/steering/health/verdict.ts";
import type { Policy } from "../../../src/steering/resource/types.ts";
import { listPlans, packPlans } from "../../../src/steering/rules/plan-vectors.ts";
import { nextRandom, type Prng } from "../prng.ts";
import { type Facts, plansOf, type Steering, type World } from "../world.ts";

export const STEERED_TYPES = ["A", "AAAA", "TXT"];

const POPS = [0, 1, 2].map((n) => ({ id: `pop${n}`, latitude: 10 * n, longitude: 0 }));
const SHARED = { shares: [{ at: 0, weights: [2, 1] }] };
const PICKERS = ["rendezvous", "wrr", "random", "independent", "all", "name"] as const;

/** `www` and the CNAME `alias` of example.org, by a policy that names another, and has a staged twin. */
export function randomSteering(random: Prng): Steering {
  const below = (n: number): number => nextRandom(random) % n;
  const oneOf = <T>(list: readonly T[]): T => list[below(list.length)]!;
  const pools = ["p", "q", "r", "p~2"].map((id, n) => ({
    id,
    endpoints: Array.from({ length: oneOf([1, 3, 9, 20, 40]) }, (_, i) => ({
      id: `e${i}`,
      pop: oneOf(POPS).id,
      // Some share an address.
      v4: below(8) === 0 ? null : `10.0.${n}.${below(8) === 0 ? 0 : i}`,
      v6: below(3) === 0 ? null : `2001:db8:${n}::${i}`,
      target: `E${i}.example.net.`,
      records: [{ type: "TXT", data: [`"${n} ${i}"`, `"any ${below(2)}"`] }],
      weight: oneOf([0, 1, 1, 1, 3, 100]),
    })),
  }));
  const policy = (id: string, near: readonly string[], others: readonly string[]) =>
    ({
      id,
      match: [
        { location: "net/near", pools: near },
        { location: "default", pools: others, ...(others.length > 1 && below(2) === 0 && SHARED) },
      ],
      order: oneOf(["nearest", "weight"] as const),
      spread: 1 + below(3),
      picker: oneOf(PICKERS),
      answers: oneOf([1, 2, 3, 8]),
      machines: oneOf([1, 3, 8]),
      families: oneOf(["apart", "together"] as const),
      allDown: oneOf(["all", "none"] as const),
      ttlSecs: oneOf([20, 60]),
      ttlMaxSecs: oneOf([60, 600]),
      slowStartSecs: 60,
    }) satisfies Partial<Policy>;
  const near = {
    name: "near",
    prefixes: ["198.51.0.0/16"],
    location: null,
    latitude: 1,
    longitude: 0,
  };
  return {
    pops: POPS,
    pools,
    maps: [{ id: "world", networks: [near] }],
    policies: [
      policy("inner", ["r"], ["q"]),
      {
        ...policy("www", ["p", "policy:inner"], ["policy:inner"]),
        staged: { policy: "www~2", share: 100 },
      },
      policy("www~2", ["p~2"], ["p~2", "r"]),
    ],
    names: [
      { zone: "example.org.", owner: "www.example.org.", types: STEERED_TYPES, policy: "www" },
      { zone: "example.org.", owner: "alias.example.org.", types: ["CNAME"], policy: "www" },
    ],
  };
}

export function stateOfWorld({ planner, policies }: World): PoolsAndPolicies {
  const byPool = Map.groupBy(planner.groups.index.endpoints, ({ pool }) => pool);
  const pools = [...byPool].map(([id, own]) => {
    return { id, probes: [], endpoints: own.map(({ endpoint }) => endpoint) };
  });
  return { pools, policies: [...policies.values()] };
}

/** For `drawFencedSteering`. The hints of its HTTPS record are filled in. */
export const SCOPED_ZONE = `@ 300 SOA ns1 h 1 7200 1800 259200 120
@ NS ns1
ns1 A 192.0.2.53
www HTTPS 1 . ipv4hint=auto ipv6hint=auto
`;

/** The same with fences, pools that lack IPv6, and mostly without a stage. */
export function drawFencedSteering(random: Prng): Steering {
  const steering = randomSteering(random);
  const chance = (): boolean => nextRandom(random) % 3 === 0;
  const pools = steering.pools!.map((pool) => {
    const withoutV6 = pool.endpoints.map((one, i) => ({ ...one, v4: `10.9.9.${i}`, v6: null }));
    return chance() ? { ...pool, endpoints: withoutV6 } : pool;
  });
  const policies = steering.policies!.map(({ staged, ...policy }) => ({
    ...policy,
    fence: !chance(),
    ...(staged && chance() && { staged }),
  }));
  return { ...steering, pools, policies };
}

const FACTS_AT = 10_000_000;

/** Other health of the endpoints, as of the time 10,000,000. */
export function drawFacts(random: Prng, world: World): Facts {
  const below = (n: number): number => nextRandom(random) % n;
  const now = FACTS_AT;
  const troubles: readonly Facts[string][] = [
    { status: "down" },
    { status: "draining" },
    { status: "unknown" },
    { status: "degraded", v4: "up", v6: "down" },
    { status: "down", forced: { state: "down" } as EndpointVerdict["forced"] },
    { recoveredAt: now - 9000, returnedAt: now - 9000 },
    { upSince: 0 },
  ];
  const percent = [0, 10, 50, 95, 100][below(5)]!;
  const all = below(2) === 0 ? troubles[below(troubles.length)] : undefined;
  const facts = world.planner.groups.index.endpoints.map(({ id }) => {
    return [id, below(100) < percent ? (all ?? troubles[below(troubles.length)]!) : {}] as const;
  });
  return Object.fromEntries(facts);
}

/** Other health; and some plans share among any groups of their line, as load and strategies have them. */
export function shakePlans(random: Prng, world: World): void {
  const below = (n: number): number => nextRandom(random) % n;
  const { groups, policies } = plansOf(world.planner, drawFacts(random, world), FACTS_AT);
  const rows = policies.flatMap(({ policy, rows }, n) =>
    listPlans(rows).map((content, region, list) => {
      if (below(3) !== 0 || content.branches !== undefined)
        return { policy, regions: [region], rows };
      const { lines, lineOf } = world.planner.structures[n]!;
      const { own, others } = lines[lineOf[region]!]!;
      const any = [...own, ...others].flatMap((section) => section.groups);
      if (any.length === 0) return { policy, regions: [region], rows };
      const entries = [...new Set([0, 1, 2].map(() => any[below(any.length)]!))].flatMap(
        (group) => {
          const families = groups[group]!.shares.reduce((sum, { answers }) => sum | answers, 0);
          return families === 0 ? [] : { group, families, part: 1 + below(127) };
        },
      );
      return {
        policy,
        regions: [region],
        rows: packPlans(list.with(region, { ...content, entries })),
      };
    }),
  );
  writePlans(
    world.publisher,
    groups.map(({ shares }, group) => ({ group, shares })),
    rows,
  );
}

/** A resolver in either region, and the chance of its packet. */
export function randomSender(random: Prng): { client: string; random: number; tcp: true } {
  const n = nextRandom(random);
  const client = `${n & 1 ? "198.51" : "203.0"}.${(n >>> 8) & 255}.1`;
  return { client, random: nextRandom(random), tcp: true };
}
