// SPDX-License-Identifier: Apache-2.0
/**
 * The type for the size of a zone, from which the memory budget (src/base/system/budget) estimates
 * the need of work on it.
 */

/** A zone or a part of it: its records, and the octets of their names and data. */
export interface Volume {
  readonly records: number;
  readonly octets: number;
}
