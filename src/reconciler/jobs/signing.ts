// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the signing jobs of zones. When keys, policies or the time have changed, it queues a
 * "review" of a zone's signatures. src/reconciler/core/next-signing.ts decides what the review
 * leads to, and this file carries that out. Up to three versions of a zone exist at once: the
 * "draft" (new and not signed yet), the "waiting" one (not published yet), and the "served" one. A
 * signature covers every answer that steering can give, so a zone is signed for the steering in
 * force and for the wanted one.
 *
 * Example: an edit gives a draft, and the review returns `sign`. The result goes to the core. The next review
 * finds nothing left to sign, and sets the alarm for the renewal.
 *
 * Invariants
 *   unsigned-is-dropped   A draft that cannot be signed is dropped, and built again when the cause may be gone.
 *   same-table            A result counts only for the table that it was made from, whose segments it may leave out.
 */
import { type Fault, fault, mainFault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { Result } from "../../base/common/result.ts";
import { isDigestOnly } from "../../serving/sign/windows.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { SignJob } from "../compile/sign-job.ts";
import { isLargeSigning } from "../compile/sign-pool.ts";
import {
  listSteerings,
  type Sign,
  type SigningJob,
  type SigningOrder,
} from "../core/next-signing.ts";
import type { Jobs } from "../core/serving.ts";
import {
  NEVER,
  requestSigningReview,
  retrySigning,
  type SigningTrouble,
} from "../core/zone-work.ts";
import { type Alarms, createAlarms } from "./alarms.ts";
import { logFaults } from "./log-faults.ts";
import { type LoopParts, withHold } from "./parts.ts";
import type { Work } from "./queue.ts";

/** The state of zones that are to be signed, and have no keys yet. */
export interface FirstKeys {
  /** The keys are on their way, and the zone is unsigned or not served meanwhile. */
  readonly areAwaited: Jobs["awaitsKeys"];
  /** Why this machine cannot save the keys of the zone. Without an apex: of any zone of the configuration. */
  readonly whyUnsaved: (apex?: string) => Fault | null;
  /** Zones whose keys did not come in time since `forgetMissed`, and are still missing. */
  readonly missed: () => readonly string[];
  readonly forgetMissed: () => void;
}

export interface Signing {
  /**
   * Sets the source of signing orders and the state of first keys. An order says whether and how a
   * zone is signed. `orderOf` is called for each version of each zone.
   */
  use(orderOf: (zone: Zone) => SigningOrder, keys?: FirstKeys): void;
  readonly keys: FirstKeys;
  /** The signing orders of these zones may have changed. Renewals and changed policies need no call. */
  changed(apexes: Iterable<string>): void;
  /** How the served version is signed; null if it is not. */
  factsOf(apex: string): SignedFacts | null;
  /**
   * The served serial without the offset that signing adds. Changes count from this one. Null if
   * there is no such zone.
   */
  sourceSerial(apex: string): number | null;
  /** Why the zone is not signed as it is wanted. */
  faultOf(apex: string): Fault | null;
  /** The warnings of the last signing. After an edit they cover only the changed names and the apex. */
  listWarnings(apex: string): readonly Fault[];
  /** The listener is called when another signed version is served. */
  onServed(listener: (apex: string) => void): void;
  /** The listener is called when the result of `faultOf` changes. */
  onFault(listener: (apex: string) => void): void;
  /** The zones that were signed in the table when this thread began. */
  readonly signedAtStart: ReadonlySet<string>;
  signaturesMade(): number;
}

/** The methods that only the loop calls. */
export interface SigningStage extends Signing {
  orderOf(zone: Zone): SigningOrder;
  /** False if the job has to wait. */
  run(work: Work, job: SigningJob): boolean;
  /** Called after a new configuration, whose policies may need other signatures. */
  configured(): void;
  /** Called when these zones were added, replaced or removed, or are served with other steering. */
  published(apexes: readonly string[]): void;
  tick(): void;
}

interface State extends LoopParts {
  /** For each zone that this server signs: the time of the next review of its signatures. */
  readonly alarms: Alarms;
  /** The warnings of the last signing, for the zones that have any. */
  readonly warnings: Map<string, readonly Fault[]>;
  readonly faultListeners: ((apex: string) => void)[];
  signaturesMade: number;
}

/** The pause after a failure whose end no event will report. Milliseconds. */
const RETRY_MS = 30_000;
/** The pause between renewals of a zone while the table refuses them. Milliseconds. */
const STUCK_MS = 1000;

export function createSigning(parts: LoopParts, isReceived: (apex: string) => boolean) {
  const { core, table, queue } = parts;
  const state: State = {
    ...parts,
    alarms: createAlarms(),
    warnings: new Map(),
    faultListeners: [],
    signaturesMade: 0,
  };
  const servedListeners: ((apex: string) => void)[] = [];

  const signedAtStart = new Set<string>();
  for (const [apex, { versions }] of table.allSigned()) {
    // `versions` has, by policy, the versions of it that the zone's steered answers are signed for.
    if (Object.keys(versions).length > 0) core.signedVersions.set(apex, versions);
    signedAtStart.add(apex);
  }
  // These zones get a review with the first configuration.
  const unreviewed = [...signedAtStart];

  const stage: SigningStage = {
    signedAtStart,
    /** These two defaults leave all zones unsigned, until `use` replaces them. */
    orderOf: () => ({ kind: "plain" }),
    keys: { areAwaited: () => false, whyUnsaved: () => null, missed: () => [], forgetMissed() {} },
    use: (orderOf, keys = stage.keys) => void Object.assign(stage, { orderOf, keys }),
    signaturesMade: () => state.signaturesMade,
    listWarnings: (apex) => state.warnings.get(apex) ?? [],
    onFault: (listener) => void state.faultListeners.push(listener),
    onServed: (listener) => void servedListeners.push(listener),
    changed: (apexes) => queue.want([...apexes], retrySigning),
    factsOf: table.factsOf,
    sourceSerial(apex) {
      const serial = core.zones.get(apex)?.serial;
      const offset = table.factsOf(apex)?.serialOffset ?? 0;
      // `>>> 0` wraps the result to 32 bits, as for any serial.
      return serial === undefined ? null : (serial - offset) >>> 0;
    },
    faultOf: (apex) =>
      queue.works.get(apex)?.signing?.fault ?? core.signingFaults.get(apex) ?? null,
    run: (work, job) => runJob(state, work, job),
    configured() {
      // Other policies may end the fault of a steered zone.
      const mayRecover = ({ apex, signing }: Work) =>
        signing?.fault && core.zones.get(apex)?.zone.steered.length !== 0;
      stage.changed(Array.from(queue.works.values().filter(mayRecover), ({ apex }) => apex));

      // Three groups are reviewed: the zones with signed steered answers, the waiting zones that
      // this server signs (they have an alarm), and once those that were signed at the start.
      const waitingSigned = state.alarms.among(core.zones.waiting.keys());
      queue.want(
        [...core.signedVersions.keys(), ...waitingSigned, ...unreviewed.splice(0)],
        requestSigningReview,
      );
    },
    published(apexes) {
      // Only the zones that this server signs have an alarm.
      const signed = state.alarms.among(apexes);
      // A zone that only has a ZONEMD digest goes through the signer too, but does not concern the
      // listeners.
      const concernsDnssec = (apex: string): boolean =>
        !isDigestOnly(table.zoneOf(apex)?.header.signing?.facts ?? null);
      for (const apex of [...signed.filter(concernsDnssec), ...apexes.filter(isReceived)])
        for (const listener of servedListeners) listener(apex);
      queue.want(signed, requestSigningReview);
    },
    tick: () => queue.want(state.alarms.ringing(), requestSigningReview),
  };
  return stage;
}

/**
 * Carries out the result of a review, and returns false if a signing has to wait for room. "pass"
 * (no signatures needed) and "receive" (another server signs) deliver the draft unsigned. "blocked"
 * (signing is impossible) drops it. "confirm" means that the zone is signed as wanted. "offer" asks
 * the core again to publish a renewal that the table has refused. "wait" and "defer" do nothing
 * now.
 */
function runJob(state: State, work: Work, job: SigningJob): boolean {
  const { apex } = work;
  if (job.renewAfterSecs !== undefined) state.alarms.set(apex, job.renewAfterSecs);
  if (job.kind === "sign") return startSigning(state, work, job);

  work.needsReview = false;
  work.deferredTo = job.kind === "defer" ? job.to : null;
  switch (job.kind) {
    case "pass":
    case "receive":
      state.alarms.clear(apex);
      // The faults of a received zone are those of its signer.
      if (job.kind === "pass" && work.signing !== null) setFault(state, work, null);
      work.signing = null;
      finishDraft(work, work.draft?.built ?? null, []);
      break;
    case "blocked":
      restateFault(state, work, job.fault);
      setFault(state, work, job.fault);
      if (work.blocked?.by === "signing") work.blocked.retryAt = NEVER;
      finishDraft(work, null, [job.fault]);
      break;
    case "confirm":
      if (clearFault(state, work)) work.signing = null;
      break;
    case "offer":
      work.deferredTo = "tick";
      getOrCreateTrouble(work).notBefore = state.now() + STUCK_MS;
      reportSigned(state, work, null);
  }
  return true;
}

/**
 * Returns the record of the zone's signing problems (`work.signing`), and creates it if there is
 * none.
 */
function getOrCreateTrouble(work: Work): SigningTrouble {
  work.signing ??= {
    fault: null,
    steeringFault: null,
    refused: null,
    notBefore: 0,
    retryAt: NEVER,
  };
  return work.signing;
}

/** Ends the draft, if there is one. `built` is null if it cannot be signed (unsigned-is-dropped). */
function finishDraft(work: Work, built: ReadyZone | null, faults: readonly Fault[]): void {
  const { draft } = work;
  if (draft === null) return;

  work.draft = null;
  if (built === null) work.blocked ??= { by: "signing", retryAt: NEVER };
  draft.deliver(built, faults);
}

/**
 * Replaces the signing fault that a zone shows. Its draft was dropped for an earlier reason and is not built again,
 * so the status would otherwise keep that reason.
 */
function restateFault(
  state: State,
  { apex, draft, blocked, signing }: Work,
  newFault: Fault,
): void {
  const record = state.core.zones.get(apex);
  // This applies only to a zone whose draft was dropped by signing, and that has no new version on
  // its way.
  if (draft !== null || blocked?.by !== "signing" || record?.compiling !== false) return;

  const earlierDetail = signing?.fault?.detail;
  // Nothing is replaced if the reason is the same, or the zone does not show the earlier one.
  if (
    earlierDetail === newFault.detail ||
    !record.faults.some(({ detail }) => detail === earlierDetail)
  )
    return;

  const faults = record.faults.map((shown) => (shown.detail === earlierDetail ? newFault : shown));
  state.last.compilations += 1;
  state.feed({ kind: "zone-compiled", now: state.now(), apex, built: null, faults });
}

/**
 * Reports the zone's steering fault to the core, with a newly signed version if `built` is not
 * null. The core then schedules a publication.
 */
function reportSigned(
  { feed, now }: State,
  { apex, signing }: Work,
  built: ReadyZone | null,
): void {
  feed({ kind: "zone-signed", now: now(), apex, built, fault: signing?.steeringFault ?? null });
}

/**
 * Records why the zone is not signed as wanted; null clears that. `steeringFault` is the fault for
 * which the core refuses new steering. It is the same one, unless the caller passes null.
 */
function setFault(
  state: State,
  work: Work,
  newFault: Fault | null,
  steeringFault = newFault,
): void {
  const trouble = getOrCreateTrouble(work);
  // No event reports the end of such a failure, so it is retried after a pause.
  if (newFault?.key === "DNSSEC_FAILED") trouble.retryAt = state.now() + RETRY_MS;

  const isFaultChanged = trouble.fault?.detail !== newFault?.detail;
  if (!isFaultChanged && trouble.steeringFault?.detail === steeringFault?.detail) return;

  Object.assign(trouble, { fault: newFault, steeringFault });
  if (isFaultChanged && newFault !== null) logFaults(state.log, `zone ${work.apex}`, [newFault]);
  reportSigned(state, work, null);
  if (isFaultChanged) for (const listener of state.faultListeners) listener(work.apex);
}

/**
 * Clears the signing fault and returns true. It returns false if the fault must stay, because a
 * later version or later steering is still not signed.
 */
function clearFault(state: State, work: Work): boolean {
  // `refused` is a steering that the zone could not be signed for, and `blocked` shows a dropped
  // draft.
  if (work.signing?.refused || work.blocked?.by === "signing") return false;
  if (work.signing !== null) setFault(state, work, null);
  return true;
}

/** Loaded with the first job, since most servers sign nothing. */
let signer: typeof import("../compile/sign-job.ts") | null = null;

/** Signs a small job at once, and any other in the pool. False if too many signings run. */
function startSigning(state: State, work: Work, wanted: Sign): boolean {
  const { apex } = work;
  const job: SignJob = { ...wanted, states: listSteerings(wanted) };
  if (signer?.isQuickSign(job)) {
    takeResult(state, work, wanted, signInThisThread(apex, job));
    return true;
  }

  const isLarge = isLargeSigning(job);
  if (!state.queue.begin(work, "sign", isLarge)) return false;
  work.abort = isLarge ? new AbortController() : undefined;
  // The fingerprint changes when the table gets another version of the zone.
  const fingerprint = state.table.markOf(apex);
  const onProgress = (percent: number) => state.log.info({ zone: apex, percent }, "signing a zone");

  // The first job only loads the signer. It has no result, so the next review requests it again.
  const pendingResult =
    signer === null
      ? import("../compile/sign-job.ts").then((loaded) => void (signer = loaded))
      : withHold(state, () => state.compilers.sign(job, work.isUrgent, onProgress, work.abort));
  void pendingResult
    .catch((error) => describeFailure(apex, error))
    .then((result) => {
      // A result for another version of the table is dropped (same-table). The review is still
      // wanted, so it is made again.
      if (!state.queue.end(work) || !result) return;
      if (state.table.markOf(apex) === fingerprint) takeResult(state, work, wanted, result);
    });
  return true;
}

function signInThisThread(apex: string, job: SignJob): Result<BuiltZone> {
  try {
    return signer!.runSignJob(job);
  } catch (error) {
    return describeFailure(apex, error);
  }
}

function describeFailure(apex: string, error: unknown): Result<BuiltZone> {
  const place = { file: "", line: 0, column: 0 };
  const detail = `${apex} could not be signed: ${reasonOf(error)}`;
  return { value: null, faults: [fault("DNSSEC_FAILED", place, detail)] };
}

/**
 * Takes the result of a signing. A signed draft is delivered, and a renewal goes to the core. In
 * any case another review follows.
 */
function takeResult(
  state: State,
  work: Work,
  job: Sign,
  { value, faults }: Result<BuiltZone>,
): void {
  const { apex } = work;
  requestSigningReview(work);
  if (value === null) return void takeFailure(state, work, job, faults);

  clearFault(state, work);
  if (faults.length > 0) state.warnings.set(apex, faults);
  else state.warnings.delete(apex);
  state.signaturesMade += value.signing?.made ?? 0;
  // `published` recognises signed zones by their alarms, so a zone without one gets one that is due
  // now.
  if (state.alarms.among([apex]).length === 0) state.alarms.set(apex, 0);

  if (job.of === "draft") return void finishDraft(work, value, faults);
  // Only the first signing is logged, since renewals would repeat the warnings.
  if (state.table.factsOf(apex) === null) logFaults(state.log, `zone ${apex}`, faults);
  if (job.of === "served") withdrawWaiting(state, work);
  reportSigned(state, work, value);
}

/**
 * Called when the served version was renewed. The renewal takes the place of the waiting version,
 * which becomes a draft again unless a later draft exists. Once signed, it waits again with its
 * former basis.
 */
function withdrawWaiting(state: State, work: Work): void {
  const basis = state.bases.withdraw(work.apex);
  const waiting = state.core.zones.get(work.apex)?.waiting;
  if (!waiting) return;

  getOrCreateTrouble(work).notBefore = state.now() + STUCK_MS;
  work.draft ??= {
    built: waiting.signing?.source ?? waiting,
    deliver(built, faults) {
      const { apex } = work;
      if (built === null)
        return state.feed({ kind: "zone-compiled", now: state.now(), apex, built, faults });
      state.bases.expect(apex, basis);
      reportSigned(state, work, built);
    },
  };
}

/**
 * Decides what follows a failed signing. `of` is the version that was signed, and `states` are the
 * steerings that it was signed for, the one in force first. If they were several, the next attempt
 * leaves out the last. If it was one, a served or waiting version is tried again after a pause, and
 * a draft is dropped.
 */
function takeFailure(
  state: State,
  work: Work,
  { of, states }: Sign,
  faults: readonly Fault[],
): void {
  const trouble = getOrCreateTrouble(work);
  const cause = mainFault(faults) ?? null;
  // If the draft alone is to blame, the fault does not refuse new steering.
  const isOfDraft = of === "draft" && states.length < 2;
  setFault(state, work, cause, isOfDraft ? null : cause);

  if (states.length > 1) {
    // The next attempt leaves the wanted steering out.
    trouble.refused = states.at(-1)!;
  } else if (!isOfDraft) {
    trouble.notBefore = state.now() + RETRY_MS;
  } else {
    // The wanted steering was not the cause, so the served version may be signed for it.
    trouble.refused = null;
    finishDraft(work, null, faults);
  }
}
