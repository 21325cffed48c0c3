// SPDX-License-Identifier: Apache-2.0
/**
 * The prober: runs the health checks and load requests of all targets at a limited rate, and posts
 * their outcomes to the control thread. A round is one check of one target, including its retries.
 * Clock, timers and network are passed in, so this file does not depend on its thread.
 *
 *   targets ─► schedule ─► due, as far as room and budget allow ─► round: attempt, gap, retry …
 *                                                                      └─► outcomes, every 50 ms
 *
 * Retries follow after short gaps, and only the last result of a round counts. So one lost packet
 * costs nothing, and thresholds count rounds. The gaps are varied by a hash, not randomly: probes
 * that failed together do not retry together, and a test can predict the times.
 *
 * Invariants
 *   R1  At most `inFlightMax` rounds at a time and `roundsPerSecMax` in any second.
 *   R2  Each round gives one outcome, or none if the target was removed. If the prober could not
 *       send the probe, or has no network itself (src/steering/health/abstain.ts), the outcome reports that
 *       and does not count for or against the target.
 *   R3  After `stop` nothing is posted and no round begins; attempts end with their timeout.
 *   R4  A failure on a connection from an earlier round does not end a round: if the last attempt
 *       failed on one, another attempt is made over a new connection.
 *   R5  A request for load is a round like any other, but yields a reading instead of an outcome.
 *       It is not counted as a probe.
 *   R6  While the control targets fail, no outcome counts (controls.ts).
 *   R7  Probes that only observe are no evidence about the network of this machine, and never
 *       trigger a probe of the control targets.
 *   R8  While a probe lacks a file or a permission, its targets keep their status, and the
 *       statistics contain the reason.
 */
