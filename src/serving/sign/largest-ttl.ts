// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the largest TTL that is signed in a zone, which key rollovers wait for. After an edit,
 * unchanged shards are read only if the edit may have removed the last record with that TTL, and
 * only until another is found.
 */
import type { ShardNode } from "../table/shard-nodes.ts";
import type { SignedFacts } from "../table/signed-facts.ts";
import { zoneNode } from "../table/zone-records.ts";
import type { Basis } from "./draft.ts";
import { COST, type Spend } from "./effort.ts";
import { listPolicyOffers } from "./offers.ts";
import { findLargestTtlInShard, isShardKept, locateSourceShard, shardCount } from "./source.ts";

export function findLargestSignedTtl(
  basis: Basis,
  versions: SignedFacts["versions"],
  spend: Spend,
): number {
  const { source, states, before } = basis;
  const offers = source.built.policies.flatMap((id) => listPolicyOffers(states, id));
  let largest = offers.reduce(
    (ttl, offer) => Math.max(ttl, offer.highestTtl),
    largestTtlOfNode(basis.apexNode),
  );
  const visit = (shard: number): void => {
    spend(COST.walk);
    largest = Math.max(largest, findLargestTtlInShard(locateSourceShard(source, shard)));
  };

  const changed: number[] = [];
  const count = shardCount(source);
  for (let shard = 0; shard < count; shard += 1) {
    if (before === null || !isShardKept(source, shard)) changed.push(shard);
  }
  changed.forEach(visit);
  if (changed.length === count) return largest;

  const { views, header } = before!;
  const { facts, source: oldSource } = header.signing!;
  const mayHaveDropped =
    Object.entries(facts.versions).some(([id, signed]) => `${versions[id]}` !== `${signed}`) ||
    largestTtlOfNode(zoneNode(views, header, header.apex)!) === facts.largestTtl ||
    changed.some(
      (i) => findLargestTtlInShard({ views, ref: oldSource.shardRefs[i]! }) === facts.largestTtl,
    );
  if (!mayHaveDropped) return Math.max(largest, facts.largestTtl);

  for (let shard = 0; shard < count && largest < facts.largestTtl; shard += 1) visit(shard);
  return largest;
}

/** The largest TTL of a node's RRsets. That of NSEC and NSEC3 is at most that of the SOA. */
function largestTtlOfNode({ rrsets }: ShardNode): number {
  return rrsets.values().reduce((largest, { ttl }) => Math.max(largest, ttl), 0);
}
