// SPDX-License-Identifier: Apache-2.0
/**
 * The stage between the compilers and the publication that signs zones. It signs each new version, and
 * signs the version in force again when its time has come, or keys or policies have changed. A feature
 * says how (src/features/dnssec); zones that are not signed pass at once.
 *
 * Invariants
 *   G1  One job at a time for a zone. Of the versions that come meanwhile, the last one is signed next.
 *   G2  A version that cannot be signed is dropped, and compiled again when the cause may be gone.
 *   G3  The version in force is renewed whatever becomes of later ones, and of later steering.
 *   G4  A zone is signed for the steering in force and for the wanted one, so it waits for neither.
 *   G5  A result counts only for the table that it was made from, whose segments it may leave out.
 */
import { type Fault, fault, mainFault } from "../base/faults.ts";
import { sameOctets } from "../base/octets.ts";
import { reasonOf } from "../base/reason.ts";
import type { Result } from "../base/result.ts";
import type { SignJob } from "../compile/sign-job.ts";
import type { ZoneInForce } from "../compile/zone-source.ts";
import { served } from "../control/state.ts";
import type { Jobs } from "../reconcile/serving.ts";
import { hasPolicy } from "../reconcile/signed-zones.ts";
import type { ControlCore, ZoneRecord } from "../reconcile/state.ts";
import type { DesiredState, Zone } from "../resource/types.ts";
import { flattenedVersions } from "../sign/flatten.ts";
import type { PrivateKeys, SigningSpec } from "../sign/types.ts";
import { policyVersion } from "../sign/variants.ts";
import { isDue, nextRenewal } from "../sign/windows.ts";
import { sendsFlattened } from "../steer/flatten.ts";
import type { BuiltZone } from "../table/build-zone.ts";
import { type ReadyZone, unpackZone } from "../table/packed-zone.ts";
import type { SignedFacts } from "../table/signed-facts.ts";
import { sourceOf } from "../table/table-image.ts";
import { type Alarms, createAlarms } from "./alarms.ts";
import type { SignedTable } from "./table-zones.ts";

export type SigningOrder =
  /** It is not signed, and never was. */
  | { readonly kind: "plain" }
  /** Its first keys are being made: its versions are held back. */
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

export interface FirstKeys {
  /** They are on their way, and the zone is unsigned or not served meanwhile. */
  readonly areAwaited: Jobs["awaitsKeys"];
  /** Why this machine cannot keep those of a zone of the configuration. */
  readonly whyUnsaved: () => Fault | null;
  /** Zones that were awaited in vain since `forgetMissed`, and still have no keys. */
  readonly missed: () => readonly string[];
  readonly forgetMissed: () => void;
}

export interface Signing {
  /** `orderOf` is called for each version of each zone. */
  use(orderOf: (zone: Zone) => SigningOrder, keys?: FirstKeys): void;
  readonly keys: FirstKeys;
  /** Their orders may differ now. Renewals and changed policies need no call. */
  changed(apexes: Iterable<string>): void;
  /** Of the version in force. */
  factsOf(apex: string): SignedFacts | null;
  /** The serial in force without the offset of signing, from which changes count. Null for no zone. */
  sourceSerial(apex: string): number | null;
  /** Why the zone is not signed as it is wanted. */
  faultOf(apex: string): Fault | null;
  isBusy(apex?: string): boolean;
  /** Another signed version is in force. */
  onServed(listener: (apex: string) => void): void;
  /** `faultOf` gives something else. */
  onFault(listener: (apex: string) => void): void;
  /** The zones that were signed in the table when this thread began. */
  readonly signedAtStart: ReadonlySet<string>;
  signaturesMade(): number;
}

/** A version of a zone, and how to report what has become of it. */
export interface Version {
  readonly built: ReadyZone | null;
  /** `built` is null if it cannot be served. `faults` are the errors or warnings of signing. */
  readonly deliver: (built: ReadyZone | null, faults: readonly Fault[]) => void;
}

