// SPDX-License-Identifier: Apache-2.0
/**
 * The entry point of signing. From the unsigned zone (the "source"), the published zone, the
 * signing spec (keys and parameters) and the time, it builds the signed zone. Only segments that
 * differ from the published zone carry octets. A "window" is the period in which signatures are
 * valid, and a "part" a shard or a segment of the NSEC or NSEC3 chain that is signed on its own.
 * There are two steps:
 *
 *   prepareSigning   the apex, the windows, and what differs (plan.ts)     one thread, no signature
 *   finish           shards and denial segments (parts.ts), joined         any threads
 *
 * Invariants
 *   Z1  The result equals that of signing from scratch at that time, whatever was published,
 *       provided that signatures are deterministic. Only the serial may be ahead, because it never
 *       falls.
 *   Z2  All or nothing: a fault in any part leaves no result.
 *   Z3  Signing adds no node, so a shard has the names of the same shard of the source.
 */

import type { Fault } from "../../base/common/faults.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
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
import type { SignedFacts } from "../table/signed-facts.ts";
import type { ZoneHeader } from "../table/table-image.ts";
import { zoneNode } from "../table/zone-records.ts";
import { buildServedApex, checkSigningSpec, denialTtlOf, listKeysWithRole } from "./apex.ts";
import { isOfKey, verifyAtApex } from "./batch.ts";
import { type Basis, type Draft, sliceOfShard, type Tools } from "./draft.ts";
import { type EditedChain, editChain } from "./edit-chain.ts";
import { COST, type Spend } from "./effort.ts";
import { listFlattenedVersions } from "./flatten.ts";
import { findLargestSignedTtl } from "./largest-ttl.ts";
import { findSignedRecords, refuseSignedSource } from "./node.ts";
import type { PoolsAndPolicies } from "./offers.ts";
import type { Part, SignedPart, SignWork } from "./parts.ts";
import { denialFlag, type EditPlan, planSigning, type WholePlan } from "./plan.ts";
import { catchRefusal, Refusal, refuseSigning } from "./refusal.ts";
import {
  findSourceNode,
  openSource,
  type Source,
  shardCount,
  shardOfName,
  type ZoneInTable,
} from "./source.ts";
import type { SigningSpec } from "./types.ts";
import { buildUnsignedShards, copySourceDenial } from "./unsigned.ts";
import { computePolicyVersion } from "./variants.ts";
import {
  computeSignatureWindows,
  nextSerialOffset,
  raiseOffsetAfterFall,
  specDigest,
} from "./windows.ts";
import {
  addPlaceholder,
  type DigestInput,
  dropZonemd,
  findZonemdObstacle,
  servesZonemd,
  writeZonemd,
} from "./zonemd.ts";

export interface SignInput {
  /**
   * The published zone, with `header.signing` if Azimuth has signed it. It may be a placeholder, a
   * zone that is configured and has no data.
   */
  readonly inForce: ZoneInTable | null;
  /**
   * Null to sign the published source again. Shards without octets are those of the published
   * source.
   */
  readonly source: BuiltZone | null;
  readonly spec: SigningSpec;
  /** The steering states whose answers must all have signatures. The desired one is the last. */
  readonly states: readonly PoolsAndPolicies[];
  /** Transfers send static ("flattened") RRsets in place of the zone's steered ones. */
  readonly isFlattened?: boolean;
  /** The zone gets a ZONEMD, if it can have one. */
  readonly wantsZonemd?: boolean;
  readonly nowSecs: number;
  /**
   * The most variants that the zone may have. A variant is one RRset that a policy can give, and
   * needs its own signature.
   */
  readonly variantsMax: number;
}

/** Calls `signPart` for each part, on any threads, and returns the results in order. */
export type DoParts = (work: SignWork) => readonly (SignedPart | Fault)[];

/** Does the signing that was prepared. The table must not have changed meanwhile. */
export type Finish = (doParts: DoParts) => Result<BuiltZone>;

/** The results of `prepareStart`, which zones with and without keys both need. */
interface Start {
  readonly source: Source;
  /**
   * The header of the published zone, if that has come from this signer too; otherwise null. The
   * result leaves out the segments that it already has.
   */
  readonly served: ZoneHeader | null;
  /** The apex as it is served: with the new serial and the key records, not yet signed. */
  readonly apexNode: ShardNode;
  /**
   * What the zone is signed with, for its header. `versions`, `largestTtl` and `variants` are
   * filled in later.
   */
  readonly facts: SignedFacts;
  readonly warnings: Fault[];
}

