// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the shards of a zone. A shard is a hash table with a share of the zone's "nodes": its
 * names, each with its RRsets. shard-octets.ts writes one. Consecutive shards form a "range", which
 * is one thread's unit of work (zone-draft.ts).
 *
 * Every shard is verified as soon as it is written, against the data of its zone. At that moment it
 * is in the processor's cache, and several threads can share the work. The control thread would
 * have to read everything from main memory, and would delay its other work.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { nameHash } from "../../../base/common/hash.ts";
import { scratchOctets } from "../../../base/common/slab.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import type { ZoneIndex } from "../../../dns/zone/owner-index.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";
import { DIGEST_SIZE, type Digest, equalDigests, leafDigest } from "../digest.ts";
import { checkShard } from "../open/open-shard.ts";
import { viewsOf } from "../reader.ts";
import { createRRsetSource } from "../rrset.ts";
import { shardOf } from "../slots.ts";
import { type Job, putShard } from "./shard-octets.ts";
import { type BuiltSegment, createWriter, sealLeaf, writerOver } from "./writer.ts";
import {
  createZoneDraft,
  type DealtNodes,
  dealNodes,
  gatherRange,
  type ZoneDraft,
} from "./zone-draft.ts";
import type { ZoneNodes } from "./zone-nodes.ts";

/** The concatenated octets of the shards of one range. */
export interface ShardRange {
  readonly octets: Uint8Array;
  /** Where each shard ends in `octets`. A shard that equals the published one has no octets. */
  readonly ends: Uint32Array;
  /** DIGEST_SIZE octets for each shard. */
  readonly digests: Uint8Array;
  /** Some RRset has hints. */
  readonly hinted: boolean;
}

/** The inputs of building shards, apart from their nodes. */
export interface ShardInput {
  readonly zone: ZoneValue;
  readonly digest: Digest;
  /**
   * Digests of the published shards. A new shard that equals the published one is returned without
   * octets.
   */
  readonly known?: Uint8Array;
}

/** A range below this size is copied out of its oversized buffer. A full range is larger. */
const COPY_SIZE_MAX = 64 * 1024;

/** Estimates the octets that shards need. The writer grows if that is too little. */
export function estimateShardOctets(records: number, nodes: number): number {
  return records * 40 + nodes * 48 + 4096;
}

/**
 * Writes the shards of range number `range` and verifies them. `draft` has the numbers of shards
 * and ranges. Each of the `pieces` is a copy of some of the zone's nodes, grouped by range
 * (zone-draft.ts). The shards are written into `memory`, which must be zeroed, if that is large
 * enough.
 */
export function buildRange(
  input: ShardInput,
  draft: ZoneDraft,
  pieces: readonly DealtNodes[],
  range: number,
  memory: Uint8Array | null = null,
): ShardRange | Fault {
  const { digest, known } = input;
  const { apex } = input.zone;
  // From here on, `nodes` are those of this range alone, and `nodes.zone` has only their records.
  const nodes = gatherRange(input.zone, draft, pieces, range);

  // The number of shards in a range, and the first shard of this one.
  const shardCount = 2 ** (draft.bits - draft.rangeBits);
  const firstShard = range * shardCount;
  const ends = new Uint32Array(shardCount);
  const digests = new Uint8Array(shardCount * DIGEST_SIZE);
  const room = estimateShardOctets(nodes.zone.recordCount, nodes.count);
  const w = writerOver(memory ?? scratchOctets(room));
  const job: Job = { w, nodes, source: createRRsetSource(nodes.zone), hinted: false };

  const zoneFacts = {
    apexHash: nameHash(apex, 0, apex.length),
    apexSize: apex.length,
    policyCount: draft.nodes.policies.length,
    shardBits: draft.bits,
  };
  // `known` can be compared only if the published zone has the same number of shards.
  const knownSize = DIGEST_SIZE * 2 ** draft.bits;
  let views = viewsOf(w.octets);

  // The nodes are sorted by their mixed hash (the name's hash after `mixHash`), whose top bits
  // choose the shard. So each shard has a run of nodes, [from, to).
  for (let shard = firstShard, from = 0; shard < firstShard + shardCount; shard += 1) {
    const start = w.at;
    let to = from;
    while (to < nodes.count && shardOf(nodes.mixed[to]!, draft.bits) === shard) to += 1;
    const writeFault = putShard(job, from, to);
    if (writeFault !== null) return writeFault;

    const octets = w.octets.subarray(start, w.at);
    const shardDigest = leafDigest(octets, digest);
    octets.set(shardDigest, layout.SEGMENT_DIGEST);
    digests.set(shardDigest, (shard - firstShard) * DIGEST_SIZE);
    if (known?.length === knownSize && equalDigests(known, shard * DIGEST_SIZE, shardDigest, 0)) {
      // The shard is published already, so it is taken back. The writer needs its unused octets to
      // be zero.
      octets.fill(0);
      w.at = start;
    } else {
      // The writer may have grown into a new buffer.
      if (views.u8.buffer !== w.octets.buffer) views = viewsOf(w.octets);
      const part = { views, ref: start, length: w.at - start };
      const checkFault = checkShard(part, { ...zoneFacts, shard });
      if (checkFault !== null) return checkFault;
    }
    ends[shard - firstShard] = w.at;
    from = to;
  }

  // A small result is copied, which frees the buffer. For a large one the copy would cost more than
  // it saves.
  const written = w.octets.subarray(0, w.at);
  const octets = w.at < COPY_SIZE_MAX ? written.slice() : written;
  return { octets, ends, digests, hinted: job.hinted };
}

/** Builds a single shard that holds all the nodes of `whole`. `input.zone` holds their records. */
export function buildShard(
  input: ShardInput & { readonly index: ZoneIndex },
  whole: ZoneNodes,
): BuiltSegment | Fault {
  const { zone, index } = input;
  // With `rangeBits` 0 there is only one range, number 0, and it has all nodes.
  const draft = { ...createZoneDraft(whole), rangeBits: 0 };
  const nodes = gatherRange(zone, draft, [dealNodes(zone, index, draft, 0, whole.count)], 0);
  const w = createWriter(estimateShardOctets(zone.recordCount, nodes.count));
  const job: Job = { w, nodes, source: createRRsetSource(nodes.zone), hinted: false };
  const fault = putShard(job, 0, nodes.count);
  return fault ?? sealLeaf(w, input.digest);
}