/** What the loop calls. */
export interface SigningStage extends Signing {
  take(apex: string, version: Version): void;
  /** A version of it is here that is not the one in the table, so nothing may be built upon that. */
  holds(apex: string): boolean;
  isToReceive(zone: Zone): boolean;
  /** Policies may have changed. */
  configured(): void;
  /** These zones have come or gone, or are served with other steering. */
  published(apexes: Iterable<string>): void;
  tick(): void;
  close(): void;
}

export interface SigningOptions {
  readonly core: ControlCore;
  readonly table: SignedTable;
  readonly signInPool: (job: SignJob) => Promise<Result<BuiltZone>>;
  /** The zone in force was signed again, or could not be. */
  readonly report: (apex: string, built: BuiltZone | null, fault: Fault | null) => void;
  readonly compile: (apex: string) => void;
  /** Another server signs it (received-zones.ts). */
  readonly isReceived: (apex: string) => boolean;
  readonly onFault: (apex: string, fault: Fault) => void;
}

/** A zone with unfinished work, or with a failure. */
interface Work {
  pending: (Version & { readonly built: ReadyZone }) | null;
  /** A failed compilation that came after `pending` or the job, and is reported after them. */
  failure: Version | null;
  job: SignJob | null;
  fault: Fault | null;
  /** Why the served version cannot be signed for new steering. */
  steeringFault: Fault | null;
  /** G2 */
  isDropped: boolean;
  /** G3: it could not be signed for this, and is signed for the steering in force alone. */
  refused: DesiredState | null;
  /** The zone in force is not signed again before then. Milliseconds of `performance.now`. */
  notBefore: number;
  /** When an accident, such as the death of a thread, is tried again. */
  retryAt: number;
}

interface State extends SigningOptions {
  orderOf: (zone: Zone) => SigningOrder;
  keys: FirstKeys;
  readonly works: Map<string, Work>;
  /** Zones to look at in the next turn, and at the next tick or publication. */
  readonly queue: Set<string>;
  readonly later: Set<string>;
  /** Zones that wait for room in the pool. */
  readonly parked: Set<string>;
  readonly alarms: Alarms;
  readonly listeners: ((apex: string) => void)[];
  readonly faultListeners: ((apex: string) => void)[];
  signaturesMade: number;
  /** Zones with `pending` or `job`. */
  readonly busy: Set<string>;
  /** Jobs in the pool. */
  running: number;
  isTurnDue: boolean;
  isClosed: boolean;
}

type SignJobs = typeof import("../compile/sign-job.ts");

/** The API needs this thread too. Milliseconds. */
const TURN_MS = 20;
/** Each keeps the table from reusing its memory. */
const RUNNING_MAX = 4;
/** After a failure that nothing is known to end. Milliseconds. */
const RETRY_MS = 30_000;
/** Between two renewals of a zone whose table takes none of them. Milliseconds. */
const STUCK_MS = 1000;
const NEVER = Number.POSITIVE_INFINITY;

