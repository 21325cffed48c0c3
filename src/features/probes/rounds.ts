// SPDX-License-Identifier: Apache-2.0
/**
 * The prober's work, independent of its thread: limits the rate, runs rounds, collects outcomes.
 *
 *   targets ─► schedule ─► due, as far as room and budget allow ─► round: attempt, gap, retry …
 *                                                                      └─► outcomes, every 50 ms
 *
 * A round's retries belong to it: they follow after short gaps, and only the last result counts, so
 * that one lost packet costs nothing and thresholds count rounds. The gaps are varied by a hash,
 * not randomly: probes of one site that failed together do not retry together, and a test can
 * predict the times.
 *
 * Invariants
 *   R1  At most `inFlightMax` rounds at a time and `roundsPerSecMax` in any second.
 *   R2  Each round gives one outcome, or none if the target was removed. If the prober could not
 *       send the probe, or has no network itself (src/steering/health/abstain.ts), the outcome reports that
 *       and does not count for or against the target.
 *   R3  After `stop` nothing is posted and no round begins; attempts end with their timeout.
 *   R4  A failure on a connection from an earlier round does not end a round: if the last attempt
 *       failed on one, another attempt is made over a new connection.
 *   R5  Requests for load are rounds like others, and give a reading instead of an outcome. They are not
 *       counted as probes.
 *   R6  While the control targets fail, no outcome counts (controls.ts).
 *   R7  Probes that only observe are no evidence about the network of this machine, and never cause the
 *       control targets to be asked.
 *   R8  While a probe lacks a file or a right, its targets keep their status, and the statistics say why.
 */
import { hashLabel, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { isOutside } from "../../base/common/probe.ts";
import {
  type AttemptMark,
  beginAttempt,
  countsAgainst,
  cutFamilies,
  endAttempt,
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

/** What the control thread sends. */
export type ProberCommand =
  | { readonly kind: "targets"; readonly targets: readonly ProbeTarget[] }
  | { readonly kind: "stop" };

export interface ProberOptions {
  readonly post: (report: ProberReport) => void;
  /** Milliseconds on the monotonic clock of the process. */
  readonly now: () => number;
  /** Calls `fn` once after `delayMs`; returns what cancels it. */
  readonly after: (delayMs: number, fn: () => void) => () => void;
  /** One attempt: the plug-in of the target's kind. */
  readonly run: (target: ProbeTarget) => Promise<ProbeResult>;
  /** Whether an address is one of this machine. */
  readonly isOwn?: (address: string) => boolean;
  readonly controls?: readonly ControlTarget[];
  readonly inFlightMax?: number;
  readonly roundsPerSecMax?: number;
  /** Tells vantages apart. */
  readonly seed?: number;
}

export interface Prober {
  setTargets(targets: readonly ProbeTarget[]): void;
  stop(): void;
}

/** Sockets open at once: below the usual limit of 1024 descriptors there would be no room to fail. */
export const IN_FLIGHT_MAX = 1024;
/** Less than half a core of plain HTTP probes. */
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
  readonly ways: Ways;
  readonly cancels: Set<() => void>;
  /** Null without control targets. */
  controls: Controls | null;
  /** R8: reasons by key. */
  readonly obstacles: Map<string, string>;
  stopped: boolean;
  outcomes: Outcome[];
  readings: LoadReading[];
  cancelWake: (() => void) | null;
  /** Rounds that may start now (R1), and when that was counted. */
  budget: number;
  budgetAt: number;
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
    const wait = (delayMs: number, fn: () => void): void => void later(state, delayMs, fn);
    state.controls = createControls({ targets, run, now, later: wait });
  }
  reportStats(state);
  return {
    setTargets(targets) {
      if (state.stopped) return;
      setTargets(state.schedule, targets, options.now());
      const judging = targets.filter(({ probe }) => !probe.observe && !isOutside(probe.kind));
      setWayTargets(state.ways, judging, options.isOwn ?? (() => false));
      wake(state);
    },
    stop() {
      state.stopped = true;
      for (const cancel of state.cancels) cancel();
      state.cancels.clear();
    },
  };
}

/** Starts what is due and arranges to be called again when the next is. */
function wake(state: State): void {
  const { schedule, options } = state;
  state.cancelWake?.();
  const now = options.now();
  refill(state, now);
  const due = takeDue(schedule, now, Math.floor(state.budget));
  state.budget -= due.length;
  for (const target of due) void runRound(state, target);
  const next = nextAt(schedule);
  if (next === null) return;
  state.cancelWake = later(state, Math.max(GRAIN_MS, next - now), () => wake(state));
}

/** A token bucket that holds a tenth of a second's rounds. */
function refill(state: State, now: number): void {
  const perSec = state.options.roundsPerSecMax ?? ROUNDS_PER_SEC_MAX;
  const grown = state.budget + ((now - state.budgetAt) * perSec) / 1000;
  state.budget = Math.min(Math.max(1, perSec / 10), grown);
  state.budgetAt = now;
}