/**
 * Plans the signing, and returns the function that carries it out and reports any faults. `spend`
 * is called with the estimated cost of each piece of work. Throws what `spend` and the signer
 * throw.
 */
export function prepareSigning(input: SignInput, tools: Tools, spend: Spend = () => {}): Finish {
  // Either the function that finishes the signing, or the fault that has stopped the planning.
  const prepared = catchRefusal(() => planZone(input, tools, spend));
  return (doParts) => {
    const result =
      typeof prepared === "function" ? catchRefusal(() => prepared(doParts)) : prepared;
    // Only a fault has a `key`.
    return "key" in result ? bad([result]) : result;
  };
}

function planZone(input: SignInput, tools: Tools, spend: Spend): Finish {
  const { inForce, spec } = input;
  const source = openSource(input.source, inForce);
  const { apex, negativeSoa } = source.built;
  // A zone without a SOA is a placeholder, and has nothing to sign.
  if (negativeSoa.length === 0) return () => good(source.built);

  const { start, hasZonemd } = prepareStart(input, source, tools, spend);
  const addZonemdIfWanted = (result: Result<BuiltZone>, basis: Basis | null): Result<BuiltZone> =>
    hasZonemd
      ? addZonemd(start, { source, zone: result.value!, inForce, basis }, tools, result.faults)
      : result;

  // Without keys nothing is signed, but the serial offset and the ZONEMD still apply.
  if (spec.keys.length === 0) {
    // After a handover to another signer, our signatures may only be replaced by a source that is
    // signed too. A published zone has our signatures if it has windows.
    const wasSignedByUs = !!inForce?.header.signing?.facts.windows.length;
    if (spec.isHandedOver && wasSignedByUs && !source.built.signed) refuseUnsigned(apex);
    const result = addZonemdIfWanted(buildZoneWithoutKeys(start, tools, spend), null);
    return () => result;
  }

  checkSigningSpec(spec, apex);
  if (source.built.signed) refuseSignedSource(apex, "RRSIG records");
  if (source.built.denial.flag !== 0) refuseSignedSource(apex, "NSEC or NSEC3 records");

  const basis = buildBasis(input, start, tools);
  const versions = listPolicyVersions(input.states, source.built.policies);
  const plan = planSigning({ basis, versions, variantsMax: input.variantsMax, spend });
  const facts = {
    ...start.facts,
    versions,
    largestTtl: findLargestSignedTtl(basis, versions, spend),
  };
  const draft = { ...basis, chain: plan.chain };
  return (doParts) =>
    addZonemdIfWanted(signPlannedParts({ ...start, facts }, draft, plan, tools, doParts), basis);
}

/** Chooses the serial, the windows and the apex to serve, and whether the zone gets a ZONEMD. */
function prepareStart(
  input: SignInput,
  source: Source,
  tools: Tools,
  spend: Spend,
): { start: Start; hasZonemd: boolean } {
  const { inForce, spec, states, nowSecs } = input;
  const { apex, ownerCount, policies } = source.built;
  const publishedFacts = inForce?.header.signing?.facts;
  const isFlattened = input.isFlattened === true && spec.keys.length > 0;
  const flattened = listFlattenedVersions(isFlattened, states, policies);
  const obstacle = input.wantsZonemd ? findZonemdObstacle(source.built) : null;
  const hasZonemd = input.wantsZonemd === true && obstacle === null;
  if (hasZonemd) spend(ownerCount * COST.zonemd);

  const serialOffset = chooseSerialOffset(input, source, flattened, hasZonemd);
  const windows = computeSignatureWindows(spec, apex, ownerCount, nowSecs);
  const warnings: Fault[] = obstacle === null ? [] : [obstacle];
  const sourceApex = findSourceNode(source, apex)!;
  // Our ZONEMD replaces that of the source. It begins as a placeholder, since its digest needs the
  // finished zone.
  const keptApex = input.wantsZonemd ? dropZonemd(sourceApex) : sourceApex;
  const apexNode = buildServedApex(keptApex, spec, serialOffset, tools.digest, warnings);

  const start: Start = {
    source,
    served: publishedFacts === undefined ? null : inForce!.header,
    apexNode: hasZonemd ? addPlaceholder(apexNode) : apexNode,
    facts: {
      step: spec.step,
      spec: specDigest(spec),
      windows,
      serialOffset,
      versions: {},
      largestTtl: 0,
      variants: 0,
      ...(flattened && { flattened }),
    },
    warnings,
  };
  return { start, hasZonemd };
}