export function createSigning(options: SigningOptions): SigningStage {
  const { core, table } = options;
  const s: State = {
    ...options,
    orderOf: () => ({ kind: "plain" }),
    keys: { areAwaited: () => false, whyUnsaved: () => null, missed: () => [], forgetMissed() {} },
    works: new Map(),
    queue: new Set(),
    later: new Set(),
    parked: new Set(),
    alarms: createAlarms(),
    listeners: [],
    faultListeners: [],
    signaturesMade: 0,
    busy: new Set(),
    running: 0,
    isTurnDue: false,
    isClosed: false,
  };
  for (const [apex, { versions }] of table.allSigned()) {
    if (Object.keys(versions).length > 0) core.signedVersions.set(apex, versions);
    s.later.add(apex);
  }
  return {
    signedAtStart: new Set(s.later),
    signaturesMade: () => s.signaturesMade,
    onFault: (listener) => void s.faultListeners.push(listener),
    use: (orderOf, keys = s.keys) => void Object.assign(s, { orderOf, keys }),
    keys: {
      areAwaited: (apex) => s.keys.areAwaited(apex),
      whyUnsaved: () => s.keys.whyUnsaved(),
      missed: () => s.keys.missed(),
      forgetMissed: () => s.keys.forgetMissed(),
    },
    changed: (apexes) => retry(s, apexes),
    factsOf: table.factsOf,
    sourceSerial: (apex) => sourceSerial(s, apex),
    faultOf: (apex) => s.works.get(apex)?.fault ?? core.signingFaults.get(apex) ?? null,
    isBusy: (apex) =>
      [s.busy, s.queue, s.parked].some((set) =>
        apex === undefined ? set.size > 0 : set.has(apex),
      ),
    onServed: (listener) => void s.listeners.push(listener),
    take: (apex, version) => take(s, apex, version),
    holds: (apex) => holds(s.works.get(apex)),
    isToReceive: (zone) => s.orderOf(zone).kind === "receive",
    configured() {
      retry(
        s,
        failedZones(s, (_, apex) => !!core.zones.get(apex)?.zone.steered.length),
      );
      lookAt(s, [...core.signedVersions.keys(), ...s.alarms.among(core.zones.waiting.keys())]);
    },
    published(published) {
      const apexes = [...published];
      const signed = s.alarms.among(apexes);
      for (const apex of [...signed, ...apexes.filter(s.isReceived)])
        for (const listener of s.listeners) listener(apex);
      lookAt(s, signed);
      lookAgain(s);
    },
    tick() {
      lookAt(s, s.alarms.ringing());
      retry(
        s,
        failedZones(s, ({ retryAt }) => retryAt <= performance.now()),
      );
      if (core.zones.size > 0) lookAgain(s);
    },
    close() {
      s.isClosed = true;
    },
  };
}

function sourceSerial({ core, table }: State, apex: string): number | null {
  const serial = core.zones.get(apex)?.serial;
  return serial === undefined ? null : (serial - (table.factsOf(apex)?.serialOffset ?? 0)) >>> 0;
}

const holds = (work: Work | undefined): boolean =>
  work !== undefined && (work.pending !== null || (work.job?.source ?? null) !== null);

function workOf(s: State, apex: string): Work {
  const work = s.works.get(apex) ?? {
    pending: null,
    failure: null,
    job: null,
    fault: null,
    steeringFault: null,
    isDropped: false,
    refused: null,
    notBefore: 0,
    retryAt: NEVER,
  };
  s.works.set(apex, work);
  return work;
}

function take(s: State, apex: string, { built, deliver }: Version): void {
  if (holds(s.works.get(apex)) && built === null) {
    workOf(s, apex).failure = { built, deliver };
    return;
  }
  const zone = s.core.zones.get(apex)?.zone;
  const isPlain = !s.works.has(apex) && (zone === undefined || s.orderOf(zone).kind === "plain");
  if (built === null || isPlain) {
    deliver(built, []);
    return;
  }
  Object.assign(workOf(s, apex), { pending: { built, deliver }, failure: null, isDropped: false });
  s.busy.add(apex);
  lookAt(s, [apex]);
}

function failedZones({ works }: State, isWanted: (work: Work, apex: string) => boolean): string[] {
  const failed = works.entries().filter(([apex, work]) => work.fault && isWanted(work, apex));
  return failed.map(([apex]) => apex).toArray();
}

/** What has failed may succeed now. */
function retry(s: State, apexes: Iterable<string>): void {
  for (const apex of apexes) {
    const work = s.works.get(apex);
    if (work !== undefined) Object.assign(work, { refused: null, notBefore: 0, retryAt: NEVER });
    if (work?.isDropped) compileAgain(s, apex, work);
    lookAt(s, [apex]);
  }
}

