// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the served zone when there are no keys, as after `dnssec: off`. It is the source, with the
 * offset that signing has added to its serial. Without the offset, secondaries would keep the last
 * signed version.
 */
import type { BuiltZone } from "../table/build/build-zone.ts";
import type { BuiltSegment } from "../table/build/writer.ts";
import { DIGEST_SIZE, type Digest, equalDigests } from "../table/digest.ts";
import { editShard } from "../table/edit/write-nodes.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { ZoneHeader } from "../table/table-image.ts";
import { locateSegments } from "./edit-chain.ts";
import { COST, type Spend } from "./effort.ts";
import { verifySignedShard } from "./parts.ts";
import { locateSourceShard, octetsAt, type Source, shardCount, shardOfName } from "./source.ts";

/** The shards that `served` lacks. `apex` replaces the apex of the source, unless it is null. */
export function buildUnsignedShards(
  source: Source,
  apex: ShardNode | null,
  served: ZoneHeader | null,
  digest: Digest,
  spend: Spend,
): Map<number, BuiltSegment> {
  const { built } = source;
  const { digests } = built.shards;
  const apexShard = apex === null ? -1 : shardOfName(source, apex.name);
  const shards = new Map<number, BuiltSegment>();

  for (let shard = 0; shard < shardCount(source); shard += 1) {
    const digestOffset = shard * DIGEST_SIZE;
    const isComparable = shard !== apexShard && served?.shardBits === built.shardBits;
    if (isComparable && equalDigests(served.shardDigests, digestOffset, digests, digestOffset))
      continue;

    const place = locateSourceShard(source, shard);
    spend(octetsAt(place).length * COST.octet);
    const segment =
      shard === apexShard
        ? editShard({ ...built, digest }, place.views, place.ref, [
            { name: apex!.name, node: apex },
          ])
        : {
            octets: octetsAt(place).slice(),
            digest: digests.slice(digestOffset, digestOffset + DIGEST_SIZE),
          };
    shards.set(shard, verifySignedShard(source, shard, segment));
  }
  return shards;
}

/**
 * Copies the NSEC or NSEC3 segments of a source that was signed elsewhere, so that each has its
 * octets.
 */
export function copySourceDenial({ built: { denial }, kept }: Source): BuiltZone["denial"] {
  if (kept === null) return denial;
  const places = locateSegments(denial.segments, kept);
  const segments = denial.segments.map((segment, i) => ({
    ...segment,
    octets: octetsAt(places[i]!).slice(),
  }));
  return { ...denial, segments };
}
