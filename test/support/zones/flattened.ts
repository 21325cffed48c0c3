// SPDX-License-Identifier: Apache-2.0
/** RRsets as those that a transfer has in the place of steered names. */
import { withEntries } from "../../../src/base/packed-map.ts";
import { nameToText } from "../../../src/dns/names.ts";
import type { Flattened } from "../../../src/transfer/hints.ts";
import type { RRset } from "../../../src/zone/records.ts";

export function flattenedOf(rrsets: readonly RRset[]): Flattened {
  return withEntries(
    [],
    Map.groupBy(rrsets, ({ owner }) => nameToText(owner)),
  );
}
