// SPDX-License-Identifier: Apache-2.0
/** RRsets as those that a transfer has in the place of steered names. */
import { withEntries } from "../../../src/base/common/packed-map.ts";
import { nameToText } from "../../../src/dns/protocol/names.ts";
import type { RRset } from "../../../src/dns/zone/records.ts";
import type { Flattened } from "../../../src/serving/transfer/hints.ts";

export function flattenedOf(rrsets: readonly RRset[]): Flattened {
  return withEntries(
    [],
    Map.groupBy(rrsets, ({ owner }) => nameToText(owner)),
  );
}
