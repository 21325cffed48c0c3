// SPDX-License-Identifier: Apache-2.0
/**
 * The queue of zones. It holds the outstanding work of each zone
 * (src/reconciler/core/zone-work.ts), and decides which zone gets its next step. The `Runner` of
 * runner.ts carries out the step. Zones wait in four lines, called "lanes" (see `State`). A "turn"
 * serves each lane for a limited time, and then leaves the thread to other work.
 *
 * Example: a reload changes 100,000 zones, which go into the backlog and are built pack by pack. A record that the API
 * changes meanwhile puts its zone into the urgent lane, which each turn serves first.
 *
 * Invariants
 *   never-inside-an-event   Jobs begin in a turn of their own, since work may be added in the middle of an event.
 *   few-before-many         A change of a few zones does not wait behind a change of thousands.
 *   bounded-backlog         Of very many zones only some thousands are under way. Of the others only the name is kept.
 */
import type { Fault } from "../../base/common/faults.ts";
import { collectWhenCalm } from "../../base/system/garbage.ts";
import { trimSoon } from "../../runtime/dataplane/spare-memory.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { Row } from "../../state/store/transaction.ts";
import {
  PACK_ZONES_MAX,
  PACK_ZONES_MIN,
  URGENT_ZONES_MAX,
  type ZoneToCompile,
} from "../compile/batches.ts";
import { THREADS } from "../compile/pool.ts";
import { requestDueRetries } from "../core/next-job.ts";
import {
  cancelZoneWork,
  isReplaced,
  isSettled,
  isWorking,
  type Running,
  requestSigningReview,
  type WantedRows,
  type ZoneWork,
} from "../core/zone-work.ts";

/** Adds the fields that jobs need, but that src/reconciler/core/next-job.ts does not. */
export interface Work extends ZoneWork {
  rows: ChangedRows | null;
  checks: readonly ZoneToCompile[];
  draft: Draft | null;
  /** The zone is part of a small change, so it uses the urgent lane. */
  isUrgent: boolean;
  /** Aborts the signing of a large zone in the pool. */
  abort?: AbortController | undefined;
  /** The number of builds in a row that were interrupted by a later change. */
  restarts: number;
  /** The number of results in a row that were made with outdated settings. */
  superseded: number;
}

export interface ChangedRows extends WantedRows {
  /** The changed rows by key. Each is kept until a version that includes it is served. */
  readonly changed: Map<string, Row>;
  /** The reason why the last version with these rows could not be made. */
  failure: string | null;
}

export interface Draft {
  readonly built: ReadyZone;
  /** It has rows of the store on top of its file. */
  readonly hasRows?: boolean;
  /** Passes the result to the core. `built` is null if it cannot be signed. `faults` are the findings of signing. */
  readonly deliver: (built: ReadyZone | null, faults: readonly Fault[]) => void;
}

export interface Runner {
  /** Runs or begins the next job. False if the zone has to wait. */
  step(work: Work): boolean;
  /** Ends a group of steps. `backlog` is the size of the backlog if they came from it, and otherwise 0. */
  flush(isUrgent: boolean, backlog: number): void;
}

export interface Queue {
  /** By apex: the outstanding work. A zone without any has no entry. */
  readonly works: ReadonlyMap<string, Work>;
  /** Lets `update` add to the work of each zone, and queues the zones. */
  want(apexes: readonly string[], update: (work: Work) => void): void;
  /** The files or settings of these zones have changed. */
  outdate(apexes: readonly string[]): void;
  /** Queues those of the zones that have work, because the thing that they wait for may have happened. */
  wake(apexes: readonly string[]): void;
  /**
   * Gives these zones a turn of their own at once, however long it takes. Their jobs must be quick,
   * and no event may be running (never-inside-an-event).
   */
  runNow(apexes: readonly string[]): void;
  /** Drops the outstanding builds and drafts of these zones, and the results of their running jobs. */
  cancel(apexes: readonly string[]): void;
  /**
   * Registers a job that takes time. False if too many of its kind run. The zone then gets another step when
   * there is room.
   */
  begin(work: Work, kind: Running["kind"], isLarge?: boolean): boolean;
  /** Registers the end of the job. False if its result must be dropped. */
  end(work: Work): boolean;
  /** Whether a job runs or is due for the zone, or without an apex for any zone. */
  isWorking(apex?: string): boolean;
  /** Whether another version of the zone is on its way. */
  isReplaced(apex: string): boolean;
  /** Called when a scheduled publication is over, or has not taken place. */
  afterPublication(): void;
  /** Queues the zones whose retry is due, and ends the urgency of idle ones. */
  tick(now: number): void;
  /** Sets the runner. Null stops the queue. */
  use(runner: Runner | null): void;
}

/** How long one lane may run in a turn, since the API needs this thread too. Milliseconds. */
const TURN_MS = 20;
/** One pack for each thread keeps the pool busy. */
const BUILDS_MAX = THREADS * PACK_ZONES_MAX;
/** Each running signing keeps the table from reusing memory. */
const SIGNINGS_MAX = 4;

