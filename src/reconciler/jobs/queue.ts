// SPDX-License-Identifier: Apache-2.0
/**
 * The queue of zones. It holds the outstanding work of each zone (src/reconciler/core/zone-work.ts), and decides which zone
 * gets its next step. The `Runner` of loop.ts carries out the step.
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
import type { Wanted } from "../compile/batches.ts";
import { BULK_ZONES_MIN, PACK_ZONES_MAX } from "../compile/bulk.ts";
import { THREADS } from "../compile/pool.ts";
import { isDue } from "../core/next-job.ts";
import {
  cancel,
  isReplaced,
  isSettled,
  isWorking,
  type Running,
  type WantedRows,
  wantReview,
  type ZoneWork,
} from "../core/zone-work.ts";

/** Adds the fields that jobs need, but that src/reconciler/core/next-job.ts does not. */
export interface Work extends ZoneWork {
  rows: ChangedRows | null;
  checks: readonly Wanted[];
  draft: Draft | null;
  isUrgent: boolean;
  /** Aborts the signing of a large zone in the pool. */
  abort?: AbortController | undefined;
  /** Builds in a row that were ended for a later change. */
  restarts: number;
  /** Results in a row whose settings were outdated. */
  superseded: number;
}

export interface ChangedRows extends WantedRows {
  /** By key. Each is kept until a version with it is served. */
  readonly changed: Map<string, Row>;
  /** Why the last version with them could not be made. */
  failure: string | null;
}

export interface Draft {
  readonly built: ReadyZone;
  /** Passes the result to the core. `built` is null if it cannot be signed. `faults` are the findings of signing. */
  readonly deliver: (built: ReadyZone | null, faults: readonly Fault[]) => void;
}

export interface Runner {
  /** Runs or begins the next job. False if the zone has to wait. */
  step(work: Work): boolean;
  /** Ends a group of steps. `backlog`: if they came from the backlog, its size. */
  flush(isUrgent: boolean, backlog: number): void;
}

export interface Queue {
  readonly works: ReadonlyMap<string, Work>;
  /** Lets `update` add to the work of each zone, and queues the zones. */
  want(apexes: readonly string[], update: (work: Work) => void): void;
  /** The files or settings of these zones have changed. */
  outdate(apexes: readonly string[]): void;
  /** Queues those of the zones that have work, because what it waits for may have happened. */
  wake(apexes: readonly string[]): void;
  cancel(apexes: readonly string[]): void;
  /**
   * Registers a job that takes time. False if too many of its kind run. The zone then gets another step when
   * there is room.
   */
  begin(work: Work, kind: Running["kind"], isLarge?: boolean): boolean;
  /** Registers the end of the job. False if its result must be dropped. */
  end(work: Work): boolean;
  /** Without an apex: for any zone. */
  isWorking(apex?: string): boolean;
  isReplaced(apex: string): boolean;
  /** A publication that was scheduled is over, or has not taken place. */
  afterPublication(): void;
  tick(now: number): void;
  /** Sets the runner. Null stops the queue. */
  use(runner: Runner | null): void;
}

/** How long one lane may run in a turn, since the API needs this thread too. Milliseconds. */
const TURN_MS = 20;
/** A change of more zones is not urgent. Each may take ten milliseconds to sign. */
const URGENT_ZONES_MAX = 16;
/** One pack for each thread keeps the pool busy. */
const BUILDS_MAX = THREADS * PACK_ZONES_MAX;
/** Each running signing keeps the table from reusing memory. */
const SIGNINGS_MAX = 4;

/** After a change of at least so many zones, the garbage is collected and its memory is returned. */
const COLLECT_ZONES_MIN = 10_000;

/** Names in the order of their arrival, each once. */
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
  readonly urgent: Lane;
  readonly ordinary: Lane;
  /** Outdated zones that wait for room. They need no `Work` until then. */
  readonly backlog: Lane;
  /** Zones that wait for room to be signed. */
  readonly unsigned: Lane;
  /** Zones whose signatures are reviewed again after the next publication. */
  readonly deferred: Set<string>;
  readonly running: Record<Running["kind"], number>;
  runner: Runner | null;
  /** The zone whose step runs. */
  current: Work | null;
  isScheduled: boolean;
  hasGarbage: boolean;
}

export function createQueue(): Queue {
  const s: State = {
    works: new Map(),
    urgent: new Lane(),
    ordinary: new Lane(),
    backlog: new Lane(),
    unsigned: new Lane(),
    deferred: new Set(),
    running: { build: 0, check: 0, "edit-rows": 0, sign: 0 },
    runner: null,
    current: null,
    isScheduled: false,
    hasGarbage: false,
  };
  const { works } = s;
  const withWork = (apexes: Iterable<string>) => [...apexes].filter((apex) => works.has(apex));

  return {
    works,
    want: (apexes, update) => want(s, apexes, update),
    outdate(apexes) {
      const isMany = apexes.length >= BULK_ZONES_MIN;
      if (isMany) for (const apex of apexes) if (!works.has(apex)) s.backlog.add(apex);
      s.hasGarbage ||= apexes.length >= COLLECT_ZONES_MIN;
      want(s, isMany ? withWork(apexes) : apexes, (work) => void (work.isOutdated = true));
    },
    wake: (apexes) => want(s, withWork(apexes), () => {}),
    cancel(apexes) {
      for (const apex of apexes) s.backlog.delete(apex);
      want(s, withWork(apexes), cancel);
    },
    begin: (work, kind, isLarge = false) => begin(s, work, kind, isLarge),
    end(work) {
      const { kind, isCancelled } = work.running!;
      s.running[kind] -= 1;
      work.running = null;
      enqueue(s, work);
      return !isCancelled && s.runner !== null;
    },
    isWorking: (apex) =>
      apex === undefined
        ? s.backlog.size > 0 || works.values().some(isWorking)
        : s.backlog.has(apex) || isWorking(works.get(apex)),
    isReplaced: (apex) => s.backlog.has(apex) || isReplaced(works.get(apex)),
    afterPublication() {
      if (s.deferred.size > 0)
        want(s, withWork(s.deferred), (work) => void (work.needsReview = true));
      s.deferred.clear();
    },
    tick(now) {
      for (const work of works.values()) {
        if (!isWorking(work)) work.isUrgent = false;
        if (isDue(work, now)) enqueue(s, work);
      }
      schedule(s);
    },
    use: (runner) => void (s.runner = runner),
  };
}

