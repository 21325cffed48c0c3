// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out the step that a review of signatures has chosen, and takes the result.
 * src/reconciler/core/next-signing.ts defines the steps, and signing.ts the invariants.
 */

import { type Fault, fault, mainFault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { Result } from "../../base/common/result.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { SignJob } from "../compile/sign-job.ts";
import { isLargeSigning } from "../compile/sign-pool.ts";
import { listSteerings, type Sign, type SigningJob } from "../core/next-signing.ts";
import { NEVER, requestSigningReview } from "../core/zone-work.ts";
import { type Alarms } from "./alarms.ts";
import { logFaults } from "./log-faults.ts";
import { withHold } from "./parts.ts";
import type { Work } from "./queue.ts";
import {
  clearFault,
  type FaultParts,
  getOrCreateTrouble,
  RETRY_MS,
  reportSigned,
  restateFault,
  setFault,
} from "./signing-faults.ts";

export interface SigningState extends FaultParts {
  /** For each zone that this server signs: the time of the next review of its signatures. */
  readonly alarms: Alarms;
  /** The warnings of the last signing, for the zones that have any. */
  readonly warnings: Map<string, readonly Fault[]>;
  signaturesMade: number;
}

/** The pause between renewals of a zone while the table refuses them. Milliseconds. */
const STUCK_MS = 1000;

/** Returns false if a signing has to wait for room. */
export function runSigningStep(state: SigningState, work: Work, job: SigningJob): boolean {
  const { apex } = work;
  if (job.renewAfterSecs !== undefined) state.alarms.set(apex, job.renewAfterSecs);
  if (job.kind === "sign") return startSigning(state, work, job);

  work.needsReview = false;
  work.deferredTo = job.kind === "defer" ? job.to : null;
  switch (job.kind) {
    // The zone needs no signatures, or another server makes them. The draft is delivered unsigned.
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
    // The zone is signed as wanted.
    case "confirm":
      if (clearFault(state, work)) work.signing = null;
      break;
    // The table has refused a renewal, and the core is asked to publish it again.
    case "offer":
      work.deferredTo = "tick";
      getOrCreateTrouble(work).notBefore = state.now() + STUCK_MS;
      reportSigned(state, work, null);
  }
  return true;
}

/** Ends the draft, if there is one. `built` is null if it cannot be signed (unsigned-is-dropped). */
function finishDraft(work: Work, built: ReadyZone | null, faults: readonly Fault[]): void {
  const { draft } = work;
  if (draft === null) return;

  work.draft = null;
  if (built === null) work.blocked ??= { by: "signing", retryAt: NEVER };
  draft.deliver(built, faults);
}

/** Loaded with the first job, since most servers sign nothing. */
let signer: typeof import("../compile/sign-job.ts") | null = null;

/** Signs a small job at once, and any other in the pool. False if too many signings run. */
function startSigning(state: SigningState, work: Work, wanted: Sign): boolean {
  const { apex } = work;
  const job: SignJob = { ...wanted, states: listSteerings(wanted) };
  if (signer?.isQuickSign(job)) {
    takeResult(state, work, wanted, signInThisThread(apex, job));
    return true;
  }

  const isLarge = isLargeSigning(job);
  if (!state.queue.begin(work, "sign", isLarge)) return false;
  work.abort = isLarge ? new AbortController() : undefined;
  const fingerprint = state.table.fingerprintOf(apex);
  const onProgress = (percent: number) => state.log.info({ zone: apex, percent }, "signing a zone");

  // The first job only loads the signer. It has no result, so the next review requests it again.
  const pendingResult =
    signer === null
      ? loadSigner()
      : withHold(state, () => state.compilers.sign(job, work.isUrgent, onProgress, work.abort));
  void pendingResult
    .catch((error) => describeFailure(apex, error))
    .then((result) => {
      // A result for another version of the table is dropped (same-table). The review is still
      // wanted, so it is made again.
      if (!state.queue.end(work) || !result) return;
      if (state.table.fingerprintOf(apex) === fingerprint) takeResult(state, work, wanted, result);
    });
  return true;
}

async function loadSigner(): Promise<null> {
  signer = await import("../compile/sign-job.ts");
  return null;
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

/** A signed draft is delivered, and a renewal goes to the core. In any case another review follows. */
function takeResult(
  state: SigningState,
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
  // `published` recognises signed zones by their alarms, so a zone without one gets one that is due now.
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
function withdrawWaiting(state: SigningState, work: Work): void {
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

/** Decides what follows a failed signing. */
function takeFailure(state: SigningState, work: Work, job: Sign, faults: readonly Fault[]): void {
  const trouble = getOrCreateTrouble(work);
  const cause = mainFault(faults) ?? null;

  if (job.states.length > 1) {
    // The job was for the steering in force and for the wanted one, which comes last. The next leaves `refused` out.
    setFault(state, work, cause);
    trouble.refused = job.states.at(-1)!;
  } else if (job.of !== "draft") {
    // The served or the waiting version could not be signed again. It stays as it is, and is retried after a pause.
    setFault(state, work, cause);
    trouble.notBefore = state.now() + RETRY_MS;
  } else {
    // The draft alone is to blame. So new steering is not refused, and the served version may be signed for it.
    setFault(state, work, cause, null);
    trouble.refused = null;
    finishDraft(work, null, faults);
  }
}