/** After a change of at least so many zones, the garbage is collected and its memory is returned. */
const COLLECT_ZONES_MIN = 10_000;

/** A first-in, first-out queue of apexes without duplicates. */
class Lane extends Set<string> {
  /** Kept between calls, because a new iterator would walk over all deleted entries again. */
  #front: Iterator<string> | null = null;

  shift(): string {
    this.#front ??= this.values();
    const apex: string = this.#front.next().value;
    this.delete(apex);
    if (this.size === 0) this.#front = null;
    return apex;
  }
}

interface State {
  readonly works: Map<string, Work>;
  /** The zones of small changes. Each turn serves them first. */
  readonly urgent: Lane;
  /** All other zones that are due for a step. */
  readonly ordinary: Lane;
  /** Outdated zones that wait for room. They need no `Work` until then. */
  readonly backlog: Lane;
  /** Zones that wait for room to be signed. */
  readonly toSign: Lane;
  /** Zones whose signatures are reviewed again after the next publication. */
  readonly deferred: Set<string>;
  /** The number of running jobs of each kind. */
  readonly running: Record<Running["kind"], number>;
  runner: Runner | null;
  /** The zone whose step runs. */
  current: Work | null;
  /** A turn is scheduled or running. */
  isScheduled: boolean;
  /** A large change has left garbage, which is collected when the queue is idle. */
  hasGarbage: boolean;
}

export function createQueue(): Queue {
  const state: State = {
    works: new Map(),
    urgent: new Lane(),
    ordinary: new Lane(),
    backlog: new Lane(),
    toSign: new Lane(),
    deferred: new Set(),
    running: { build: 0, check: 0, "edit-rows": 0, sign: 0 },
    runner: null,
    current: null,
    isScheduled: false,
    hasGarbage: false,
  };
  const { works } = state;

  return {
    works,
    want: (apexes, update) => addWork(state, apexes, update),
    outdate: (apexes) => outdateZones(state, apexes),
    wake: (apexes) => updateExistingWork(state, apexes, () => {}),
    runNow(apexes) {
      const { runner, backlog } = state;
      if (runner === null) return;
      for (const apex of apexes)
        if (works.has(apex) || backlog.has(apex))
          advance(state, runner, getOrCreateWork(state, apex));
      runner.flush(false, 0);
    },
    cancel(apexes) {
      for (const apex of apexes) state.backlog.delete(apex);
      updateExistingWork(state, apexes, cancelZoneWork);
    },
    begin: (work, kind, isLarge = false) => beginJob(state, work, kind, isLarge),
    end(work) {
      const { kind, isCancelled } = work.running!;
      state.running[kind] -= 1;
      work.running = null;
      enqueue(state, work);
      return !isCancelled && state.runner !== null;
    },
    isWorking: (apex) =>
      apex === undefined
        ? state.backlog.size > 0 || works.values().some(isWorking)
        : state.backlog.has(apex) || isWorking(works.get(apex)),
    isReplaced: (apex) => state.backlog.has(apex) || isReplaced(works.get(apex)),
    afterPublication() {
      if (state.deferred.size > 0)
        updateExistingWork(state, state.deferred, (work) => {
          work.needsReview = true;
        });
      state.deferred.clear();
    },
    tick(now) {
      for (const work of works.values()) {
        if (!isWorking(work)) work.isUrgent = false;
        if (requestDueRetries(work, now)) enqueue(state, work);
      }
      scheduleTurn(state);
    },
    use(runner) {
      state.runner = runner;
    },
  };
}

/** Hands over a new version. The next steps sign it if needed, and call its `deliver`. */
export function putDraft(work: Work, draft: Draft): void {
  work.draft = draft;
  if (work.blocked?.by === "signing") work.blocked = null;
  requestSigningReview(work);
}

function outdateZones(state: State, apexes: readonly string[]): void {
  const markOutdated = (work: Work): void => {
    work.isOutdated = true;
  };
  if (apexes.length >= COLLECT_ZONES_MIN) state.hasGarbage = true;
  if (apexes.length < PACK_ZONES_MIN) return void addWork(state, apexes, markOutdated);

  // Of very many zones, those without work only go into the backlog (bounded-backlog).
  for (const apex of apexes) if (!state.works.has(apex)) state.backlog.add(apex);
  updateExistingWork(state, apexes, markOutdated);
}

function updateExistingWork(state: State, apexes: Iterable<string>, update: (work: Work) => void) {
  const { works } = state;
  addWork(state, works.size === 0 ? [] : [...apexes].filter((apex) => works.has(apex)), update);
}

/** Also takes the zone out of the backlog. New work of a zone that was there begins as outdated. */
function getOrCreateWork({ works, backlog }: State, apex: string): Work {
  const existing = works.get(apex);
  if (existing !== undefined) {
    // Only outdated zones are in the backlog, and a lookup in a long backlog is slow.
    if (existing.isOutdated) backlog.delete(apex);
    return existing;
  }

  const work: Work = {
    apex,
    running: null,
    isOutdated: backlog.delete(apex),
    isEditRefused: false,
    rows: null,
    checks: [],
    draft: null,
    needsReview: false,
    deferredTo: null,
    signing: null,
    blocked: null,
    isUrgent: false,
    restarts: 0,
    superseded: 0,
  };
  works.set(apex, work);
  return work;
}

