// SPDX-License-Identifier: Apache-2.0
/**
 * The part of next-job.ts that reviews the signatures of a zone: each draft is signed, and the served version
 * again when its time has come, or keys or policies have changed. src/features/dnssec gives the orders.
 *
 * Invariants
 *   always-renewed   The served version is renewed whatever becomes of later ones, and of later steering.
 *   both-steerings   A zone is signed for the steering in force and for the wanted one, so it waits for neither.
 */

import type { Fault } from "../../base/common/faults.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { flattenedVersions } from "../../serving/sign/flatten.ts";
import { type PoolsAndPolicies } from "../../serving/sign/offers.ts";
import type { PrivateKeys, SigningSpec } from "../../serving/sign/types.ts";
import { policyVersion } from "../../serving/sign/variants.ts";
import { DIGEST_ONLY_SPEC, isDue, nextRenewal } from "../../serving/sign/windows.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { ZoneInTable } from "../../serving/table/kept-zone.ts";
import { unpackZone } from "../../serving/table/packed-zone.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import { sourceOf } from "../../serving/table/table-image.ts";
import { type ForcedState } from "../../steering/health/verdict.ts";
import { served } from "../../steering/planning/state.ts";
import { generatesZonemd } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { sendsFlattened } from "../../steering/rules/flatten.ts";
import { listOrders, type Orders } from "../../steering/rules/orders.ts";
import { hasPolicy } from "./signed-zones.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import type { ZoneWork } from "./zone-work.ts";

export type SigningOrder =
  /** It is not signed, and never was. */
  | { readonly kind: "plain" }
  /** Its first keys are being made: its draft is held back. */
  | { readonly kind: "wait" }
  /** The last good version stays. */
  | { readonly kind: "blocked"; readonly fault: Fault }
  | SignOrder
  /** This server has no keys. */
  | { readonly kind: "receive" };

interface SignOrder {
  readonly kind: "sign";
  readonly spec: SigningSpec;
  readonly privateKeys: PrivateKeys;
  readonly nowSecs: number;
  readonly variantsMax: number;
}

export interface Sign extends SignOrder {
  readonly of: "draft" | "waiting" | "served";
  readonly inForce: ZoneInTable | null;
  /** Null for the served version. */
  readonly source: BuiltZone | null;
  readonly states: readonly DesiredState[];
  readonly isFlattened: boolean;
  readonly wantsZonemd: boolean;
  readonly orders: Orders;
}

type Step =
  | Sign
  | Exclude<SigningOrder, { readonly kind: "plain" | "sign" }>
  /** It needs no signatures. */
  | { readonly kind: "pass" }
  /** It is signed as wanted. */
  | { readonly kind: "confirm" }
  /** A renewal waits. The table may have room now, and nothing else repeats a refused publication. */
  | { readonly kind: "offer" }
  | { readonly kind: "defer"; readonly to: "publication" | "tick" };

export type SigningJob = Step & { readonly renewAfterSecs?: number };

export interface SigningFacts {
  now(): number;
  orderOf(zone: Zone): SigningOrder;
  /** The forced states that transfers follow. Not given: none. */
  followedStates?(): readonly ForcedState[];
  /** As it is served, with its signatures. Also a placeholder. */
  zoneOf(apex: string): ZoneInTable | null;
}

/** A ZONEMD is added where signatures are: after each change, and with the source kept beside the result. */
const DIGEST_ONLY: SignOrder = {
  kind: "sign",
  spec: DIGEST_ONLY_SPEC,
  privateKeys: new Map(),
  nowSecs: 0,
  variantsMax: 0,
};

export function nextSigning(
  core: ControlCore,
  work: ZoneWork,
  record: ZoneRecord,
  given: SigningOrder,
  facts: SigningFacts,
): SigningJob {
  const order = given.kind === "plain" && generatesZonemd(record.zone) ? DIGEST_ONLY : given;
  if (order.kind !== "sign") return order.kind === "plain" ? { kind: "pass" } : order;
  const inForce = facts.zoneOf(work.apex);
  const waiting = record.waiting && unpackZone(record.waiting);
  const isPaused = facts.now() < (work.signing?.notBefore ?? 0);
  const orders = listOrders(core.desired.pops, facts.followedStates?.());
  const step = review(core, work, { record, order, orders, inForce, waiting, isPaused });
  const latest = waiting ?? inForce?.header;
  if (latest === undefined) return step;
  const { spec, nowSecs } = order;
  const renewAfterSecs = nextRenewal(spec, latest.apex, latest.ownerCount, nowSecs) - nowSecs;
  // The result of a job would be made from the table before. A version that stays behind is awaited only once.
  const isEarly = waiting !== null && core.isPublishScheduled && work.deferredTo !== "publication";
  if (isEarly && step.kind !== "confirm")
    return { kind: "defer", to: "publication", renewAfterSecs };
  return { ...step, renewAfterSecs };
}

