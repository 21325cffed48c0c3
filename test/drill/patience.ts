// SPDX-License-Identifier: Apache-2.0
/** Waiting for a promise of the product. A wait ends as soon as the promise holds. */
import { availableParallelism, loadavg } from "node:os";
import { setTimeout as pause } from "node:timers/promises";

export type PromiseId =
  | "D1"
  | "D2"
  | "D3"
  | "D4"
  | "D5"
  | "D6"
  | "D7"
  | "D8"
  | "D9"
  | "D10"
  | "D11";

/** The product has not kept a promise. Any other error is a fault of the drill. */
export class Broken extends Error {
  readonly promise: PromiseId;
  /** The same for each repetition of the failure. */
  readonly claim: string;

  constructor(promise: PromiseId, claim: string, seen: string) {
    super(seen);
    this.promise = promise;
    this.claim = claim;
  }
}

/** What is wrong, or null. */
export type Objection = string | null;

/** Several times the longest timer of the drill's configuration. */
export const PATIENCE_MS = 30_000;
const POLL_MS = 100;
/** So that a broken promise is reported at all on a machine that is never idle. */
const SLOWDOWN_MAX = 20;

/** By how much other programs slow this machine down. */
export function slowdown(): number {
  return Math.min(SLOWDOWN_MAX, Math.max(1, loadavg()[0]! / availableParallelism()));
}

export async function eventually(
  promise: PromiseId,
  claim: string,
  check: () => Promise<Objection> | Objection,
  patienceMs = PATIENCE_MS,
): Promise<void> {
  const start = performance.now();
  for (;;) {
    // Taken before the check, so that a slow check is repeated once after the deadline.
    const isLate = performance.now() - start > patienceMs * slowdown();
    const objection = await check();
    if (objection === null) return;
    if (isLate) throw new Broken(promise, claim, objection);
    await pause(POLL_MS);
  }
}

/** The first objection to any entry. */
export async function forAll<T>(
  list: readonly T[],
  check: (entry: T) => Promise<Objection> | Objection,
): Promise<Objection> {
  return (await Promise.all(list.map(check))).find((objection) => objection !== null) ?? null;
}
