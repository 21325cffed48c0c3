// SPDX-License-Identifier: Apache-2.0
/**
 * Signs one independent part of a zone: a shard of its names, or a segment of its NSEC or NSEC3
 * chain. Any thread may sign the parts, in any order. Each is one batch of signatures, and small
 * enough for the processor's cache. A "link" is one record of the chain, and its "key" the value
 * that it is sorted by. A "variant" is one RRset that a policy can answer with.
 */
import type { Fault } from "../../base/common/faults.ts";
import { nameHash } from "../../base/common/hash.ts";
import { RRSET_FLAG_SIGNED, ZONE_FLAG_NSEC3 } from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { writeDenial } from "../table/build/build-denial.ts";
import { type BuiltSegment, put16, put32 } from "../table/build/writer.ts";
import {
  denialEntryCount,
  denialEntryKey,
  locateDenialKey,
  readDenialEntryRRsets,
} from "../table/denial-entries.ts";
import { editShard, writeShard } from "../table/edit/write-nodes.ts";
import { checkShard } from "../table/open/open-shard.ts";
import { viewsOf } from "../table/reader.ts";
import { putWholeRRset } from "../table/rrset.ts";
import { readNode, readShard, type ShardNode } from "../table/shard-nodes.ts";
import { wholeNode } from "../table/zone-records.ts";
import { type Batch, createBatch, signBatch, signRRset } from "./batch.ts";
import { sortedKeyAt } from "./chain.ts";
import {
  type Basis,
  type Draft,
  servedNode,
  sliceOfHash,
  sliceOfShard,
  type Tools,
} from "./draft.ts";
import { buildChainRecord, signNode } from "./node.ts";
import { catchRefusal, Refusal } from "./refusal.ts";
import { findSourceNode, locateSourceShard, type Place, type Source } from "./source.ts";
import { countVariantSignatures } from "./steered.ts";

export type Part =
  /** Some names of a shard; all if `names` is null. */
  | { readonly kind: "shard"; readonly shard: number; readonly names: readonly Uint8Array[] | null }
  /** A segment of a new chain: the keys [from, to) of `chain.added`. */
  | { readonly kind: "links"; readonly from: number; readonly to: number }
  /** A segment of NSEC3 records that are unchanged, but whose signatures are due for renewal. */
  | { readonly kind: "renew"; readonly place: Place };

export interface SignWork {
  readonly kind: "sign";
  readonly draft: Draft;
  /**
   * For `links` parts: the shard and the offset of each link's node, two words each
   * (`WholePlan.nodes`). Null if no part needs them.
   */
  readonly nodes: Uint32Array | null;
  readonly parts: readonly Part[];
}

export interface SignedPart {
  readonly segment: BuiltSegment;
  /** The number of signatures made. */
  readonly made: number;
  /**
   * The number of variant signatures in the written nodes. `variantsBefore` is their number in the
   * published versions of those nodes.
   */
  readonly variants: number;
  readonly variantsBefore: number;
  readonly warnings: readonly Fault[];
}

export function signPart(work: SignWork, partIndex: number, tools: Tools): SignedPart | Fault {
  const part = work.parts[partIndex]!;
  return catchRefusal(() => {
    if (part.kind === "shard") return signShard(work.draft, part.shard, part.names, tools);
    const written =
      part.kind === "links"
        ? signLinks(work, part.from, part.to, tools)
        : renewLinks(work.draft, part.place, tools);
    return { ...written, variants: 0, variantsBefore: 0, warnings: [] };
  });
}

function signShard(
  draft: Draft,
  shard: number,
  names: readonly Uint8Array[] | null,
  { signer, digest }: Tools,
): SignedPart {
  // `source` is the unsigned zone. `before` is the published signed zone, or null.
  const { source, before } = draft;
  const { apex, policies } = source.built;
  const batch = createBatch(apex);
  // The window is the validity period of the signatures. All shards of one slice share it.
  const work = { draft, batch, window: draft.windows[sliceOfShard(draft, shard)]!, warnings: [] };

  let variantsBefore = 0;
  // A null `node` means that the name is removed.
  const signName = (name: Uint8Array, node: ShardNode | null) => {
    const old = before && wholeNode(before.views, before.header, name);
    if (node !== null) variantsBefore += countVariantSignatures(old);
    return { name, node: node && signNode(work, servedNode(draft, node), old) };
  };

  const { views, ref } = locateSourceShard(source, shard);
  const edits =
    names?.map((name) => signName(name, findSourceNode(source, name))) ??
    Array.from(readShard(views, ref, apex).values(), (node) => signName(node.name, node));
  const made = signBatch(batch, signer);

  const target = { apex, policies, digest };
  const nodes = edits.flatMap(({ node }) => node ?? []);
  // All names make a new shard. Some names are spliced into the published one.
  const built =
    names === null
      ? writeShard(target, nodes)
      : editShard(target, before!.views, before!.header.shardRefs[shard]!, edits);

  const variants = nodes.reduce((sum, node) => sum + countVariantSignatures(node), 0);
  const { warnings } = work;
  return {
    segment: verifySignedShard(source, shard, built),
    made,
    variants,
    variantsBefore,
    warnings,
  };
}