interface Reviewed {
  readonly record: ZoneRecord;
  readonly order: SignOrder;
  readonly orders: Orders;
  readonly inForce: ZoneInTable | null;
  readonly waiting: BuiltZone | null;
  readonly isPaused: boolean;
}

const AT_TICK: Step = { kind: "defer", to: "tick" };

function review(core: ControlCore, work: ZoneWork, reviewed: Reviewed): Step {
  const { record, order, orders, inForce, waiting, isPaused } = reviewed;
  const sign = (of: Sign["of"], source: BuiltZone | null): Sign => {
    const { policies } = source ?? inForce!;
    const isFlattened = sendsFlattened(record.zone, policies);
    const states = statesOf(core, work, policies);
    const wantsZonemd = generatesZonemd(record.zone);
    return { ...order, of, inForce, source, states, isFlattened, wantsZonemd, orders };
  };
  const needsRenewal = ({ signing, apex, ownerCount }: BuiltZone | ZoneInTable["header"]) =>
    signing !== undefined && isDue(signing.facts, order.spec, apex, ownerCount, order.nowSecs);
  const header = inForce !== null && inForce.header.negativeSoa.length > 0 ? inForce.header : null;
  const isOld = header !== null && needsRenewal(header);
  const source = waiting && (waiting.signing?.source ?? waiting);
  // always-renewed: what waits may wait for long.
  if (source !== null && isOld && !isPaused && !isSourceOf(inForce!, source))
    return sign("served", null);
  if (work.draft !== null) return sign("draft", unpackZone(work.draft.built));
  const latest = waiting ?? header;
  if (latest === null) return { kind: "wait" };
  const again = sign(waiting === null ? "served" : "waiting", source);
  const isLate = needsRenewal(latest);
  const { policies } = waiting ?? inForce!;
  if (isLate || !latest.signing || !hasVersions(latest.signing.facts, policies, again))
    return isPaused || (record.compiling && !isLate) ? AT_TICK : again;
  if (!isOld) return { kind: "confirm" };
  return isPaused ? AT_TICK : { kind: "offer" };
}

export function isSourceOf({ header, policies }: ZoneInTable, source: BuiltZone): boolean {
  const isSame = sameOctets(sourceOf(header).shardDigests, source.shards.digests);
  return isSame && `${policies}` === `${source.policies}`;
}

/** both-steerings. One that the zone cannot be served with is left out, and so is a refused one. */
function statesOf(core: ControlCore, work: ZoneWork, policies: readonly string[]): DesiredState[] {
  const wanted = [core.desired, ...core.heldBack.slice(0, 1)];
  const refused = work.signing?.refused;
  if (refused && wanted.includes(refused)) wanted.length = wanted.indexOf(refused);
  const states = [...new Set([served(core).desired, ...wanted])];
  const fitting = states.filter((state) => policies.every((id) => hasPolicy(state, id)));
  return fitting.length > 0 ? fitting : [core.desired];
}

/** What the signer needs of the states of a job. */
export function listSteerings({ states, orders }: Sign): PoolsAndPolicies[] {
  return states.map(({ pools, policies }) => ({ pools, policies, orders }));
}

/** Whether it is signed for these versions of its policies, and for no others. */
function hasVersions(
  { versions, windows, flattened }: SignedFacts,
  policies: readonly string[],
  job: Sign,
): boolean {
  if (windows.length === 0) return true;

  const { states, isFlattened } = job;
  const wantedFlat = isFlattened
    ? flattenedVersions(true, listSteerings(job), policies)
    : undefined;
  if (`${flattened}` !== `${wantedFlat}`) return false;
  return policies.every((id) => {
    const wanted = new Set(states.map((state) => policyVersion(state, id)));
    const signed = versions[id] ?? [];
    return signed.length === wanted.size && signed.every((one) => wanted.has(one));
  });
}
