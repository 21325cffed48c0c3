// SPDX-License-Identifier: Apache-2.0
/**
 * Appends a list of any length to another one. `push(...more)` passes each element as an argument,
 * and throws a RangeError for more than some 120,000 elements.
 */
export function append<T>(list: T[], more: Iterable<T>): void {
  for (const element of more) list.push(element);
}
