// SPDX-License-Identifier: Apache-2.0
/**
 * Signs zones. It asks the queue for a review of a zone's signatures when keys, policies or the time have changed.
 * src/reconciler/core/next-signing.ts decides what the review leads to, and this file carries that out.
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
import { NEVER, retrySigning, type SigningTrouble, wantReview } from "../core/zone-work.ts";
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
  /** `orderOf` is called for each version of each zone. */
  use(orderOf: (zone: Zone) => SigningOrder, keys?: FirstKeys): void;
  readonly keys: FirstKeys;
  /** The signing orders of these zones may have changed. Renewals and changed policies need no call. */
  changed(apexes: Iterable<string>): void;
  /** How the served version is signed; null if it is not. */
  factsOf(apex: string): SignedFacts | null;
  /** The serial in force without the offset of signing, from which changes count. Null for no zone. */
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
  /** Policies may have changed. */
  configured(): void;
  /** These zones have come or gone, or are served with other steering. */
  published(apexes: readonly string[]): void;
  tick(): void;
}

interface State extends LoopParts {
  readonly alarms: Alarms;
  /** By apex, of the zones that have any. */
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
  const s: State = {
    ...parts,
    alarms: createAlarms(),
    warnings: new Map(),
    faultListeners: [],
    signaturesMade: 0,
  };
  const servedListeners: ((apex: string) => void)[] = [];

  const signedAtStart = new Set<string>();
  for (const [apex, { versions }] of table.allSigned()) {
    if (Object.keys(versions).length > 0) core.signedVersions.set(apex, versions);
    signedAtStart.add(apex);
  }
  const unreviewed = [...signedAtStart];

  const stage: SigningStage = {
    signedAtStart,
    orderOf: () => ({ kind: "plain" }),
    keys: { areAwaited: () => false, whyUnsaved: () => null, missed: () => [], forgetMissed() {} },
    use: (orderOf, keys = stage.keys) => void Object.assign(stage, { orderOf, keys }),
    signaturesMade: () => s.signaturesMade,
    listWarnings: (apex) => s.warnings.get(apex) ?? [],
    onFault: (listener) => void s.faultListeners.push(listener),
    onServed: (listener) => void servedListeners.push(listener),
    changed: (apexes) => queue.want([...apexes], retrySigning),
    factsOf: table.factsOf,
    sourceSerial(apex) {
      const serial = core.zones.get(apex)?.serial;
      const offset = table.factsOf(apex)?.serialOffset ?? 0;
      return serial === undefined ? null : (serial - offset) >>> 0;
    },
    faultOf: (apex) =>
      queue.works.get(apex)?.signing?.fault ?? core.signingFaults.get(apex) ?? null,
    run: (work, job) => runJob(s, work, job),
    configured() {
      // Other policies may end the fault of a steered zone.
      const mayRecover = ({ apex, signing }: Work) =>
        signing?.fault && core.zones.get(apex)?.zone.steered.length !== 0;
      stage.changed(Array.from(queue.works.values().filter(mayRecover), ({ apex }) => apex));

      const waiting = s.alarms.among(core.zones.waiting.keys());
      queue.want([...core.signedVersions.keys(), ...waiting, ...unreviewed.splice(0)], wantReview);
    },
    published(apexes) {
      const signed = s.alarms.among(apexes);
      const concernsDnssec = (apex: string): boolean =>
        !isDigestOnly(table.zoneOf(apex)?.header.signing?.facts ?? null);
      for (const apex of [...signed.filter(concernsDnssec), ...apexes.filter(isReceived)])
        for (const listener of servedListeners) listener(apex);
      queue.want(signed, wantReview);
    },
    tick: () => queue.want(s.alarms.ringing(), wantReview),
  };
  return stage;
}

