// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the next signing job of a zone, for next-job.ts. A zone can have three versions at once: a
 * draft, a waiting one and the served one. Each draft is signed. The served version is signed again,
 * from its unsigned form (the "source"), when its signatures are due for renewal, or keys or policies
 * have changed. The `SigningOrder` of src/features/dnssec specifies whether and how the zone is signed.
 *
 * Invariants
 *   always-renewed   The served version is renewed even if later versions or new steering are stuck.
 *   both-steerings   A zone is signed for the steering in force and for the wanted one, so it waits for neither.
 */

import type { Fault } from "../../base/common/faults.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { listFlattenedVersions } from "../../serving/sign/flatten.ts";
import { type PoolsAndPolicies } from "../../serving/sign/offers.ts";
import { hasZonemd } from "../../serving/sign/source.ts";
import type { PrivateKeys, SigningSpec } from "../../serving/sign/types.ts";
import { computePolicyVersion } from "../../serving/sign/variants.ts";
import { computeNextRenewal, DIGEST_ONLY_SPEC, isSigningDue } from "../../serving/sign/windows.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { ZoneInTable } from "../../serving/table/kept-zone.ts";
import { PackedZone, unpackZone } from "../../serving/table/packed-zone.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import { sourceOf } from "../../serving/table/table-image.ts";
import { type ForcedState } from "../../steering/health/verdict.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { generatesZonemd, isPrimary, verifiesZonemd } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { sendsFlattened } from "../../steering/rules/flatten.ts";
import { listOrders, type Orders } from "../../steering/rules/orders.ts";
import { hasPolicy } from "./signed-zones.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import type { ZoneWork } from "./zone-work.ts";

export type SigningOrder =
  /**
   * The zone is not signed here. With `ifNewlyUnsigned` its parent may have a DS, so an unsigned
   * version may only replace an unsigned one.
   */
  | { readonly kind: "plain"; readonly ifNewlyUnsigned?: Fault }
  /** The zone has no version yet, or its draft is held back until its first keys exist. */
  | { readonly kind: "wait" }
  /** The zone cannot be signed. Its last good version stays in service. */
  | { readonly kind: "blocked"; readonly fault: Fault }
  | SignOrder
  /** This server has no keys, and receives the signed zone from another. */
  | { readonly kind: "receive" };

interface SignOrder {
  readonly kind: "sign";
  readonly spec: SigningSpec;
  readonly privateKeys: PrivateKeys;
  readonly nowSecs: number;
  /**
   * The limit on variants: the different answers that a policy can give, each of which needs a
   * signature.
   */
  readonly variantsMax: number;
}

/** A job that signs one version of the zone. */
export interface Sign extends SignOrder {
  readonly of: "draft" | "waiting" | "served";
  /** The zone in the table, or null if it is not there. */
  readonly inForce: ZoneInTable | null;
  /** The unsigned version to sign. Null for the served version, whose source is in the table. */
  readonly source: BuiltZone | null;
  /** The desired states whose steered answers must be signed. */
  readonly states: readonly DesiredState[];
  /** Transfers send the steered names as plain records, which need signatures too. */
  readonly isFlattened: boolean;
  readonly wantsZonemd: boolean;
  /** The forced states of endpoints, pools and POPs that zone transfers follow. */
  readonly orders: Orders;
}

type Step =
  | Sign
  | Exclude<SigningOrder, { readonly kind: "plain" | "sign" }>
  /** The zone needs no signatures. */
  | { readonly kind: "pass" }
  /** The zone is already signed as wanted. */
  | { readonly kind: "confirm" }
  /**
   * Publish a waiting renewal again. The table may have room by now, and nothing else retries a
   * refused publication.
   */
  | { readonly kind: "offer" }
  | { readonly kind: "defer"; readonly to: "publication" | "tick" };

export type SigningJob = Step & { readonly renewAfterSecs?: number };

export interface SigningFacts {
  now(): number;
  orderOf(zone: Zone): SigningOrder;
  /** The forced states that zone transfers follow. There are none if the method is absent. */
  followedStates?(): readonly ForcedState[];
  /** The zone as it is served, with its signatures. It may be a placeholder. */
  zoneOf(apex: string): ZoneInTable | null;
}

/**
 * The order for an unsigned zone with a ZONEMD. Like signatures, the digest is added after each
 * change, and the source is kept beside the result.
 */
const DIGEST_ONLY: SignOrder = {
  kind: "sign",
  spec: DIGEST_ONLY_SPEC,
  privateKeys: new Map(),
  nowSecs: 0,
  variantsMax: 0,
};

