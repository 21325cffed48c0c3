// SPDX-License-Identifier: Apache-2.0
/**
 * Saves and restores what a server has learned while steering (statuses, loads, demand, scores),
 * across a restart, an upgrade or a restart of the control thread. Without it, a server that had
 * moved clients away from a site would mistake the resulting loads for the demand, and send them
 * all back.
 *
 * Invariants
 *   R1  After a gap of at most GAP_MS_MAX a target goes on as if there had been none. After a longer
 *       one its status is provisional, and its first outcome decides (K5 of src/steering/health/track.ts).
 *   R2  Statuses, loads, demand and shares that are older than AGE_MS_MAX are not used. Capacities,
 *       scores of strategies and drains by agents are used at any age, since a running server would
 *       still have them too.
 *   R3  A status counts only if the list of targets that are down agrees (earlier.ts). That list is
 *       written at once, and this only now and then.
 *   R4  A restored load counts as fresh, so that its agent has time to answer.
 */

import type { Track } from "../health/track.ts";
import type { PlacedLatencies } from "../health/types.ts";
import { exportLearnedBalance, type LearnedBalance } from "../rules/learned.ts";
import type { EarlierTarget } from "./earlier.ts";
import { type LearnedLoad, listLearnedLoads, recallLoads } from "./loads.ts";
import { type SteeringCore, servingConfiguration } from "./state.ts";

/** After a longer gap, restored statuses are provisional (R1). */
const GAP_MS_MAX = 30_000;
/** Older statuses, loads and demand are not restored (R2). It is enough for a reboot. */
const AGE_MS_MAX = 900_000;

/** Plain values only. Times are on the clock of the server that has learned it. */
export interface Learned {
  /** When it was taken. */
  readonly at: number;
  /** The probe targets that were up or down. */
  readonly tracks: readonly LearnedTrack[];
  /** The endpoints that are forced out, or are returning from that. */
  readonly returns: readonly LearnedReturn[];
  readonly loads: readonly LearnedLoad[];
  /** Endpoints whose agents want no new clients. */
  readonly draining: readonly string[];
  readonly balance: LearnedBalance | null;
  /** By policy: `AnswerCounts.recent`. */
  readonly answers: readonly (readonly [policy: string, recent: readonly number[]])[];
  readonly scores: readonly (readonly [key: string, score: number | null])[];
  /** The round trips that the probes of this server measured; null if it has no location. */
  readonly probes: PlacedLatencies | null;
}

type LearnedTrack = Pick<Track, "against" | "since" | "falls" | "rttMs" | "reason"> & {
  readonly target: string;
  readonly status: "up" | "down";
};

/** An entry of `Judged.returns`. */
interface LearnedReturn {
  readonly endpoint: string;
  /** When it came back; null while it is still forced out. */
  readonly at: number | null;
  /** `from` is null if the drain ended long ago. */
  readonly leaving: { readonly from: number | null; readonly ms: number } | null;
}

/** What an earlier server has learned, and how long ago. */
export interface Recalled {
  readonly learned: Learned;
  readonly ageMs: number;
}

export function snapshotLearned(core: SteeringCore, now: number): Learned {
  const { balance } = core.planned;
  // A server that follows a cluster keeps the table of the cluster instead.
  const tracks = core.following === null ? [...core.tracks] : [];
  return {
    at: now,
    tracks: tracks.flatMap(([target, { status, against, since, falls, rttMs, reason }]) =>
      status === "unknown" ? [] : [{ target, status, against, since, falls, rttMs, reason }],
    ),
    returns: [...servingConfiguration(core).returns].map(([endpoint, { at, leaving }]) => {
      if (leaving === undefined) return { endpoint, at, leaving: null };
      const from = Number.isFinite(leaving.from) ? leaving.from : null;
      return { endpoint, at, leaving: { from, ms: leaving.ms } };
    }),
    loads: listLearnedLoads(core.loadTable),
    draining: [...core.loadTable.draining],
    balance: balance === null ? findEarlierBalance(core, now) : exportLearnedBalance(balance),
    answers: [...core.answered].flatMap(([policy, { recent, isAsked }]) =>
      isAsked ? [[policy, [...recent]] as const] : [],
    ),
    scores: [...core.scores],
    probes: core.measured.probes ?? null,
  };
}

/** The balance from before the restart, until this server has its own or it is too old. */
export function findEarlierBalance(core: SteeringCore, now: number): LearnedBalance | null {
  const { earlierBalance: earlier } = core;
  return earlier !== null && now < earlier.until ? earlier.balance : null;
}

/**
 * Restores what was learned. Call it once, when the targets and loads of the first configuration
 * are known.
 */
export function recallLearned(
  core: SteeringCore,
  { learned, ageMs }: Recalled,
  earlier: readonly EarlierTarget[],
  now: number,
): void {
  const isRecent = ageMs <= AGE_MS_MAX;
  core.scores = new Map(learned.scores);
  recallLoads(core.loadTable, learned, isRecent ? now : null);
  if (!isRecent) return;

  // Converts a time of the earlier server to this server's clock.
  const shift = (time: number): number => time - learned.at + now - ageMs;
  const down = new Set(earlier.flatMap(({ target, down }) => (down ? [target] : [])));
  for (const { target, since, ...kept } of learned.tracks) {
    const track = core.tracks.get(target);
    // A status is skipped if the list of targets that are down disagrees (R3).
    if (track === undefined || down.has(target) !== (kept.status === "down")) continue;
    const provisional = ageMs > GAP_MS_MAX;
    core.tracks.set(target, { ...track, ...kept, since: shift(since), seenAt: now, provisional });
  }

  for (const { endpoint, at, leaving } of learned.returns) {
    const from = shift(leaving?.from ?? Number.NEGATIVE_INFINITY);
    const shiftedLeaving = leaving === null ? undefined : { from, ms: leaving.ms };
    for (const { returns } of [core, servingConfiguration(core)]) {
      returns.set(endpoint, { at: at === null ? null : shift(at), leaving: shiftedLeaving });
    }
  }

  const { balance, answers, probes } = learned;
  core.earlierBalance = balance === null ? null : { balance, until: now + AGE_MS_MAX - ageMs };
  core.answered = new Map(
    answers.map(([policy, recent]) => [
      policy,
      { totals: null, recent: Float64Array.from(recent), isAsked: true },
    ]),
  );
  core.measured = { ...core.measured, probes };
}
