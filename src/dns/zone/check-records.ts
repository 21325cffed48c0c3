// SPDX-License-Identifier: Apache-2.0
/**
 * Checks records that come by API or UPDATE, in the same three steps as a zone file: ALIAS records
 * become steered names, records that do not fit into answers are found, and `checkZone` runs.
 * `checkZone` alone would miss the findings of the first two steps, and would treat a name with an
 * ALIAS as having no addresses.
 */
import type { Fault } from "../../base/common/faults.ts";
import { type AliasSpelling, steerAliases } from "./aliases.ts";
import { checkZone } from "./check.ts";
import { fitZone } from "./fit.ts";
import type { ZoneIndex } from "./owner-index.ts";
import { indexSteered, type Steered } from "./steered.ts";
import type { ZoneValue } from "./value.ts";

/** As for the rows of the store: an ALIAS that cannot be followed is served as data, with a warning. */
export const AS_STORED: AliasSpelling = { isNamed: () => false, isNumbered: () => false };
/**
 * As if every ALIAS were written with its mnemonic, so that one that cannot be followed may be an
 * error.
 */
export const AS_NAMED: AliasSpelling = { ...AS_STORED, isNamed: () => true };

interface CheckOptions {
  readonly steered?: Steered;
  readonly spelling?: AliasSpelling;
  /** As for `checkZone`. */
  readonly isExcerpt?: boolean;
}

export function checkRecords(
  records: ZoneValue,
  recordIndex: ZoneIndex,
  { steered: owners = [], spelling = AS_STORED, isExcerpt = false }: CheckOptions,
): readonly Fault[] {
  const input = { zone: records, index: recordIndex, steered: indexSteered(owners) };
  const { zone, index, steered, faults } = steerAliases(input, { ...spelling, isLenient: true });

  // Nothing is removed before the check: a request with too large an RRset can be refused without
  // harm to other names.
  return [
    ...faults,
    ...fitZone(zone, index, steered).faults,
    ...checkZone(zone, index, steered, isExcerpt),
  ];
}