/** `renewAfterSecs` in the result is the time until the next renewal of signatures. */
export function chooseNextSigningStep(
  core: ControlCore,
  work: ZoneWork,
  record: ZoneRecord,
  requestedOrder: SigningOrder,
  facts: SigningFacts,
): SigningJob {
  const signingOrder =
    requestedOrder.kind === "plain"
      ? resolvePlainOrder(work, record, requestedOrder.ifNewlyUnsigned, facts)
      : requestedOrder;
  if (signingOrder.kind !== "sign") return signingOrder;

  const served = facts.zoneOf(work.apex);
  const waiting = record.waiting && unpackZone(record.waiting);
  const isPaused = facts.now() < (work.signing?.notBefore ?? 0);
  const forcedStates = listOrders(core.desired.pops, facts.followedStates?.());
  const situation = { record, signingOrder, forcedStates, served, waiting, isPaused };
  const step = reviewSignatures(core, work, situation);

  // A zone that has neither a waiting nor a served version has nothing to renew.
  const latest = waiting ?? served?.header;
  if (latest === undefined) return step;

  const { spec, nowSecs } = signingOrder;
  const renewAfterSecs =
    computeNextRenewal(spec, latest.apex, latest.ownerCount, nowSecs) - nowSecs;

  // A job would start from the table that is about to be replaced, so it waits for the scheduled
  // publication. It waits only once, since the version may be left out of that publication.
  const awaitsPublication =
    waiting !== null && core.isPublishScheduled && work.deferredTo !== "publication";
  if (awaitsPublication && step.kind !== "confirm")
    return { kind: "defer", to: "publication", renewAfterSecs };
  return { ...step, renewAfterSecs };
}

/** A zone that is not signed here goes through the signer all the same if it needs a ZONEMD. */
function resolvePlainOrder(
  work: ZoneWork,
  record: ZoneRecord,
  ifNewlyUnsigned: Fault | undefined,
  facts: SigningFacts,
): SignOrder | Extract<Step, { readonly kind: "blocked" | "pass" }> {
  if (ifNewlyUnsigned && isNewlyUnsigned(work, record, facts.zoneOf(work.apex)))
    return { kind: "blocked", fault: ifNewlyUnsigned };

  const needsDigest = generatesZonemd(record.zone) || hasDoubtfulZonemd(work, record.zone, facts);
  return needsDigest ? DIGEST_ONLY : { kind: "pass" };
}

/**
 * Whether the draft has a ZONEMD that may not match its records, and must be computed anew: this
 * server changes the records, or has not verified the digest of the file.
 */
function hasDoubtfulZonemd({ apex, draft }: ZoneWork, zone: Zone, facts: SigningFacts): boolean {
  // No zone with a ZONEMD is packed (src/reconciler/compile/pack-zones.ts).
  if (draft === null || draft.built instanceof PackedZone) return false;

  const { built, hasRows } = draft;
  // A zone that was signed elsewhere keeps its ZONEMD, since a new one would lack a signature.
  if (built.signed) return false;

  // Records are changed by steering, by the API (`hasRows`), or by automatic SVCB hints (`hinted`).
  const isChangedHere = built.policies.length > 0 || (isPrimary(zone) && (hasRows || built.hinted));
  const isUnverifiedFile = isPrimary(zone) && !verifiesZonemd(zone);
  return (isChangedHere || isUnverifiedFile) && hasZonemd(built, () => facts.zoneOf(apex));
}

/** Whether an unsigned version would be the zone's first, or would replace a signed one. */
function isNewlyUnsigned({ draft }: ZoneWork, record: ZoneRecord, served: ZoneInTable | null) {
  const servedHeader = findHeaderWithData(served);
  const latest = record.waiting ? unpackZone(record.waiting) : servedHeader;
  if (draft === null) return latest === null;
  return !unpackZone(draft.built).signed && (latest === null || latest.signed);
}

interface SigningSituation {
  readonly record: ZoneRecord;
  readonly signingOrder: SignOrder;
  readonly forcedStates: Orders;
  readonly served: ZoneInTable | null;
  readonly waiting: BuiltZone | null;
  /** After a failure or a refusal, signing pauses until `notBefore`. */
  readonly isPaused: boolean;
}

const DEFER_TO_TICK: Step = { kind: "defer", to: "tick" };

