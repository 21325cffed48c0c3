// SPDX-License-Identifier: Apache-2.0
/**
 * Checks records that come by API or UPDATE, in the steps in which a zone file is compiled: ALIAS records become
 * steered names, what does not fit into answers is found, and the rest is checked. `checkZone` alone would miss
 * the findings of the first two steps, and take a name with an ALIAS for one without addresses.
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
  const given = { zone: records, index: recordIndex, steered: indexSteered(owners) };
  const { zone, index, steered, faults } = steerAliases(given, { ...spelling, isLenient: true });

  // The zone is checked uncut: a request with too large an RRset can be refused without harm to other names.
  return [
    ...faults,
    ...fitZone(zone, index, steered).faults,
    ...checkZone(zone, index, steered, isExcerpt),
  ];
}
