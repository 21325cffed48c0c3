// SPDX-License-Identifier: Apache-2.0
/**
 * The last step of signing (zone.ts): has the planned parts signed, and joins them into the zone.
 * Only segments that differ from the published zone carry octets.
 */
import type { Fault } from "../../base/common/faults.ts";
import { good, type Result } from "../../base/common/result.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { coveredBy } from "../../dns/zone/records.ts";
import { beginsSegment, NO_DENIAL, splitKeysIntoSegments } from "../table/build/build-denial.ts";
import {
  type BuiltShards,
  type BuiltZone,
  type SoaFields,
  soaFields,
} from "../table/build/build-zone.ts";
import type { BuiltSegment } from "../table/build/writer.ts";
import { DIGEST_SIZE, equalDigests } from "../table/digest.ts";
import { viewsOf } from "../table/reader.ts";
import { readShardNode, type ShardNode } from "../table/shard-nodes.ts";
import { type Draft, sliceOfShard, type Tools } from "./draft.ts";
import { type EditedChain, editChain } from "./edit-chain.ts";
import type { Spend } from "./effort.ts";
import type { Part, SignedPart, SignWork } from "./parts.ts";
import { denialFlag, type EditPlan, type WholePlan } from "./plan.ts";
import { Refusal } from "./refusal.ts";
import { shardCount, shardOfName } from "./source.ts";
import type { Start } from "./start.ts";
import { buildUnsignedShards, copySourceDenial } from "./unsigned.ts";
import { type DigestInput, writeZonemd } from "./zonemd.ts";

/** Calls `signPart` for each part, on any threads, and returns the results in order. */
export type DoParts = (work: SignWork) => readonly (SignedPart | Fault)[];

export function signPlannedParts(
  start: Start,
  draft: Draft,
  plan: WholePlan | EditPlan,
  tools: Tools,
  doParts: DoParts,
): Result<BuiltZone> {
  const { source, warnings } = start;
  const { apex } = source.built;
  const shards = listShardParts(draft, plan);
  // An edit changes the published chain here, and leaves only its renewals to the parts. A whole
  // plan builds the chain from parts.
  const chain = plan.kind === "edit" ? editChain(draft, plan, tools) : null;
  const chainParts = listChainParts(draft, chain);
  const nodes = plan.kind === "whole" && draft.denial === "nsec3" ? plan.nodes : null;
  const parts = [...shards, ...chainParts.map(([, part]) => part)];

  const results = doParts({ kind: "sign", draft, nodes, parts }).map((result) => {
    if ("key" in result) throw new Refusal(result);
    return result;
  });

  // The results are in the order of `parts`: the shards, then the segments of the chain.
  const written = new Map(shards.map(({ shard }, i) => [shard, results[i]!.segment]));
  const segments = [...(chain?.segments ?? [])];
  for (const [i, [segmentIndex]] of chainParts.entries())
    segments[segmentIndex] = results[shards.length + i]!.segment;

  const sum = (count: (part: SignedPart) => number) =>
    results.reduce((total, part) => total + count(part), 0);
  // The variant signatures of the names that no part has written again.
  const untouchedVariants =
    plan.kind === "whole" ? 0 : plan.variantsKept - sum((part) => part.variantsBefore);
  const facts = { ...start.facts, variants: untouchedVariants + sum((part) => part.variants) };
  const made = (chain?.made ?? 0) + sum((part) => part.made);

  const apexShard = viewsOf(written.get(shardOfName(source, apex))!.octets);
  const zone: BuiltZone = {
    ...source.built,
    ...soaFieldsFromApex(readShardNode(apexShard, 0, apex, apex)!),
    shards: joinShards(start, written),
    denial: { ...NO_DENIAL, flag: denialFlag(draft.denial), segments },
    signing: { source: source.built, facts, made },
  };
  return good(zone, [...warnings, ...results.flatMap((part) => part.warnings)]);
}

/**
 * The segments of the chain that need signing, each with its index. After an edit (`edited`) these
 * are the segments that are due for renewal. A new chain is split into segments here, and all are
 * signed.
 */
function listChainParts(draft: Draft, edited: EditedChain | null): (readonly [number, Part])[] {
  if (edited !== null) return Array.from(edited.due, ([i, place]) => [i, { kind: "renew", place }]);

  // The sorted keys of the chain: key `i` is `octets[at[i], at[i + 1])`.
  const { octets, at, order } = draft.chain.added;
  const runs = splitKeysIntoSegments(order.length, (i) =>
    beginsSegment(octets, at[i]!, at[i + 1]! - at[i]!),
  );
  return runs.map((run, i) => [i, { kind: "links", ...run }]);
}