/** Decides which version of the zone, if any, has to be signed now. "Due" means due for renewal. */
function reviewSignatures(core: ControlCore, work: ZoneWork, situation: SigningSituation): Step {
  const { record, signingOrder, served, waiting, isPaused } = situation;
  const sign = (of: Sign["of"], source: BuiltZone | null): Sign =>
    createSignJob(core, work, situation, of, source);
  const needsRenewal = ({ signing, apex, ownerCount }: BuiltZone | ZoneInTable["header"]) =>
    signing !== undefined &&
    isSigningDue(signing.facts, signingOrder.spec, apex, ownerCount, signingOrder.nowSecs);

  const servedHeader = findHeaderWithData(served);
  const isServedDue = servedHeader !== null && needsRenewal(servedHeader);
  const waitingSource = waiting && (waiting.signing?.source ?? waiting);

  // The served version is renewed first, because a waiting one with other records may wait for a
  // long time (always-renewed).
  if (waitingSource !== null && isServedDue && !isPaused && !isSourceOf(served!, waitingSource))
    return sign("served", null);
  if (work.draft !== null) return sign("draft", unpackZone(work.draft.built));

  const latest = waiting ?? servedHeader;
  if (latest === null) return { kind: "wait" };

  const resignJob = sign(waiting === null ? "served" : "waiting", waitingSource);
  const isLatestDue = needsRenewal(latest);
  const { policies } = waiting ?? served!;
  const needsSigning =
    isLatestDue ||
    !latest.signing ||
    !isSignedForVersions(latest.signing.facts, policies, resignJob);
  if (needsSigning) {
    // A version that is being compiled will be signed anyway, so only a renewal cannot wait for it.
    const mustWait = isPaused || (record.compiling && !isLatestDue);
    return mustWait ? DEFER_TO_TICK : resignJob;
  }

  if (!isServedDue) return { kind: "confirm" };
  // The waiting version is the renewal of the served one, and only lacks its publication.
  return isPaused ? DEFER_TO_TICK : { kind: "offer" };
}

function createSignJob(
  core: ControlCore,
  work: ZoneWork,
  { record, signingOrder, forcedStates, served }: SigningSituation,
  of: Sign["of"],
  source: BuiltZone | null,
): Sign {
  const { policies } = source ?? served!;
  return {
    ...signingOrder,
    of,
    inForce: served,
    source,
    states: listStatesToSignFor(core, work, policies),
    isFlattened: sendsFlattened(record.zone, policies),
    wantsZonemd: generatesZonemd(record.zone) || signingOrder === DIGEST_ONLY,
    orders: forcedStates,
  };
}

function findHeaderWithData(served: ZoneInTable | null): ZoneInTable["header"] | null {
  return served === null || isPlaceholder(served) ? null : served.header;
}

/** A zone in the table without a SOA is a placeholder, and has no data. */
export function isPlaceholder({ header }: ZoneInTable): boolean {
  return header.negativeSoa.length === 0;
}

/** Whether the zone in the table was signed from this unsigned version. */
export function isSourceOf({ header, policies }: ZoneInTable, source: BuiltZone): boolean {
  const isSame = sameOctets(sourceOf(header).shardDigests, source.shards.digests);
  // The lists of policy ids are compared as text.
  return isSame && `${policies}` === `${source.policies}`;
}

/**
 * The states to sign for: the served one and the wanted ones (both-steerings). States that lack a
 * policy of the zone are left out. If none remains, the desired state is used.
 */
function listStatesToSignFor(
  core: ControlCore,
  work: ZoneWork,
  policies: readonly string[],
): DesiredState[] {
  const wanted = listWantedStates(core, work.signing?.refused);
  const states = [...new Set([servingConfiguration(core).desired, ...wanted])];
  const fitting = states.filter((state) => policies.every((id) => hasPolicy(state, id)));
  return fitting.length > 0 ? fitting : [core.desired];
}

/**
 * The desired state, and the one that will replace it once all zones are signed for it. The list
 * ends before `refused`, a state that this zone could not be signed for.
 */
function listWantedStates(
  { desired, heldBack }: ControlCore,
  refused: DesiredState | null | undefined,
): DesiredState[] {
  if (desired === refused) return [];

  const [upcoming] = heldBack;
  if (upcoming === undefined || upcoming === refused) return [desired];
  return [desired, upcoming];
}

/** The parts of the job's states that the signer needs. */
export function listSteerings({ states, orders }: Sign): PoolsAndPolicies[] {
  return states.map(({ pools, policies }) => ({ pools, policies, orders }));
}

/** Whether the zone is signed for exactly the policy versions that the job wants. */
function isSignedForVersions(
  { versions, windows, flattened }: SignedFacts,
  policies: readonly string[],
  job: Sign,
): boolean {
  // Without signing windows the zone has only a digest, and no signatures that could be outdated.
  if (windows.length === 0) return true;

  const { states, isFlattened } = job;
  const wantedFlat = isFlattened
    ? listFlattenedVersions(isFlattened, listSteerings(job), policies)
    : undefined;
  // `flattened` has the policy versions behind the plain records that transfers send for steered
  // names. Both lists are compared as text.
  if (`${flattened}` !== `${wantedFlat}`) return false;
  return policies.every((id) => {
    const wanted = new Set(states.map((state) => computePolicyVersion(state, id)));
    const signed = versions[id] ?? [];
    return signed.length === wanted.size && signed.every((version) => wanted.has(version));
  });
}
