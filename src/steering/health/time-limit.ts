// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses how long each attempt of a probe without `timeoutMs` waits. No fixed time is right: one that
 * lets a far or slow endpoint answer keeps a silent one in service for three times as long.
 *
 * So an attempt waits twice the usual time of its target, and the last one of a round is patient. A
 * round of a near target that has fallen silent takes 400 + 400 + 1,500 ms and two pauses. With the
 * default interval, its clients leave within 6 s.
 */
import type { ProbeSettings } from "../../base/common/probe.ts";

const EARLY_TIMEOUT_MS_MIN = 400;
const LAST_TIMEOUT_MS_MIN = 1500;
/** Slow enough that the time of a new connection is remembered until the next one is opened. */
const USUAL_DECAY = 0.95;

/** The usual time of a target, `failed` if its last round failed, or undefined before the first. */
export type Pace = number | "failed" | undefined;

/** `retry` counts from 0. */
export function chooseTimeoutMs(probe: ProbeSettings, pace: Pace, retry: number): number {
  const isLast = retry >= probe.retries;
  if (!probe.adaptsTimeout || pace === "failed") return probe.timeoutMs;
  if (pace === undefined) return isLast ? probe.timeoutMs : EARLY_TIMEOUT_MS_MIN;

  const leastMs = isLast ? LAST_TIMEOUT_MS_MIN : EARLY_TIMEOUT_MS_MIN;
  return Math.min(probe.timeoutMs, Math.max(leastMs, Math.round(2 * pace)));
}

/** A target that stays silent gets one long attempt in each round, so that no round is skipped. */
export function isRoundSpent(probe: ProbeSettings, pace: Pace, roundMs: number): boolean {
  return probe.adaptsTimeout === true && pace === "failed" && roundMs >= LAST_TIMEOUT_MS_MIN;
}

/** `attemptMs` is the time of the last attempt of a round, with its connection. */
export function updatePace(pace: Pace, hasPassed: boolean, attemptMs: number): Pace {
  if (!hasPassed) return "failed";
  return typeof pace === "number" ? Math.max(attemptMs, pace * USUAL_DECAY) : attemptMs;
}
