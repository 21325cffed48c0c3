// SPDX-License-Identifier: Apache-2.0
/**
 * A value, or the faults that prevented it: the result type of all functions that read operator
 * input.
 */
import type { Fault } from "./faults.ts";

/** `value` is null exactly when at least one fault is an error. A value may come with warnings. */
export interface Result<T> {
  readonly value: T | null;
  readonly faults: readonly Fault[];
}

export function good<T>(value: T, warnings: readonly Fault[] = []): Result<T> {
  return { value, faults: warnings };
}

export function bad<T>(faults: readonly Fault[]): Result<T> {
  return { value: null, faults };
}
