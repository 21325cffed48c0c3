// SPDX-License-Identifier: Apache-2.0
/**
 * The largest TTL that is signed in a zone, which rollovers wait for. An edit walks over other shards
 * only if it may have removed the last record with that TTL, and only until it finds another.
 */
import type { ShardNode } from "../table/shard-nodes.ts";
import type { SignedFacts } from "../table/signed-facts.ts";
import { zoneNode } from "../table/zone-records.ts";
import type { Basis } from "./draft.ts";
import { COST, type Spend } from "./effort.ts";
import { offersOf } from "./offers.ts";
import { isKept, largestTtlIn, shardAt, shardCount } from "./source.ts";

export function largestTtlOf(
  basis: Basis,
  versions: SignedFacts["versions"],
  spend: Spend,
): number {
  const { source, states, before } = basis;
  const offers = source.built.policies.flatMap((id) => offersOf(states, id));
  let largest = offers.reduce((ttl, one) => Math.max(ttl, one.highestTtl), ttlOf(basis.apexNode));
  const visit = (shard: number): void => {
    spend(COST.walk);
    largest = Math.max(largest, largestTtlIn(shardAt(source, shard)));
  };
  const changed: number[] = [];
  const count = shardCount(source);
  for (let shard = 0; shard < count; shard += 1) {
    if (before === null || !isKept(source, shard)) changed.push(shard);
  }
  changed.forEach(visit);
  if (changed.length === count) return largest;

  const { views, header } = before!;
  const { facts, source: old } = header.signing!;
  const isReplaced =
    Object.entries(facts.versions).some(([id, signed]) => `${versions[id]}` !== `${signed}`) ||
    ttlOf(zoneNode(views, header, header.apex)!) === facts.largestTtl ||
    changed.some((i) => largestTtlIn({ views, ref: old.shardRefs[i]! }) === facts.largestTtl);
  if (!isReplaced) return Math.max(largest, facts.largestTtl);
  for (let shard = 0; shard < count && largest < facts.largestTtl; shard += 1) visit(shard);
  return largest;
}

/** That of denial is at most that of the SOA. */
function ttlOf({ rrsets }: ShardNode): number {
  return rrsets.values().reduce((largest, { ttl }) => Math.max(largest, ttl), 0);
}
