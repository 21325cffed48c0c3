// SPDX-License-Identifier: Apache-2.0
/** The size of a zone, as the memory budget counts it. */

/** A zone or a part of it: its records, and the octets of their names and data. */
export interface Volume {
  readonly records: number;
  readonly octets: number;
}