/** G2. Not at once: the core may be in the middle of an event. */
function compileAgain(s: State, apex: string, work: Work): void {
  const zone = s.core.zones.get(apex)?.zone;
  if (zone === undefined || s.orderOf(zone).kind === "blocked") return;
  work.isDropped = false;
  queueMicrotask(() => s.compile(apex));
}

function lookAgain(s: State): void {
  const apexes = [...s.later];
  s.later.clear();
  lookAt(s, apexes);
}

function lookAt(s: State, apexes: Iterable<string>): void {
  for (const apex of apexes) s.queue.add(apex);
  if (s.isTurnDue || nextZone(s) === undefined) return;
  s.isTurnDue = true;
  setImmediate(() => void turn(s));
}

function nextZone({ parked, running, queue }: State): string | undefined {
  const [apex] = parked.size > 0 && running < RUNNING_MAX ? parked : queue;
  return apex;
}

let jobs: SignJobs | null = null;

async function turn(s: State): Promise<void> {
  jobs ??= await import("../compile/sign-job.ts");
  const until = performance.now() + TURN_MS;
  for (let apex = nextZone(s); apex !== undefined; apex = nextZone(s)) {
    if (s.isClosed || performance.now() > until) break;
    s.queue.delete(apex);
    s.parked.delete(apex);
    look(s, apex);
    tidy(s, apex);
  }
  s.isTurnDue = false;
  if (!s.isClosed) lookAt(s, []);
}

function look(s: State, apex: string): void {
  const work = workOf(s, apex);
  const record = s.core.zones.get(apex);
  if (work.job !== null) return;
  const order = record === undefined || record.expired ? null : s.orderOf(record.zone);
  // The loop decides at each compilation whether a zone is received.
  if (order !== null && (order.kind === "receive") !== s.isReceived(apex)) s.compile(apex);
  if (order?.kind === "receive") {
    s.alarms.clear(apex);
    const faults = { fault: null, steeringFault: null };
    Object.assign(work, { pending: null, failure: null, ...faults, isDropped: false });
  } else if (order === null || order.kind === "plain") {
    s.alarms.clear(apex);
    setFault(s, apex, null);
    Object.assign(work, { isDropped: false, refused: null });
    deliver(work, work.pending?.built ?? null, []);
  } else if (order.kind === "blocked") {
    setFault(s, apex, order.fault);
    work.isDropped ||= work.pending !== null;
    deliver(work, null, [order.fault]);
  } else if (order.kind === "sign") lookAtSigned(s, record!, work, order);
}

function deliver(work: Work, built: ReadyZone | null, faults: readonly Fault[]): void {
  const { pending } = work;
  work.pending = null;
  pending?.deliver(built, faults);
}

function tidy(s: State, apex: string): void {
  const work = workOf(s, apex);
  if (work.pending !== null || work.job !== null) return;
  const { failure } = work;
  work.failure = null;
  s.busy.delete(apex);
  const isIdle = work.fault === null && !work.isDropped && work.notBefore < performance.now();
  if (isIdle) s.works.delete(apex);
  failure?.deliver(null, []);
}

function setFault(s: State, apex: string, now: Fault | null, steeringFault = now): void {
  const work = workOf(s, apex);
  if (now?.key === "DNSSEC_FAILED") work.retryAt = performance.now() + RETRY_MS;
  const isNew = work.fault?.detail !== now?.detail;
  if (!isNew && work.steeringFault?.detail === steeringFault?.detail) return;
  Object.assign(work, { fault: now, steeringFault });
  if (isNew && now !== null) s.onFault(apex, now);
  s.report(apex, null, steeringFault);
  if (isNew) for (const listener of s.faultListeners) listener(apex);
}