/** Hands over a new version. The next steps sign it if needed, and call its `deliver`. */
export function putDraft(work: Work, draft: Draft): void {
  work.draft = draft;
  if (work.blocked?.by === "signing") work.blocked = null;
  wantReview(work);
}

function getOrCreateWork({ works, backlog }: State, apex: string): Work {
  const known = works.get(apex);
  if (known !== undefined) {
    // Only outdated zones are in the backlog, and a lookup in a long backlog is slow.
    if (known.isOutdated) backlog.delete(apex);
    return known;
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

function want(s: State, apexes: readonly string[], update: (work: Work) => void): void {
  const isUrgent = apexes.length <= URGENT_ZONES_MAX && s.urgent.size < 2 * URGENT_ZONES_MAX;
  for (const apex of apexes) {
    const work = getOrCreateWork(s, apex);
    // Work that a zone's own step adds keeps the urgency of that step.
    if (isUrgent && work !== s.current) work.isUrgent = true;
    update(work);
    enqueue(s, work);
  }
  schedule(s);
}

function enqueue(s: State, { apex, isUrgent }: Work): void {
  (isUrgent ? s.urgent : s.ordinary).add(apex);
  schedule(s);
}

function schedule(s: State): void {
  if (!s.isScheduled) queueMicrotask(() => runTurn(s));
  s.isScheduled = true;
}

function begin(s: State, work: Work, kind: Running["kind"], isLarge: boolean): boolean {
  // This limit is above what the backlog can reach, so other changes can overtake the backlog.
  const isPoolFull = s.running.build >= BUILDS_MAX + 2 * PACK_ZONES_MAX;
  if (kind === "build" && !work.isUrgent && isPoolFull) {
    s.backlog.add(work.apex);
    return false;
  }

  const signingsMax = work.isUrgent && !isLarge ? 2 * SIGNINGS_MAX : SIGNINGS_MAX;
  if (kind === "sign" && s.running.sign >= signingsMax) {
    s.unsigned.add(work.apex);
    return false;
  }

  s.running[kind] += 1;
  work.running = { kind, isCancelled: false };
  return true;
}

const maySign = (s: State): boolean => s.unsigned.size > 0 && s.running.sign < SIGNINGS_MAX;
const mayBuild = (s: State): boolean =>
  s.backlog.size > 0 && s.running.build <= BUILDS_MAX && s.ordinary.size <= 2 * BUILDS_MAX;

function runTurn(s: State): void {
  const { runner, urgent, ordinary, backlog, unsigned } = s;
  if (runner === null) return;

  try {
    drainLane(s, runner, urgent);
    // The flush has built small zones at once, and their next step is urgent too.
    if (urgent.size > 0) drainLane(s, runner, urgent);
    if (maySign(s)) drainLane(s, runner, unsigned, () => maySign(s));
    if (mayBuild(s)) drainLane(s, runner, backlog, (count) => count < PACK_ZONES_MAX);
    if (ordinary.size > 0) drainLane(s, runner, ordinary);
  } finally {
    s.isScheduled = urgent.size + ordinary.size > 0 || maySign(s) || mayBuild(s);
    if (s.isScheduled) setImmediate(runTurn, s);
  }

  const isIdle = !s.isScheduled && s.running.build === 0;
  if (s.hasGarbage && isIdle) {
    s.hasGarbage = false;
    collectWhenCalm(trimSoon);
  }
}

/** Advances the zones of a lane until it is empty, its time is over, or `mayGoOn` is false. */
function drainLane(
  s: State,
  runner: Runner,
  lane: Lane,
  mayGoOn = (_count: number): boolean => true,
): void {
  const deadline = performance.now() + TURN_MS;
  const backlogSize = lane === s.backlog ? lane.size : 0;

  for (let count = 0; lane.size > 0 && mayGoOn(count) && performance.now() < deadline; count += 1) {
    const apex = lane.shift();
    // A zone in another lane may have settled since it was queued.
    if (lane !== s.backlog && !s.works.has(apex)) continue;

    const work = getOrCreateWork(s, apex);
    if (lane === s.backlog) work.isOutdated = true;
    advance(s, runner, work);
  }
  runner.flush(lane === s.urgent, backlogSize);
}

/** Runs steps of the zone until it has to wait, and forgets its work if none is left. */
function advance(s: State, runner: Runner, work: Work): void {
  s.current = work;
  while (runner.step(work));
  s.current = null;

  if (work.deferredTo === "publication") s.deferred.add(work.apex);
  if (isSettled(work)) s.works.delete(work.apex);
}