/**
 * The shards to sign: whole (`names` is null) in a whole plan or if their renewal is due, otherwise
 * only their changed names.
 */
function listShardParts(draft: Draft, plan: WholePlan | EditPlan): (Part & { kind: "shard" })[] {
  const parts: (Part & { kind: "shard" })[] = [];
  for (let shard = 0; shard < shardCount(draft.source); shard += 1) {
    if (plan.kind === "whole" || plan.dueSlices.has(sliceOfShard(draft, shard))) {
      parts.push({ kind: "shard", shard, names: null });
    } else if (plan.names.has(shard)) {
      parts.push({ kind: "shard", shard, names: [...plan.names.get(shard)!.values()] });
    }
  }
  return parts;
}

/**
 * Builds the zone for a spec without keys. A source that was signed elsewhere keeps its serial,
 * because its SOA has a signature.
 */
export function buildZoneWithoutKeys(
  start: Start,
  { digest }: Tools,
  spend: Spend,
): Result<BuiltZone> {
  const { source, served, apexNode } = start;
  const { built } = source;
  const facts = built.signed ? { ...start.facts, serialOffset: 0 } : start.facts;
  const written = buildUnsignedShards(
    source,
    built.signed ? null : apexNode,
    served,
    digest,
    spend,
  );
  const zone = {
    ...built,
    ...(built.signed ? {} : soaFieldsFromApex(apexNode)),
    shards: joinShards(start, written),
    denial: copySourceDenial(source),
    signing: { source: built, facts, made: 0 },
  };
  // The apex of a source that was signed elsewhere is not changed, so the warnings about those
  // changes do not apply.
  const isShown = ({ key }: Fault): boolean => !built.signed || key === "ZONEMD_NOT_MADE";
  return good(zone, start.warnings.filter(isShown));
}

/** Writes the shard of the apex again with the zone's digest, and keeps the other shards. */
export function addZonemd(
  start: Start,
  input: DigestInput,
  tools: Tools,
  warnings: readonly Fault[],
): Result<BuiltZone> {
  const { source, zone } = input;
  const written = new Map<number, BuiltSegment>();
  for (const [shard, octets] of zone.shards.parts.entries()) {
    const digest = zone.shards.digests.subarray(shard * DIGEST_SIZE, (shard + 1) * DIGEST_SIZE);
    if (octets.length > 0) written.set(shard, { octets, digest });
  }

  written.set(shardOfName(source, zone.apex), writeZonemd(input, tools));
  return good({ ...zone, shards: joinShards(start, written) }, warnings);
}

function soaFieldsFromApex({ name, rrsets, signatures }: ShardNode): SoaFields {
  const soaSignatures = signatures.filter((rrsigs) => coveredBy(rrsigs) === Type.SOA);
  return soaFields(name, [rrsets.get(Type.SOA)!, ...soaSignatures]);
}

const NO_OCTETS = new Uint8Array(0);

/**
 * Builds the list of the zone's shards from those that were `written`. A shard that was not
 * written, or that equals the published one, gets the published digest and no octets. Each shard
 * stays a separate array, so none is copied.
 */
function joinShards(
  { source, served }: Start,
  written: ReadonlyMap<number, BuiltSegment>,
): BuiltShards {
  const count = shardCount(source);
  const publishedDigests =
    served?.shardBits === source.built.shardBits ? served.shardDigests : null;
  const digests = publishedDigests?.slice() ?? new Uint8Array(count * DIGEST_SIZE);
  const parts = new Array<Uint8Array>(count).fill(NO_OCTETS);
  for (const [shard, { octets, digest }] of written) {
    if (publishedDigests !== null && equalDigests(publishedDigests, shard * DIGEST_SIZE, digest, 0))
      continue;
    digests.set(digest, shard * DIGEST_SIZE);
    parts[shard] = octets;
  }

  // `at[shard]` is the offset that the shard would have if all were concatenated.
  const at = new Uint32Array(count + 1);
  for (let shard = 0; shard < count; shard += 1) at[shard + 1] = at[shard]! + parts[shard]!.length;
  return { parts, at, digests, verified: true };
}