/** Returns the distinct versions that each policy has in `states`, sorted, by policy. */
function listPolicyVersions(states: SignInput["states"], policies: readonly string[]) {
  const versionsOf = (id: string) => [
    ...new Set(states.map((state) => computePolicyVersion(state, id))),
  ];
  return Object.fromEntries(policies.map((id) => [id, versionsOf(id).sort()]));
}

/** The amount that is added to the serial of the source. */
function chooseSerialOffset(
  { inForce, spec, nowSecs }: SignInput,
  source: Source,
  flattened: SignedFacts["flattened"],
  hasZonemd: boolean,
): number {
  const { apex, ownerCount, serial } = source.built;
  const hasKeys = spec.keys.length > 0;
  const publishedFacts = inForce?.header.signing?.facts;
  // "plain": the published zone has data, and is served as its source. Null: no data is published.
  const served = publishedFacts ?? (inForce?.header.negativeSoa.length ? "plain" : null);
  // The serial must also rise if secondaries get other static records for steered names, or if a
  // ZONEMD comes or goes.
  const hasOtherRecords =
    publishedFacts !== undefined &&
    (hasOtherFlattened(source, publishedFacts, flattened) ||
      (hasKeys && hasZonemd !== servesZonemd(inForce!)));
  const offset = nextSerialOffset(served, spec, apex, ownerCount, nowSecs, hasOtherRecords);

  // The source may lower its serial, but our secondaries take only a higher one. The offset then
  // makes up for the fall.
  const hasOtherSerial = publishedFacts !== undefined && serial !== source.kept!.header.serial;
  if (!hasOtherSerial || !hasKeys) return offset;
  return raiseOffsetAfterFall(offset, inForce!.header.serial, serial);
}

/** Writes the shard of the apex again with the zone's digest, and keeps the other shards. */
function addZonemd(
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

/**
 * Refuses to serve a zone unsigned while its DS is still at the parent, since validators would
 * reject it.
 */
function refuseUnsigned(apex: Uint8Array): never {
  const zone = nameToText(apex);
  const advice = `load the zone as signed by the other signer, or have the DS removed and run \`azimuth dnssec confirm no-ds ${zone}\``;
  refuseSigning(
    "DNSSEC_KEYS_UNUSABLE",
    `the keys of ${zone} were handed over to another signer: ${advice}`,
  );
}

/**
 * Whether secondaries would get other flattened records. A change of policies or of steered names
 * causes that without an edit of the SOA.
 */
function hasOtherFlattened(
  source: Source,
  publishedFacts: SignedFacts,
  flattened: SignedFacts["flattened"],
): boolean {
  // The lists of digests are compared as text.
  if (`${flattened}` !== `${publishedFacts.flattened}`) return true;
  // A new serial of the source announces the change already. Under the same serial, any changed
  // shard counts.
  if (flattened === undefined || source.built.serial !== source.kept!.header.serial) return false;
  return !sameOctets(source.built.shards.digests, source.kept!.header.shardDigests);
}

/**
 * Gathers what all parts are signed with, and decides whether the published signatures may be
 * reused.
 */
function buildBasis({ inForce, spec, states }: SignInput, start: Start, { signer }: Tools): Basis {
  const { source, apexNode, facts } = start;
  const zoneSigners = listKeysWithRole(spec, "signsZone");
  const publishedFacts = inForce?.header.signing?.facts;
  const isSameSpec = publishedFacts?.spec === facts.spec;

  // An RRSIG names its key only by a tag, which another key may have had before. So each published
  // signature of the SOA is verified with the current key of its tag.
  const hasSameKeys = ({ views, header }: ZoneInTable): boolean => {
    const node = zoneNode(views, header, header.apex)!;
    const soa = node.rrsets.get(Type.SOA)!;
    return findSignedRecords(node, Type.SOA)!.signatures.every((rrsig) =>
      zoneSigners.every((key) => !isOfKey(rrsig, key) || verifyAtApex(signer, key, soa, rrsig)),
    );
  };

  const canReuse = !!publishedFacts?.windows.length && (isSameSpec || hasSameKeys(inForce!));
  return {
    source,
    apexNode,
    keySigners: listKeysWithRole(spec, "signsKeys"),
    zoneSigners,
    windows: facts.windows,
    denial: spec.denial,
    denialTtl: denialTtlOf(apexNode.rrsets.get(Type.SOA)!),
    states,
    flattened: facts.flattened,
    before: canReuse ? inForce : null,
    isSameSpec,
  };
}

/**
 * Builds the zone for a spec without keys. A source that was signed elsewhere keeps its serial,
 * because its SOA has a signature.
 */
function buildZoneWithoutKeys(start: Start, { digest }: Tools, spend: Spend): Result<BuiltZone> {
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

function signPlannedParts(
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
