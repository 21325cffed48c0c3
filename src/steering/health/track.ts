// SPDX-License-Identifier: Apache-2.0
/**
 * Combines probe outcomes into a track: the status of one target as this server sees it. A target
 * goes down after `fall` failed rounds in a row, and up after `rise` passed ones. A "fall" is also
 * one change to down.
 *
 * Invariants
 *   K1  The first outcome sets the status at once, so that a start does not wait for the thresholds.
 *   K2  After that, only consecutive opposite outcomes change the status. With `fall: 3`, the outcomes
 *       fail, fail, pass, fail leave a target up.
 *   K3  Without outcomes a target becomes unknown, never down: a dead prober must not take
 *       endpoints out of service.
 *   K4  A flapping target needs a longer run to recover: each change to down within FLAP_LEAK_MS of
 *       the last doubles the run that is needed, up to RISE_MAX. A single failure has no such
 *       effect. With `rise: 2`, a target that has gone down three times in a minute needs 8 passes.
 *   K5  A provisional track, which has its status from before a change of the configuration
 *       (inherit.ts), is decided by its first outcome like a new one.
 *   K6  Control targets are addresses in other networks that should always answer. While the prober
 *       reaches none, statuses stay as they were: the server itself is cut off then, which shows
 *       nothing about the endpoints.
 *   K7  An external verdict (by API, file or command) has no RTT, and K4 does not apply, because its
 *       sender has its own thresholds. When it expires, the target is unknown at once.
 *   inherited-down  A "down" from before a start or an edit has no lease, and lasts until a probe passes. On a
 *       busy machine the first rounds can take longer than the lease, and an unknown endpoint gets clients.
 *       The lease starts if the prober abstains, because it may never be able to probe the target.
 *
 * The lease is the time for which an outcome stays valid. A prober abstains when it cannot send a
 * probe, for example to an IPv6 address from a server without IPv6.
 *
 * The RTT is smoothed by the time Δt that passed and not by the count of samples, so that a missed
 * round does not give old samples more weight. With the sample x, λ = RTT_LAMBDA and T =
 * RTT_INTERVAL_MS: s ← s·λ^(Δt/T) + x·(1 − λ^(Δt/T)).
 */
import { isOutside } from "../../base/common/probe.ts";
import type { CertificateDates, Outcome, ProbeSettings, Thresholds } from "./types.ts";

/** The health of one target as one server sees it. */
export interface Track {
  readonly status: "unknown" | "up" | "down";
  /** Number of consecutive outcomes that disagree with the status. */
  readonly against: number;
  /** When the status began; of a new track, when it was made. */
  readonly since: number;
  /** When the last outcome came; null before the first. Of a provisional track, when it was made. */
  readonly seenAt: number | null;
  /** The reason of the last outcome, or why there is none. */
  readonly reason: string;
  /** Smoothed RTT of the outcomes that passed; null before the first. */
  readonly rttMs: number | null;
  /** The target went down and has not been up since; it may be unknown now. */
  readonly fallen: boolean;
  /** When it last came up after having been down; null if it never did. */
  readonly recoveredAt: number | null;
  /** The recent changes to down, as counted at `since` (K4). The count decays with time. */
  readonly falls: number;
  /** The status is inherited, and the target has had no outcome of its own yet (K5). */
  readonly provisional: boolean;
  /** The status "down" is from before a start or an edit; see inherited-down above. */
  readonly isInheritedDown?: boolean;
  /** The prober could not send the last probe. */
  readonly abstained: boolean;
  /**
   * It is unknown because an external verdict is missing or has expired (K7), and not for lack of
   * outcomes.
   */
  readonly noVerdict?: boolean;
  /** Validity of the last TLS certificate that the target sent; null if it sent none. */
  readonly certificate: CertificateDates | null;
}

/** λ of the smoothing per nominal interval of RTT_INTERVAL_MS: a time constant of 18.5 s. */
export const RTT_LAMBDA = 0.85;
export const RTT_INTERVAL_MS = 3000;
/** One fall is forgotten in this time. */
export const FLAP_LEAK_MS = 300_000;
/** A flapping target never needs more consecutive passes than this (K4). */
export const RISE_MAX = 16;
/** A track without an outcome for this many periods is unknown. */
const LEASE_PERIODS = 3;
/** Longest pause before a retry, milliseconds. */
export const RETRY_GAP_MAX_MS = 150;

/** Falls are remembered up to this many: more would not raise the run any further. */
const FALLS_MAX = 6;

export function newTrack(now: number): Track {
  return {
    status: "unknown",
    against: 0,
    since: now,
    seenAt: null,
    reason: "no probe result yet",
    rttMs: null,
    fallen: false,
    recoveredAt: null,
    falls: 0,
    provisional: false,
    abstained: false,
    certificate: null,
  };
}