/**
 * Verifies a shard while it is in the processor's cache, so the publishing thread need not read it
 * again. Throws a `Refusal` on a fault.
 */
export function verifySignedShard(
  source: Source,
  shard: number,
  built: BuiltSegment | Fault,
): BuiltSegment {
  // Only a fault has a `key`.
  if ("key" in built) throw new Refusal(built);

  const { apex, policies, shardBits } = source.built;
  const part = { views: viewsOf(built.octets), ref: 0, length: built.octets.length };
  const apexHash = nameHash(apex, 0, apex.length);
  const zone = { apexHash, apexSize: apex.length, policyCount: policies.length, shard, shardBits };

  const fault = checkShard(part, zone);
  if (fault !== null) throw new Refusal(fault);
  return built;
}

type Written = Pick<SignedPart, "segment" | "made">;

/** Builds the segment of a new chain that has the sorted keys [from, to). */
function signLinks({ draft, nodes }: SignWork, from: number, to: number, tools: Tools): Written {
  const { source, chain } = draft;
  const keys = Array.from({ length: to - from }, (_, i) => sortedKeyAt(chain.added, from + i));
  // NSEC records are signed with their nodes, so this segment holds only their order.
  if (draft.denial === "nsec") return { segment: writeDenial(keys, tools.digest), made: 0 };

  const records = keys.map((key, i) => {
    // `nodes` is in the order in which the keys were added, not in their sorted order.
    const pairIndex = 2 * chain.added.order[from + i]!;
    const { views, ref } = locateSourceShard(source, nodes![pairIndex]!);
    const node = readNode(views, ref, ref + nodes![pairIndex + 1]!, source.built.apex);
    return buildNsec3Record(draft, key, node);
  });
  return writeNsec3Segment(draft, keys, records, tools);
}

/** The NSEC3 of a node of the source. */
export function buildNsec3Record(draft: Draft, hash: Uint8Array, node: ShardNode): RRset {
  return buildChainRecord(draft, hash, servedNode(draft, node));
}

/**
 * Builds a published segment of NSEC3 records again, with new signatures for those that are due.
 */
function renewLinks(draft: Draft, { views, ref }: Place, tools: Tools): Written {
  const keys = Array.from({ length: denialEntryCount(views, ref) }, (_, i) =>
    denialEntryKey(views, ref, i),
  );
  // Each link is a pair: the NSEC3 and its RRSIGs.
  const links = keys.map((_, i) => readDenialEntryRRsets(views, ref, i, draft.source.built.apex));
  const records = links.map(([record]) => record!);
  return writeNsec3Segment(draft, keys, records, tools, (i) => links[i]!);
}

/**
 * Signs the NSEC3 records, and writes them as one segment. `findReusable(i)` gives the published
 * record `i` and its RRSIGs, or nothing.
 */
function writeNsec3Segment(
  draft: Draft,
  hashes: readonly Uint8Array[],
  records: readonly RRset[],
  { signer, digest }: Tools,
  findReusable = (i: number): readonly RRset[] => findPublishedNsec3(draft, hashes[i]!),
): Written {
  const batch = createBatch(draft.source.built.apex);
  const signatures = records.map((record, i) =>
    signNsec3Record(draft, batch, hashes[i]!, record, findReusable(i)),
  );
  const made = signBatch(batch, signer);

  // The callback fills entry `i`: its NSEC3, and right behind that the RRSIGs.
  const segment = writeDenial(hashes, digest, (w, entry, i) => {
    const { ttl, rdatas } = records[i]!;
    put32(w, entry + layout.DENIAL_ENTRY_DATA, putWholeRRset(w, Type.NSEC3, ttl, rdatas));
    put16(w, entry + layout.DENIAL_ENTRY_FLAGS, RRSET_FLAG_SIGNED);
    putWholeRRset(w, Type.RRSIG, ttl, signatures[i]!.rdatas);
  });
  return { segment, made };
}

/** The published NSEC3 of a hash and its RRSIGs; empty if there is none to reuse. */
export function findPublishedNsec3({ before }: Basis, hash: Uint8Array): readonly RRset[] {
  if (before?.header.denialFlag !== ZONE_FLAG_NSEC3) return [];
  const { views, header } = before;
  const { segment, entry, isThere } = locateDenialKey(views, header.denialRefs, hash);
  return isThere
    ? readDenialEntryRRsets(views, header.denialRefs[segment]!, entry, header.apex)
    : [];
}

/**
 * The RRSIGs of an NSEC3, complete when the batch is signed. The last argument is the published
 * NSEC3 with its RRSIGs, or empty.
 */
export function signNsec3Record(
  draft: Basis,
  batch: Batch,
  hash: Uint8Array,
  record: RRset,
  [old, signatures]: readonly RRset[],
): RRset {
  const reusable = old && signatures ? { rdatas: old.rdatas, signatures: signatures.rdatas } : null;
  const window = draft.windows[sliceOfHash(draft, hash)]!;
  const rdatas = signRRset(batch, record, draft.zoneSigners, window, reusable);
  return { ...record, type: Type.RRSIG, rdatas };
}