function lookAtSigned(s: State, record: ZoneRecord, work: Work, order: SignOrder): void {
  const { apex } = record.zone;
  const inForce = s.table.zoneOf(apex);
  const waiting = record.waiting && unpackZone(record.waiting);
  // The next turn publishes it, and the result of a job would be of the table before (G5).
  if (waiting !== null && s.core.isPublishScheduled) return void s.later.add(apex);
  const hasData = inForce !== null && inForce.header.negativeSoa.length > 0;
  const facts = hasData ? inForce.header.signing?.facts : undefined;
  const { spec, nowSecs } = order;
  const { apex: name, ownerCount = 0 } = waiting ?? inForce?.header ?? {};
  const isOld =
    facts !== undefined && isDue(facts, spec, name!, inForce!.header.ownerCount, nowSecs);
  if (name !== undefined)
    s.alarms.set(apex, nextRenewal(spec, name, ownerCount, nowSecs) - nowSecs);
  const mayAgain = performance.now() >= work.notBefore;
  const sign = (built: ReadyZone | null, version: Version | null): void =>
    start(s, apex, { order, inForce, source: built && unpackZone(built), version });
  const source = waiting && (waiting.signing?.source ?? waiting);
  if (source !== null && isOld && mayAgain && !isSourceOf(inForce!, source)) {
    // G3: what waits may wait for long.
    work.pending ??= {
      built: source,
      deliver: (one) => s.report(apex, one && unpackZone(one), work.steeringFault),
    };
    work.notBefore = performance.now() + STUCK_MS;
    s.busy.add(apex);
    return void sign(null, null);
  }
  if (work.pending !== null) return void sign(work.pending.built, work.pending);
  if (waiting === null && !hasData) return;
  const latest = waiting === null ? facts : waiting.signing?.facts;
  const policies = waiting?.policies ?? inForce!.policies;
  const isLate = latest !== undefined && isDue(latest, spec, name!, ownerCount, nowSecs);
  const isCovered =
    latest !== undefined && hasVersions(latest, record.zone, policies, statesOf(s, work, policies));
  if (isCovered && !isLate) {
    if (isOld) offerAgain(s, apex, work);
    else if (work.refused === null && !work.isDropped) setFault(s, apex, null);
  } else if (!mayAgain || (record.compiling && !isLate)) s.later.add(apex);
  else sign(source, null);
}

function isSourceOf({ header, policies }: ZoneInForce, source: BuiltZone): boolean {
  const isSame = sameOctets(sourceOf(header).shardDigests, source.shards.digests);
  return isSame && `${policies}` === `${source.policies}`;
}

/** A renewal waits. The table may have room later, and nothing else repeats a refused publication. */
function offerAgain(s: State, apex: string, work: Work): void {
  s.later.add(apex);
  if (performance.now() < work.notBefore) return;
  work.notBefore = performance.now() + STUCK_MS;
  s.report(apex, null, work.steeringFault);
}

/** G4. The steering in force is left out if the zone cannot be served with it, and so is a refused one. */
function statesOf({ core }: State, work: Work, policies: readonly string[]): DesiredState[] {
  const wanted = work.refused === core.desired ? [] : [core.desired];
  const states = [...new Set([served(core).desired, ...wanted])];
  const fitting = states.filter((state) => policies.every((id) => hasPolicy(state, id)));
  return fitting.length > 0 ? fitting : [core.desired];
}

/** Whether it is signed for these versions of its policies, and for no others. */
function hasVersions(
  { versions, windows, flattened }: SignedFacts,
  zone: Zone,
  policies: readonly string[],
  states: readonly DesiredState[],
): boolean {
  if (windows.length === 0) return true;
  if (`${flattened}` !== `${flattenedVersions(sendsFlattened(zone, policies), states, policies)}`)
    return false;
  return policies.every((id) => {
    const wanted = new Set(states.map((state) => policyVersion(state, id)));
    const signed = versions[id] ?? [];
    return signed.length === wanted.size && signed.every((one) => wanted.has(one));
  });
}

