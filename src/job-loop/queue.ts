// SPDX-License-Identifier: Apache-2.0
/**
 * The one queue of zones. It holds what is wanted of each (src/reconcile/zone-work.ts), and has their jobs run.
 *
 * Invariants
 *   never-inside-an-event   Jobs begin in a turn of their own, since a wish may come in the middle of an event.
 *   few-before-many         A change of a few zones does not wait behind a change of thousands.
 *   bounded-backlog         Of very many zones only some thousands are under way. The others are only names.
 */
import type { Fault } from "../base/faults.ts";
import type { Wanted } from "../compile/batches.ts";
import { BULK_ZONES_MIN, PACK_ZONES_MAX } from "../compile/bulk.ts";
import { THREADS } from "../compile/pool.ts";
import { trimSoon } from "../dataplane/spare-memory.ts";
import { isDue } from "../reconcile/next-job.ts";
import {
  cancel,
  isReplaced,
  isSettled,
  isWorking,
  type Running,
  type WantedRows,
  wantReview,
  type ZoneWork,
} from "../reconcile/zone-work.ts";
import type { Row } from "../store/transaction.ts";
import { collectWhenCalm } from "../system/garbage.ts";
import type { ReadyZone } from "../table/packed-zone.ts";

/** With what the jobs need, and the choice of a job does not. */
export interface Work extends ZoneWork {
  rows: ChangedRows | null;
  checks: readonly Wanted[];
  draft: Draft | null;
  isUrgent: boolean;
  /** Ends the last signing in the pool, if that takes long. */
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
  /** Passes it to the core. `built` is null if it cannot be signed. `faults` are the findings of signing. */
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
  /** Lets `update` write a wish for each zone. */
  want(apexes: readonly string[], update: (work: Work) => void): void;
  /** Their files or settings have changed. */
  outdate(apexes: readonly string[]): void;
  /** Something that their work waits for may have happened. */
  wake(apexes: readonly string[]): void;
  cancel(apexes: readonly string[]): void;
  /** False if too many such jobs run. The zone then gets another step when there is room. */
  begin(work: Work, kind: Running["kind"], isLarge?: boolean): boolean;
  /** False if the result is to be dropped. */
  end(work: Work): boolean;
  /** Without an apex: for any zone. */
  isWorking(apex?: string): boolean;
  isReplaced(apex: string): boolean;
  /** A publication that was scheduled is over, or has not taken place. */
  afterPublication(): void;
  tick(now: number): void;
  /** Null ends all work. */
  use(runner: Runner | null): void;
}

/** The API needs this thread too. Milliseconds. */
const TURN_MS = 20;
/** A change of more zones is not urgent. Each may take ten milliseconds to sign. */
const URGENT_ZONES_MAX = 16;
/** One pack for each thread keeps the pool busy. */
const BUILDS_MAX = THREADS * PACK_ZONES_MAX;
/** Each keeps the table from reusing its memory. */
const SIGNINGS_MAX = 4;

/** From a backlog of so many zones on, the garbage of their way is given back. */
const COLLECT_ZONES_MIN = 10_000;

/** Names in the order of their arrival, each once. */
class Lane extends Set<string> {
  /** A new iterator would pass all deleted entries again. */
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
  readonly unsigned: Lane;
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
  const known = (apexes: Iterable<string>) => [...apexes].filter((apex) => works.has(apex));
  return {
    works,
    want: (apexes, update) => want(s, apexes, update),
    outdate(apexes) {
      const isMany = apexes.length >= BULK_ZONES_MIN;
      if (isMany) for (const apex of apexes) if (!works.has(apex)) s.backlog.add(apex);
      s.hasGarbage ||= apexes.length >= COLLECT_ZONES_MIN;
      want(s, isMany ? known(apexes) : apexes, (work) => void (work.isOutdated = true));
    },
    wake: (apexes) => want(s, known(apexes), () => {}),
    cancel(apexes) {
      for (const apex of apexes) s.backlog.delete(apex);
      want(s, known(apexes), cancel);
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
      if (s.deferred.size > 0) want(s, known(s.deferred), (work) => void (work.needsReview = true));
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

/** Has a new version signed if it is to be, and then delivered. */
export function putDraft(work: Work, draft: Draft): void {
  work.draft = draft;
  if (work.blocked?.by === "signing") work.blocked = null;
  wantReview(work);
}

function workOf({ works, backlog }: State, apex: string): Work {
  const known = works.get(apex);
  if (known !== undefined) {
    // Only outdated zones are in the backlog, and a look into a long one is slow.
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
    const work = workOf(s, apex);
    // A wish that follows from a step is as urgent as that step.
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
  if (!s.isScheduled) queueMicrotask(() => turn(s));
  s.isScheduled = true;
}

function begin(s: State, work: Work, kind: Running["kind"], isLarge: boolean): boolean {
  // The backlog leaves room for one pack more, so other changes pass it.
  if (kind === "build" && !work.isUrgent && s.running.build >= BUILDS_MAX + 2 * PACK_ZONES_MAX) {
    s.backlog.add(work.apex);
    return false;
  }
  const room = work.isUrgent && !isLarge ? 2 * SIGNINGS_MAX : SIGNINGS_MAX;
  if (kind === "sign" && s.running.sign >= room) {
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

function turn(s: State): void {
  const { runner, urgent, ordinary, backlog, unsigned } = s;
  if (runner === null) return;
  const drain = (lane: Lane, holds = (_count: number) => true): void => {
    const [until, { size }] = [performance.now() + TURN_MS, lane];
    for (let count = 0; lane.size > 0 && holds(count) && performance.now() < until; count += 1) {
      const apex = lane.shift();
      if (lane === backlog) advance(s, runner, Object.assign(workOf(s, apex), OUTDATED));
      else if (s.works.has(apex)) advance(s, runner, workOf(s, apex));
    }
    runner.flush(lane === urgent, lane === backlog ? size : 0);
  };
  try {
    drain(urgent);
    // Small zones were built at once.
    if (urgent.size > 0) drain(urgent);
    if (maySign(s)) drain(unsigned, () => maySign(s));
    if (mayBuild(s)) drain(backlog, (count) => count < PACK_ZONES_MAX);
    if (ordinary.size > 0) drain(ordinary);
  } finally {
    s.isScheduled = urgent.size + ordinary.size > 0 || maySign(s) || mayBuild(s);
    if (s.isScheduled) setImmediate(turn, s);
  }
  if (!s.hasGarbage || s.isScheduled || s.running.build > 0) return;
  s.hasGarbage = false;
  collectWhenCalm(trimSoon);
}

const OUTDATED = { isOutdated: true };

function advance(s: State, runner: Runner, work: Work): void {
  s.current = work;
  while (runner.step(work));
  s.current = null;
  if (work.deferredTo === "publication") s.deferred.add(work.apex);
  if (isSettled(work)) s.works.delete(work.apex);
}