async function runRound(state: State, target: ProbeTarget): Promise<void> {
  const { options, schedule, ways } = state;
  // A file is read without any network.
  const controls = target.probe.kind === "file" ? null : state.controls;
  const begunAt = options.now();
  let result: ProbeResult;
  let mark: AttemptMark;
  /** Asked beside the retries, so that a failure is not reported later than without it. */
  let reached: Promise<boolean> | undefined;
  for (let retry = 0; ; retry += 1) {
    mark = beginAttempt(ways, target, options.now());
    result = await options.run(target);
    if (state.stopped) return;
    if (target.load === undefined) {
      count(state, result);
      const isDoubted = !(result.passed || result.blocked || target.probe.observe);
      if (isDoubted) reached ??= controls?.reachesSince(target.family, begunAt);
    }
    // An old connection hangs when the uplink of this machine goes, so its silence proves nothing.
    const isProof = result.passed || !(result.reused || result.abstained);
    if (isProof || result.noWayOut) endAttempt(ways, mark, result.noWayOut, options.now());
    // R4
    if (result.passed || (retry >= target.probe.retries && !result.reused)) break;
    const gapMs = retryGapMs(target.key, retry);
    await new Promise<void>((resume) => later(state, gapMs, resume));
  }
  // The round is not over: it must not be taken for one that was skipped.
  const isBlind = !result.passed && (await reached) === false;
  if (state.stopped) return;
  finishRound(schedule, target.key);
  if (!schedule.slots.has(target.key)) return;
  const { figures = null } = result;
  const at = options.now();
  if (state.outcomes.length + state.readings.length === 0) {
    later(state, POST_INTERVAL_MS, () => postResults(state));
  }
  if (target.load !== undefined) {
    state.readings.push({ key: target.key, at, figures, reason: result.reason });
    return;
  }
  const obstacle = result.blocked ? result.reason : result.warning;
  if (obstacle === undefined) state.obstacles.delete(target.key);
  else state.obstacles.set(target.key, obstacle);
  const isCutOff = isBlind || controls?.reaches(target.family) === false;
  state.outcomes.push(outcomeOf(ways, mark, result, isCutOff, at));
}

/** `isCutOff`: this server fails its control targets. */
function outcomeOf(
  ways: Ways,
  mark: AttemptMark,
  result: ProbeResult,
  isCutOff: boolean,
  at: number,
): Outcome {
  const { target } = mark;
  const { passed, rttMs, certificate, noVerdict } = result;
  const { key } = target;
  if (result.blocked || isCutOff) {
    const cutOff =
      "result ignored, because this server cannot reach its control targets (node.controls)";
    const reason = result.blocked ? result.reason : cutOff;
    return {
      key,
      passed,
      rttMs,
      at,
      reason,
      abstained: true,
      holds: true,
      ...(result.blocked && { blocked: true }),
    };
  }
  const counts = () =>
    target.probe.observe
      ? !cutFamilies(ways).includes(target.family)
      : countsAgainst(ways, mark, at);
  const isCut = !result.abstained && result.noWayOut && !counts();
  const reason = isCut ? `the network of the prober is down: ${result.reason}` : result.reason;
  const abstained = result.abstained || isCut;
  const outcome = { key, passed, rttMs, at, reason, abstained, certificate };
  return noVerdict ? { ...outcome, noVerdict } : outcome;
}

function count(state: State, { abstained, passed }: ProbeResult): void {
  state.probes += 1;
  if (abstained) state.abstained += 1;
  else if (!passed) state.failures += 1;
}

/** RETRY_GAP_MIN_MS to RETRY_GAP_MAX_MS, by the target and the number of the retry. */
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
  later(state, STATS_INTERVAL_MS, () => {
    const { schedule, probes, failures, abstained } = state;
    const inFlight = schedule.running.size;
    const totals = { inFlight, late: schedule.late, probes, failures, abstained };
    const { controls, ways } = state;
    const isCut = cutFamilies(ways);
    const families = ([4, 6] as const).filter(
      (one) => isCut.includes(one) || controls?.reaches(one) === false,
    );
    const found = controls === null ? {} : { controls: controls.statuses() };
    state.options.post({
      kind: "stats",
      ...totals,
      cutFamilies: families,
      ...found,
      ...obstaclesOf(state),
    });
    reportStats(state);
  });
}

/** Each reason once. Forgets those of removed targets. */
function obstaclesOf({ obstacles, schedule }: State): Pick<ProberStats, "obstacles"> {
  for (const key of obstacles.keys()) if (!schedule.slots.has(key)) obstacles.delete(key);
  return obstacles.size === 0 ? {} : { obstacles: [...new Set(obstacles.values())].sort() };
}

/** A timer that `stop` takes along. */
function later(state: State, delayMs: number, fn: () => void): () => void {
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
