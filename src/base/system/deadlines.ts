// SPDX-License-Identifier: Apache-2.0
/**
 * Deadlines that are nearly always met, such as those of queries. All of a thread share one timer,
 * which stays when they are cleared. A timer for each would be set and stopped in the event loop
 * every time. They do not keep the thread alive.
 */
import { monotonicMs } from "./clock.ts";

/** The shortest wait, so that many deadlines are visited together. */
const STEP_MS = 10;

export interface Deadline {
  readonly dueMs: number;
  readonly onDue: () => void;
}

const deadlines = new Set<Deadline>();
let timer: NodeJS.Timeout | undefined;
let timerDueMs = Number.POSITIVE_INFINITY;

export function setDeadline(ms: number, onDue: () => void): Deadline {
  const now = monotonicMs();
  const deadline = { dueMs: now + ms, onDue };
  deadlines.add(deadline);
  if (deadline.dueMs < timerDueMs) setTimer(deadline.dueMs, now);
  return deadline;
}

export function clearDeadline(deadline: Deadline | null): void {
  if (deadline !== null) deadlines.delete(deadline);
}

function setTimer(dueMs: number, now: number): void {
  clearTimeout(timer);
  timerDueMs = dueMs;
  timer = setTimeout(runDueDeadlines, Math.max(dueMs - now, STEP_MS)).unref();
}

function runDueDeadlines(): void {
  const now = monotonicMs();
  const due: Deadline[] = [];
  let nextMs = Number.POSITIVE_INFINITY;
  for (const deadline of deadlines) {
    if (deadline.dueMs <= now) due.push(deadline);
    else nextMs = Math.min(nextMs, deadline.dueMs);
  }

  timerDueMs = Number.POSITIVE_INFINITY;
  if (nextMs < timerDueMs) setTimer(nextMs, now);
  // One of them may clear another.
  for (const deadline of due) if (deadlines.delete(deadline)) deadline.onDue();
}