function runJob(s: State, work: Work, job: SigningJob): boolean {
  const { apex } = work;
  if (job.renewAfterSecs !== undefined) s.alarms.set(apex, job.renewAfterSecs);
  if (job.kind === "sign") return sign(s, work, job);

  work.needsReview = false;
  work.deferredTo = job.kind === "defer" ? job.to : null;
  switch (job.kind) {
    case "pass":
    case "receive":
      s.alarms.clear(apex);
      // The faults of a received zone are those of its signer.
      if (job.kind === "pass" && work.signing !== null) setFault(s, work, null);
      work.signing = null;
      deliver(work, work.draft?.built ?? null, []);
      break;
    case "blocked":
      restateFault(s, work, job.fault);
      setFault(s, work, job.fault);
      if (work.blocked?.by === "signing") work.blocked.retryAt = NEVER;
      deliver(work, null, [job.fault]);
      break;
    case "confirm":
      if (clearFault(s, work)) work.signing = null;
      break;
    case "offer":
      work.deferredTo = "tick";
      getOrCreateTrouble(work).notBefore = s.now() + STUCK_MS;
      reportSigned(s, work, null);
  }
  return true;
}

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
function deliver(work: Work, built: ReadyZone | null, faults: readonly Fault[]): void {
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
function restateFault(s: State, { apex, draft, blocked, signing }: Work, found: Fault): void {
  const record = s.core.zones.get(apex);
  if (draft !== null || blocked?.by !== "signing" || record?.compiling !== false) return;

  const earlier = signing?.fault?.detail;
  if (earlier === found.detail || !record.faults.some(({ detail }) => detail === earlier)) return;

  const faults = record.faults.map((shown) => (shown.detail === earlier ? found : shown));
  s.last.compilations += 1;
  s.feed({ kind: "zone-compiled", now: s.now(), apex, built: null, faults });
}

function reportSigned(
  { feed, now }: State,
  { apex, signing }: Work,
  built: ReadyZone | null,
): void {
  feed({ kind: "zone-signed", now: now(), apex, built, fault: signing?.steeringFault ?? null });
}

/** Records why the zone is not signed as wanted; null clears that. `steeringFault` also refuses new steering. */
function setFault(s: State, work: Work, found: Fault | null, steeringFault = found): void {
  const trouble = getOrCreateTrouble(work);
  if (found?.key === "DNSSEC_FAILED") trouble.retryAt = s.now() + RETRY_MS;

  const isNew = trouble.fault?.detail !== found?.detail;
  if (!isNew && trouble.steeringFault?.detail === steeringFault?.detail) return;

  Object.assign(trouble, { fault: found, steeringFault });
  if (isNew && found !== null) logFaults(s.log, `zone ${work.apex}`, [found]);
  reportSigned(s, work, null);
  if (isNew) for (const listener of s.faultListeners) listener(work.apex);
}

/** False if the fault stays, because a later version or later steering is still not signed. */
function clearFault(s: State, work: Work): boolean {
  if (work.signing?.refused || work.blocked?.by === "signing") return false;
  if (work.signing !== null) setFault(s, work, null);
  return true;
}

/** Loaded with the first job, since most servers sign nothing. */
let signer: typeof import("../compile/sign-job.ts") | null = null;

function sign(s: State, work: Work, wanted: Sign): boolean {
  const { apex } = work;
  const job: SignJob = { ...wanted, states: listSteerings(wanted) };
  if (signer?.isQuickSign(job)) {
    takeResult(s, work, wanted, signHere(apex, job));
    return true;
  }

  const isLarge = isLargeSigning(job);
  if (!s.queue.begin(work, "sign", isLarge)) return false;
  work.abort = isLarge ? new AbortController() : undefined;
  const mark = s.table.markOf(apex);
  const onProgress = (percent: number) => s.log.info({ zone: apex, percent }, "signing a zone");

  // The first job only loads the signer. It has no result, so the next review requests it again.
  const signed =
    signer === null
      ? import("../compile/sign-job.ts").then((loaded) => void (signer = loaded))
      : withHold(s, () => s.compilers.sign(job, work.isUrgent, onProgress, work.abort));
  void signed
    .catch((error) => describeFailure(apex, error))
    .then((result) => {
      // same-table. The review is still wanted, so a dropped result is made again.
      if (!s.queue.end(work) || !result) return;
      if (s.table.markOf(apex) === mark) takeResult(s, work, wanted, result);
    });
  return true;
}

function signHere(apex: string, job: SignJob): Result<BuiltZone> {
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

function takeResult(s: State, work: Work, job: Sign, { value, faults }: Result<BuiltZone>): void {
  const { apex } = work;
  wantReview(work);
  if (value === null) return void takeFailure(s, work, job, faults);

  clearFault(s, work);
  if (faults.length > 0) s.warnings.set(apex, faults);
  else s.warnings.delete(apex);
  s.signaturesMade += value.signing?.made ?? 0;
  // `published` recognises signed zones by their alarms.
  if (s.alarms.among([apex]).length === 0) s.alarms.set(apex, 0);

  if (job.of === "draft") return void deliver(work, value, faults);
  // Only the first signing is logged, since renewals would repeat the warnings.
  if (s.table.factsOf(apex) === null) logFaults(s.log, `zone ${apex}`, faults);
  if (job.of === "served") withdrawWaiting(s, work);
  reportSigned(s, work, value);
}

/**
 * A renewal of the served version replaces the waiting version, which becomes a draft again unless a later one
 * exists.
 */
function withdrawWaiting(s: State, work: Work): void {
  const basis = s.bases.withdraw(work.apex);
  const waiting = s.core.zones.get(work.apex)?.waiting;
  if (!waiting) return;

  getOrCreateTrouble(work).notBefore = s.now() + STUCK_MS;
  work.draft ??= {
    built: waiting.signing?.source ?? waiting,
    deliver(built, faults) {
      const { apex } = work;
      if (built === null)
        return s.feed({ kind: "zone-compiled", now: s.now(), apex, built, faults });
      s.bases.expect(apex, basis);
      reportSigned(s, work, built);
    },
  };
}

function takeFailure(s: State, work: Work, { of, states }: Sign, faults: readonly Fault[]): void {
  const trouble = getOrCreateTrouble(work);
  const found = mainFault(faults) ?? null;
  const isOfDraft = of === "draft" && states.length < 2;
  setFault(s, work, found, isOfDraft ? null : found);

  if (states.length > 1) {
    // The next attempt leaves the wanted steering out.
    trouble.refused = states.at(-1)!;
  } else if (!isOfDraft) {
    trouble.notBefore = s.now() + RETRY_MS;
  } else {
    // The wanted steering was not the cause, so the served version may be signed for it.
    trouble.refused = null;
    deliver(work, null, faults);
  }
}