import { hashLabel, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { isOutside } from "../../base/common/probe.ts";
import {
  type AttemptMark,
  beginAttempt,
  endAttempt,
  listCutFamilies,
  newWays,
  setWayTargets,
  type Ways,
} from "../../steering/health/abstain.ts";
import {
  finishRound,
  newSchedule,
  nextAt,
  type Schedule,
  setTargets,
  takeDue,
} from "../../steering/health/schedule.ts";
import {
  chooseTimeoutMs,
  isRoundSpent,
  type Pace,
  updatePace,
} from "../../steering/health/time-limit.ts";
import { RETRY_GAP_MAX_MS } from "../../steering/health/track.ts";
import type {
  ControlTarget,
  LoadReading,
  Outcome,
  ProberReport,
  ProberStats,
  ProbeTarget,
} from "../../steering/health/types.ts";
import type { ProbeResult } from "../../steering/plugins/probe.ts";
import { type Controls, createControls } from "./controls.ts";
import { buildOutcome } from "./round-outcome.ts";

/** What the control thread sends. */
export type ProberCommand =
  | { readonly kind: "targets"; readonly targets: readonly ProbeTarget[] }
  | { readonly kind: "stop" };

export interface ProberOptions {
  readonly post: (report: ProberReport) => void;
  /** Milliseconds on the monotonic clock of the process. */
  readonly now: () => number;
  /** Calls `fn` once after `delayMs`; returns a function that cancels it. */
  readonly after: (delayMs: number, fn: () => void) => () => void;
  /** Makes one attempt, with the plug-in for the target's kind. */
  readonly run: (target: ProbeTarget) => Promise<ProbeResult>;
  /** Whether an address is one of this machine. */
  readonly isOwn?: (address: string) => boolean;
  readonly controls?: readonly ControlTarget[];
  readonly inFlightMax?: number;
  readonly roundsPerSecMax?: number;
  /** Differs between servers, so that they probe a target at different times. */
  readonly seed?: number;
}

export interface Prober {
  setTargets(targets: readonly ProbeTarget[]): void;
  stop(): void;
}

/**
 * The most rounds that run at once, each with one socket. The limit must be high, because a failing
 * target holds its socket until the timeout.
 */
export const IN_FLIGHT_MAX = 1024;
/** With plain HTTP probes, this rate takes less than half a core. */
const ROUNDS_PER_SEC_MAX = 4000;
/** Outcomes are posted together, at most this often. */
export const POST_INTERVAL_MS = 50;
const STATS_INTERVAL_MS = 1000;
/** Pause before a retry: at least this, at most RETRY_GAP_MAX_MS. */
export const RETRY_GAP_MIN_MS = 50;

/**
 * Rounds due within this time start together. A thread that wakes has cold caches, so few large groups cost
 * less. But the responses of a group wait until all its requests are sent, which adds to their RTT.
 */
const GRAIN_MS = 25;

interface State {
  readonly options: ProberOptions;
  readonly schedule: Schedule;
  /**
   * Evidence on whether this machine's own network works, by address family
   * (src/steering/health/abstain.ts).
   */
  readonly ways: Ways;
  /** Cancels each pending timer. */
  readonly cancels: Set<() => void>;
  /** Null without control targets. */
  controls: Controls | null;
  /** Why probes cannot be sent, by target key (R8). */
  readonly obstacles: Map<string, string>;
  /** By target key. */
  readonly paces: Map<string, Pace>;
  stopped: boolean;
  outcomes: Outcome[];
  readings: LoadReading[];
  /** Cancels the timer for the next due rounds. */
  cancelWake: (() => void) | null;
  /** The rounds that may start now under the rate limit (R1), and when that was computed. */
  budget: number;
  budgetAt: number;
  /** Counts of attempts since the start: all, the failed ones, and those that could not be sent. */
  probes: number;
  failures: number;
  abstained: number;
}

export function createProber(options: ProberOptions): Prober {
  const state: State = {
    options,
    schedule: newSchedule(options.inFlightMax ?? IN_FLIGHT_MAX, options.seed ?? 0),
    ways: newWays(),
    cancels: new Set(),
    controls: null,
    obstacles: new Map(),
    paces: new Map(),
    stopped: false,
    outcomes: [],
    readings: [],
    cancelWake: null,
    budget: 0,
    budgetAt: options.now(),
    probes: 0,
    failures: 0,
    abstained: 0,
  };

  const { controls: targets = [], run, now } = options;
  if (targets.length > 0) {
    const callLater = (delayMs: number, fn: () => void): void => void setTimer(state, delayMs, fn);
    state.controls = createControls({ targets, run, now, later: callLater });
  }

  reportStats(state);
  return {
    setTargets(targets) {
      if (state.stopped) return;
      setTargets(state.schedule, targets, options.now());
      for (const key of state.paces.keys())
        if (!state.schedule.slots.has(key)) state.paces.delete(key);
      // Only these targets are evidence about this machine's network. Left out are probes that only
      // observe (R7), and those whose verdict comes from outside: by push, file or command.
      const judgingTargets = targets.filter(
        ({ probe }) => !probe.observe && !isOutside(probe.kind),
      );
      setWayTargets(state.ways, judgingTargets, options.isOwn ?? (() => false));
      startDueRounds(state);
    },
    stop() {
      state.stopped = true;
      for (const cancel of state.cancels) cancel();
      state.cancels.clear();
    },
  };
}

/** Starts the rounds that are due, and sets a timer for the next ones. */
function startDueRounds(state: State): void {
  const { schedule, options } = state;
  state.cancelWake?.();
  const now = options.now();
  refillBudget(state, now);
  const due = takeDue(schedule, now, Math.floor(state.budget));
  state.budget -= due.length;
  for (const target of due) void runRound(state, target);

  const next = nextAt(schedule);
  if (next === null) return;
  state.cancelWake = setTimer(state, Math.max(GRAIN_MS, next - now), () => startDueRounds(state));
}

/** Refills the rate limit, a token bucket that holds a tenth of a second's rounds. */
function refillBudget(state: State, now: number): void {
  const perSec = state.options.roundsPerSecMax ?? ROUNDS_PER_SEC_MAX;
  const grown = state.budget + ((now - state.budgetAt) * perSec) / 1000;
  state.budget = Math.min(Math.max(1, perSec / 10), grown);
  state.budgetAt = now;
}

/**
 * Tries a target until an attempt passes or the retries are used up, and queues the last result. A
 * result that has not passed may have these flags. `abstained`: the probe could not be sent.
 * `blocked`: it abstained, and will do so until the operator acts. `noWayOut`: the error says that
 * the target is unreachable, which may be the fault of this machine's network. `reused`: the
 * attempt used the connection of an earlier round.
 */
async function runRound(state: State, target: ProbeTarget): Promise<void> {
  const { options, schedule, ways } = state;
  // A file is read without any network.
  const controls = target.probe.kind === "file" ? null : state.controls;
  const begunAt = options.now();
  const pace = state.paces.get(target.key);
  let attemptAt: number;
  let result: ProbeResult;
  // Identifies the last attempt in `ways`.
  let mark: AttemptMark;
  /**
   * Whether the control targets answer. They are probed alongside the retries, so that they do not
   * delay a failure.
   */
  let controlsReached: Promise<boolean> | undefined;

  for (let retry = 0; ; retry += 1) {
    attemptAt = options.now();
    mark = beginAttempt(ways, target, attemptAt);
    result = await options.run(limitAttempt(target, chooseTimeoutMs(target.probe, pace, retry)));
    if (state.stopped) return;
    if (target.load === undefined) {
      countAttempt(state, result);
      const needsControlCheck = !(result.passed || result.blocked || target.probe.observe);
      if (needsControlCheck) controlsReached ??= controls?.reachesSince(target.family, begunAt);
    }

    // An attempt is evidence about this machine's network if it passed, or was sent over a new
    // connection, or found no way out. A reused connection hangs when the uplink of this machine
    // fails, so its timeout proves nothing.
    const isNetworkEvidence = result.passed || !(result.reused || result.abstained);
    if (isNetworkEvidence || result.noWayOut)
      endAttempt(ways, mark, result.noWayOut, options.now());

    // A failure on a reused connection gets another attempt, even after the last retry (R4).
    const isLast =
      retry >= target.probe.retries || isRoundSpent(target.probe, pace, options.now() - begunAt);
    if (result.passed || (isLast && !result.reused)) break;
    const gapMs = retryGapMs(target.key, retry);
    await new Promise<void>((resume) => setTimer(state, gapMs, resume));
  }

  const attemptMs = options.now() - attemptAt;
  // True if the control targets failed too. This wait comes before `finishRound`, so that the
  // schedule still sees the round as running and not as skipped.
  const failedWithControls = !result.passed && (await controlsReached) === false;
  if (state.stopped) return;
  finishRound(schedule, target.key);
  // The target was removed during the round (R2).
  if (!schedule.slots.has(target.key)) return;

  state.paces.set(target.key, updatePace(pace, result.passed, attemptMs));
  queueResult(state, mark, result, controls, failedWithControls);
}

/** The last copy of each probe with a shorter timeout. Most of its targets get the same one. */
const limitedProbes = new WeakMap<ProbeTarget["probe"], ProbeTarget["probe"]>();

function limitAttempt(target: ProbeTarget, timeoutMs: number): ProbeTarget {
  const { probe } = target;
  if (timeoutMs === probe.timeoutMs) return target;
  if (limitedProbes.get(probe)?.timeoutMs !== timeoutMs)
    limitedProbes.set(probe, { ...probe, timeoutMs });
  return { ...target, probe: limitedProbes.get(probe)! };
}

/** Queues the last result of a round for the next post, as a reading (R5) or as an outcome. */
function queueResult(
  state: State,
  mark: AttemptMark,
  result: ProbeResult,
  controls: Controls | null,
  failedWithControls: boolean,
): void {
  const { options, ways } = state;
  const { target } = mark;
  const { figures = null } = result;
  const at = options.now();
  if (state.outcomes.length + state.readings.length === 0) {
    setTimer(state, POST_INTERVAL_MS, () => postResults(state));
  }

  if (target.load !== undefined) {
    state.readings.push({ key: target.key, at, figures, reason: result.reason });
    return;
  }

  const obstacle = result.blocked ? result.reason : result.warning;
  if (obstacle === undefined) state.obstacles.delete(target.key);
  else state.obstacles.set(target.key, obstacle);
  const isCutOff = failedWithControls || controls?.reaches(target.family) === false;
  state.outcomes.push(buildOutcome(ways, mark, result, isCutOff, at));
}

function countAttempt(state: State, { abstained, passed }: ProbeResult): void {
  state.probes += 1;
  if (abstained) state.abstained += 1;
  else if (!passed) state.failures += 1;
}

/**
 * Returns a gap between RETRY_GAP_MIN_MS and RETRY_GAP_MAX_MS, derived from the target and the
 * number of the retry.
 */
export function retryGapMs(key: string, retry: number): number {
  const octets = new TextEncoder().encode(key);
  const hash = mixHash(hashLabel(NAME_HASH_ROOT ^ (retry + 1), octets, 0, octets.length));
  return RETRY_GAP_MIN_MS + (hash % (RETRY_GAP_MAX_MS - RETRY_GAP_MIN_MS + 1));
}

function postResults(state: State): void {
  const { outcomes, readings, options } = state;
  state.outcomes = [];
  state.readings = [];
  if (outcomes.length > 0) options.post({ kind: "outcomes", outcomes });
  if (readings.length > 0) options.post({ kind: "loads", readings });
}

function reportStats(state: State): void {
  setTimer(state, STATS_INTERVAL_MS, () => {
    const { schedule, probes, failures, abstained } = state;
    const inFlight = schedule.running.size;
    const totals = { inFlight, late: schedule.late, probes, failures, abstained };

    const { controls, ways } = state;
    const unreachableFamilies = listCutFamilies(ways);
    const families = ([4, 6] as const).filter(
      (family) => unreachableFamilies.includes(family) || controls?.reaches(family) === false,
    );
    const controlsPart = controls === null ? {} : { controls: controls.statuses() };

    state.options.post({
      kind: "stats",
      ...totals,
      cutFamilies: families,
      ...controlsPart,
      ...listObstacles(state),
    });
    reportStats(state);
  });
}

/** Lists each reason once, and forgets those of removed targets. */
function listObstacles({ obstacles, schedule }: State): Pick<ProberStats, "obstacles"> {
  for (const key of obstacles.keys()) if (!schedule.slots.has(key)) obstacles.delete(key);
  return obstacles.size === 0 ? {} : { obstacles: [...new Set(obstacles.values())].sort() };
}

/** Sets a timer that `stop` cancels. Returns a function that cancels it too. */
function setTimer(state: State, delayMs: number, fn: () => void): () => void {
  const cancel = state.options.after(delayMs, () => {
    state.cancels.delete(forget);
    fn();
  });
  const forget = () => {
    state.cancels.delete(forget);
    cancel();
  };
  state.cancels.add(forget);
  return forget;
}
