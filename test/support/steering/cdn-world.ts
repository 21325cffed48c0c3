// SPDX-License-Identifier: Apache-2.0
/** The CDN of bench/cdn in small, signed, with all that a CDN uses: hints, shares, affinity, delegations, a rollout. */
import {
  CDN_APEX,
  CDN_ZONE_HEAD,
  cdnOwner,
  HINTED_RECORD,
  POPS,
} from "../../../bench/cdn/workload.ts";
import type { Memory } from "../../../src/runtime/dataplane/memory.ts";
import { signWorld } from "../dnssec/signed-world.ts";
import { createWorld, type Steering, type World } from "../world.ts";

export const SMALL_CDN_NAMES = 60;
const APEX = `${CDN_APEX}.`;

const edge = { order: "nearest", match: [{ location: "default", pools: ["edge"] }] } as const;
const policies = [
  { id: "nearest", ...edge },
  { id: "affinity", ...edge, picker: "name", machines: 2 },
  { id: "rollout", ...edge, staged: { policy: "affinity", share: 64 } },
  {
    ...{ id: "shares", order: "nearest" },
    match: [
      { location: "default", pools: ["edge", "rented"], shares: [{ at: 0, weights: [9, 1] }] },
    ],
  },
] satisfies Steering["policies"];

/** What the name of this rank is: the id of its policy, or a delegation. */
export function kindOfRank(rank: number): string {
  return policies[rank % (policies.length + 1)]?.id ?? "delegation";
}

/** Builds a small version of the benchmark's CDN, with its zone, POPs, pools, map and policies. */
export function cdnWorld(memory?: Memory): World {
  const owners = Array.from({ length: SMALL_CDN_NAMES }, (_, rank) => {
    return { owner: cdnOwner(rank), kind: kindOfRank(rank) };
  });
  const lines = owners.flatMap(({ owner, kind }) =>
    kind === "delegation"
      ? [`${owner} NS ns.${owner}`, `${owner} NS ns.partner.example.`, `ns.${owner} A 192.0.2.54`]
      : `${owner} ${HINTED_RECORD}`,
  );
  // Clients are everywhere: each POP is near a part of the addresses.
  const networks = POPS.flatMap(({ id, latitude, longitude }, pop) => {
    const prefixes = Array.from({ length: 2000 }, (_, i) => {
      const block = i * POPS.length + pop;
      return `${11 + (block % 200)}.${Math.floor(block / 200) * 3}.0.0/16`;
    });
    return {
      name: id,
      latitude,
      longitude,
      location: null,
      prefixes: [...prefixes, `2a0${pop}::/16`],
    };
  });
  const machines = POPS.flatMap(({ id: pop, machines }) =>
    machines.map((one) => ({ ...one, pop })),
  );
  const world = createWorld({
    ...(memory && { memory }),
    tableMiB: 16,
    zones: { [APEX]: `${CDN_ZONE_HEAD}${lines.join("\n")}\n` },
    pops: POPS.map(({ id, latitude, longitude }) => ({ id, latitude, longitude })),
    pools: [
      { id: "edge", endpoints: machines },
      { id: "rented", endpoints: [{ id: "one", v4: "203.0.113.1", v6: "2001:db8:ff::1" }] },
    ],
    maps: [{ id: "world", networks, defaultLocation: "EU" }],
    policies,
    names: owners
      .filter(({ kind }) => kind !== "delegation")
      .map(({ owner, kind }) => ({
        zone: APEX,
        owner: `${owner}.${APEX}`,
        types: ["A", "AAAA"],
        policy: kind,
      })),
  });
  return signWorld(world, { [APEX]: { denial: "nsec" } });
}