/** Folds one round's outcome into a track. Outcomes older than the last one are ignored. */
export function observeOutcome(
  track: Track,
  outcome: Outcome,
  rule: Thresholds & Partial<Pick<ProbeSettings, "kind">>,
): Track {
  if (track.seenAt !== null && outcome.at < track.seenAt) return track;
  if (outcome.abstained === true) return recordAbstention(track, outcome);

  const outcomeStatus = outcome.passed ? "up" : "down";
  const isExternal = rule.kind !== undefined && isOutside(rule.kind);
  const next: Track = {
    ...track,
    against: 0,
    seenAt: outcome.at,
    reason: outcome.reason,
    rttMs: outcome.passed && !isExternal ? smoothRtt(track, outcome) : track.rttMs,
    abstained: false,
    certificate: outcome.certificate ?? track.certificate,
    ...(track.noVerdict && { noVerdict: false }),
    ...(track.isInheritedDown && { isInheritedDown: !outcome.passed && !outcome.noVerdict }),
  };

  // An external verdict is missing or has expired (K7).
  if (outcome.noVerdict) {
    const since = track.status === "unknown" ? track.since : outcome.at;
    return { ...next, status: "unknown", since, provisional: false, noVerdict: true };
  }
  // An outcome that agrees with the status changes nothing. Otherwise the first one decides at once
  // (K1, K5), and a later one counts towards a change (K2).
  if (track.status === outcomeStatus)
    return track.provisional ? { ...next, provisional: false } : next;
  if (track.status === "unknown" || track.provisional)
    return changeStatus(next, outcomeStatus, outcome.at);

  const against = track.against + 1;
  const rise = isExternal ? rule.rise : riseNeeded(track, rule, outcome.at);
  const needed = outcome.passed ? rise : rule.fall;
  if (against >= needed) return changeStatus(next, outcomeStatus, outcome.at);
  if (!outcome.passed) return { ...next, against };

  // "down (status 200)" alone would look like a mistake.
  const lacking = `${needed - against} more good round${needed - against === 1 ? "" : "s"}`;
  return { ...next, against, reason: `${outcome.reason}, up after ${lacking}` };
}

/**
 * Records a round that the prober could not send. An inherited "down" gets its lease now. The
 * outcome has `holds` if the control targets cannot be reached (K6), or this server lacks a secret
 * or the like. The lease is then renewed.
 */
function recordAbstention(track: Track, { at, reason, holds }: Outcome): Track {
  if (track.isInheritedDown) {
    return { ...track, isInheritedDown: false, abstained: true, reason, seenAt: at };
  }

  // Without `holds` the lease is not renewed, so a target that cannot be probed becomes unknown
  // (K3).
  const renewsLease = holds === true && track.seenAt !== null;
  return { ...track, abstained: true, reason, seenAt: renewsLease ? at : track.seenAt };
}

/**
 * The longest normal time between two outcomes of a target: its interval, or the length of a round
 * in which every attempt times out. If only intervals counted, a hanging endpoint would become
 * unknown before it could be marked down.
 */
export function computeRoundPeriod(probe: ProbeSettings): number {
  // A pushed verdict has an outcome only when it changes.
  if (probe.kind === "push") return Number.POSITIVE_INFINITY;
  const { intervalMs, timeoutMs, retries } = probe;
  const roundMs = (1 + retries) * timeoutMs + retries * RETRY_GAP_MAX_MS;
  // A round is skipped while the previous one still runs.
  return intervalMs * Math.max(1, Math.ceil(roundMs / intervalMs));
}

/**
 * Returns the track at `now`: unknown, if the lease of the last outcome has run out (K3).
 * `periodMs` comes from `computeRoundPeriod`.
 */
export function expireTrack(track: Track, now: number, periodMs: number): Track {
  if (track.status === "unknown" || track.seenAt === null || track.isInheritedDown) return track;
  if (now - track.seenAt <= LEASE_PERIODS * periodMs) return track;

  const falls = countRecentFalls(track, now);
  return {
    ...track,
    status: "unknown",
    against: 0,
    since: now,
    reason: track.abstained ? track.reason : "no recent probe result",
    falls,
    provisional: false,
  };
}

/**
 * How many consecutive passes a target that is down needs at the time `at`. It grows with flapping
 * (K4).
 */
export function riseNeeded(track: Track, rule: Thresholds, at: number): number {
  // The first fall is free. Each further one doubles the run.
  const extra = Math.max(0, Math.ceil(countRecentFalls(track, at)) - 1);
  return Math.max(rule.rise, Math.min(RISE_MAX, rule.rise * 2 ** extra));
}

/** The target is still up, but its last round failed. */
export function isSuspect(track: Track): boolean {
  return track.status === "up" && track.against > 0;
}

/**
 * Returns a track for each of `keys`: the existing one, else an inherited one, else a new one.
 */
export function keepTracks(
  tracks: ReadonlyMap<string, Track>,
  keys: Iterable<string>,
  now: number,
  inherited: ReadonlyMap<string, Track> = new Map(),
): Map<string, Track> {
  const kept = new Map<string, Track>();
  for (const key of keys) {
    kept.set(key, tracks.get(key) ?? inherited.get(key) ?? newTrack(now));
  }
  return kept;
}

function changeStatus(track: Track, status: "up" | "down", at: number): Track {
  const falls = countRecentFalls(track, at);
  const turned = { ...track, status, since: at, provisional: false };
  if (status === "up") {
    const recoveredAt = track.fallen ? at : track.recoveredAt;
    return { ...turned, fallen: false, recoveredAt, falls };
  }

  // Only a change from up counts as a flap, not the first outcome of a target that was never up.
  const fell = track.status === "up" && !track.provisional ? 1 : 0;
  return { ...turned, fallen: true, falls: Math.min(FALLS_MAX, falls + fell) };
}

function countRecentFalls(track: Track, at: number): number {
  // One fall is forgotten in each FLAP_LEAK_MS since the status began.
  return Math.max(0, track.falls - Math.max(0, at - track.since) / FLAP_LEAK_MS);
}

function smoothRtt(track: Track, outcome: Outcome): number {
  if (track.rttMs === null || track.seenAt === null) return outcome.rttMs;
  const keep = RTT_LAMBDA ** ((outcome.at - track.seenAt) / RTT_INTERVAL_MS);
  return track.rttMs * keep + outcome.rttMs * (1 - keep);
}