function addWork(state: State, apexes: readonly string[], update: (work: Work) => void): void {
  // A small change is urgent, unless the urgent lane is crowded (few-before-many).
  const isUrgent = apexes.length <= URGENT_ZONES_MAX && state.urgent.size < 2 * URGENT_ZONES_MAX;
  for (const apex of apexes) {
    const work = getOrCreateWork(state, apex);
    // Work that a zone's own step adds keeps the urgency of that step.
    if (isUrgent && work !== state.current) work.isUrgent = true;
    update(work);
    enqueue(state, work);
  }
  scheduleTurn(state);
}

function enqueue(state: State, { apex, isUrgent }: Work): void {
  (isUrgent ? state.urgent : state.ordinary).add(apex);
  scheduleTurn(state);
}

function scheduleTurn(state: State): void {
  if (!state.isScheduled) queueMicrotask(() => runTurn(state));
  state.isScheduled = true;
}

function beginJob(state: State, work: Work, kind: Running["kind"], isLarge: boolean): boolean {
  // The backlog stops feeding at BUILDS_MAX, plus at most one pack. This limit is higher, so other
  // changes can overtake the backlog.
  const isPoolFull = state.running.build >= BUILDS_MAX + 2 * PACK_ZONES_MAX;
  if (kind === "build" && !work.isUrgent && isPoolFull) {
    state.backlog.add(work.apex);
    return false;
  }

  // Small urgent signings have twice the limit, so they need not wait for the others.
  const signingsMax = work.isUrgent && !isLarge ? 2 * SIGNINGS_MAX : SIGNINGS_MAX;
  if (kind === "sign" && state.running.sign >= signingsMax) {
    state.toSign.add(work.apex);
    return false;
  }

  state.running[kind] += 1;
  work.running = { kind, isCancelled: false };
  return true;
}

const mayResumeSignings = (state: State): boolean =>
  state.toSign.size > 0 && state.running.sign < SIGNINGS_MAX;
/** The backlog feeds more zones only while the pool and the ordinary lane have room. */
const mayServeBacklog = (state: State): boolean =>
  state.backlog.size > 0 &&
  state.running.build <= BUILDS_MAX &&
  state.ordinary.size <= 2 * BUILDS_MAX;

/** Serves each lane for a limited time. Another turn follows if any can go on. */
function runTurn(state: State): void {
  const { runner, urgent, ordinary, backlog, toSign } = state;
  if (runner === null) return;

  try {
    drainLane(state, runner, urgent);
    // The flush at the end of `drainLane` builds small zones at once, which queues them again.
    // Their next step is urgent too.
    if (urgent.size > 0) drainLane(state, runner, urgent);
    if (mayResumeSignings(state)) drainLane(state, runner, toSign, () => mayResumeSignings(state));
    if (mayServeBacklog(state))
      drainLane(state, runner, backlog, (count) => count < PACK_ZONES_MAX);
    if (ordinary.size > 0) drainLane(state, runner, ordinary);
  } finally {
    state.isScheduled =
      urgent.size > 0 || ordinary.size > 0 || mayResumeSignings(state) || mayServeBacklog(state);
    if (state.isScheduled) setImmediate(runTurn, state);
  }

  const isIdle = !state.isScheduled && state.running.build === 0;
  if (state.hasGarbage && isIdle) {
    state.hasGarbage = false;
    collectWhenCalm(trimSoon);
  }
}

/**
 * Advances the zones of a lane until it is empty, its time is over, or `mayGoOn` is false.
 * `mayGoOn` gets the number of zones that were taken so far.
 */
function drainLane(
  state: State,
  runner: Runner,
  lane: Lane,
  mayGoOn = (_count: number): boolean => true,
): void {
  const deadline = performance.now() + TURN_MS;
  const isBacklog = lane === state.backlog;
  const backlogSize = isBacklog ? lane.size : 0;

  for (let count = 0; lane.size > 0 && mayGoOn(count) && performance.now() < deadline; count += 1) {
    const apex = lane.shift();
    // Outside the backlog, a zone without `Work` has finished since it was queued.
    if (!isBacklog && !state.works.has(apex)) continue;

    const work = getOrCreateWork(state, apex);
    if (isBacklog) work.isOutdated = true;
    advance(state, runner, work);
  }
  runner.flush(lane === state.urgent, backlogSize);
}

/** Runs steps of the zone until it has to wait, and forgets its work if none is left. */
function advance(state: State, runner: Runner, work: Work): void {
  state.current = work;
  while (runner.step(work));
  state.current = null;

  if (work.deferredTo === "publication") state.deferred.add(work.apex);
  if (isSettled(work)) state.works.delete(work.apex);
}