interface Start {
  readonly order: SignOrder;
  readonly inForce: ZoneInForce | null;
  readonly source: BuiltZone | null;
  /** Null if `source` was delivered before. */
  readonly version: Version | null;
}

function start(s: State, apex: string, { order, inForce, source, version }: Start): void {
  const work = workOf(s, apex);
  const { spec, privateKeys, nowSecs, variantsMax } = order;
  const states = statesOf(s, work, (source ?? inForce!).policies);
  const steering = states.map(({ pools, policies }) => ({ pools, policies }));
  const job = {
    inForce,
    source,
    spec,
    privateKeys,
    nowSecs,
    variantsMax,
    states: steering,
    isFlattened: sendsFlattened(s.core.zones.get(apex)!.zone, (source ?? inForce!).policies),
  };
  const isQuick = jobs!.isQuickSign(job);
  if (!isQuick && s.running >= RUNNING_MAX) return void s.parked.add(apex);
  if (version !== null) work.pending = null;
  work.job = job;
  s.busy.add(apex);
  const mark = s.table.markOf(apex);
  const finish = (result: Result<BuiltZone>): void => {
    work.job = null;
    if (s.isClosed) return;
    const isSameTable = s.table.markOf(apex) === mark;
    if (isSameTable && result.value !== null) succeed(s, apex, result, version);
    else if (!isSameTable || narrow(s, apex, states, result.faults)) putBack(work, source, version);
    else fail(s, apex, result.faults, version);
    lookAt(s, [apex]);
  };
  if (isQuick) return void finish(attempt(apex, () => jobs!.runSignJob(job)));
  s.running += 1;
  void s
    .signInPool(job)
    .catch((error) => failed(apex, error))
    .then((result) => {
      s.running -= 1;
      finish(result);
      tidy(s, apex);
    });
}

function putBack(work: Work, source: BuiltZone | null, version: Version | null): void {
  if (version !== null) work.pending ??= { ...version, built: source! };
}

function attempt(apex: string, run: () => Result<BuiltZone>): Result<BuiltZone> {
  try {
    return run();
  } catch (error) {
    return failed(apex, error);
  }
}

function failed(apex: string, error: unknown): Result<BuiltZone> {
  const place = { file: "", line: 0, column: 0 };
  const detail = `${apex} could not be signed: ${reasonOf(error)}`;
  return { value: null, faults: [fault("DNSSEC_FAILED", place, detail)] };
}

function succeed(s: State, apex: string, result: Result<BuiltZone>, version: Version | null): void {
  const built = result.value!;
  const work = workOf(s, apex);
  if (work.refused === null && !work.isDropped) setFault(s, apex, null);
  s.signaturesMade += built.signing?.made ?? 0;
  // So that `published` knows it as a signed zone.
  if (s.alarms.among([apex]).length === 0) s.alarms.set(apex, 0);
  if (version !== null) return void version.deliver(built, result.faults);
  // Renewals would repeat the warnings.
  if (s.table.factsOf(apex) === null) for (const one of result.faults) s.onFault(apex, one);
  s.report(apex, built, work.steeringFault);
}

/** G3: true if it is to be tried again without the wanted steering. */
function narrow(
  s: State,
  apex: string,
  states: readonly DesiredState[],
  faults: readonly Fault[],
): boolean {
  if (states.length < 2) return false;
  workOf(s, apex).refused = states[1]!;
  setFault(s, apex, mainFault(faults) ?? null);
  return true;
}

function fail(s: State, apex: string, faults: readonly Fault[], version: Version | null): void {
  const work = workOf(s, apex);
  const found = mainFault(faults) ?? null;
  setFault(s, apex, found, version === null ? found : null);
  if (version === null) work.notBefore = performance.now() + RETRY_MS;
  else {
    // The wanted steering was not the cause, so the zone in force may be signed for it.
    work.refused = null;
    work.isDropped = work.pending === null;
    version.deliver(null, faults);
  }
}
