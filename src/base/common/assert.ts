// SPDX-License-Identifier: Apache-2.0
/**
 * Assertions. A failed one throws a `Breach`: an error that only a bug in the program can cause.
 *
 * Assertions are active in production. A thread that breaks one dies and is restarted, while the
 * others continue to answer from the table. Continuing with a wrong offset would give wrong answers
 * instead. Bad input is never a breach: it is a Refusal (a verdict) or a Fault (`faults.ts`).
 */

/** The program is wrong. Never caught except by the supervisor. */
export class Breach extends Error {
  override name = "Breach";
}

/** Throws a Breach unless `condition` holds. */
export function assert(condition: boolean, message = "assertion failed"): asserts condition {
  if (!condition) throw new Breach(message);
}

/** For the `default` of a switch over a union: the compiler proves that it cannot be reached. */
export function unreachable(value: never): never {
  throw new Breach(`unreachable: ${String(value)}`);
}
