// SPDX-License-Identifier: Apache-2.0
/** The SOA of the version in force, as a record of transfers. */

import type { RRset } from "../../../dns/zone/records.ts";
import { type servedZone, zoneSoa } from "../../../serving/table/zone-records.ts";
import type { TransferRecord } from "../../../serving/transfer/receive.ts";
import type { TransferContext } from "./context.ts";

/** Null if there is no such zone in the table, or it has no data. `find`: as served, or as received. */
export function soaInForce(
  { watch, memory }: Pick<TransferContext, "watch" | "memory">,
  apex: Uint8Array,
  find: typeof servedZone,
): TransferRecord | null {
  return watch.read((root) => {
    const header = find(memory.table, root, apex);
    return header === null ? null : recordOf(zoneSoa(memory.table, header));
  });
}

/** An RRset of one record. */
export function recordOf({ owner, type, ttl, rdatas }: RRset): TransferRecord {
  return { owner, type, ttl, rdata: rdatas[0]! };
}
