// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the current SOA record of a zone from the table, in the record format that zone transfers
 * use.
 */

import type { RRset } from "../../../dns/zone/records.ts";
import { type servedZone, zoneSoa } from "../../../serving/table/zone-records.ts";
import type { TransferRecord } from "../../../serving/transfer/receive.ts";
import type { TransferContext } from "./context.ts";

/**
 * Returns null if the table has no such zone, or no data for it. `find` selects the zone as served
 * or as received.
 */
export function readSoaInForce(
  { watch, memory }: Pick<TransferContext, "watch" | "memory">,
  apex: Uint8Array,
  find: typeof servedZone,
): TransferRecord | null {
  return watch.read((root) => {
    const header = find(memory.table, root, apex);
    return header === null ? null : rrsetToTransferRecord(zoneSoa(memory.table, header));
  });
}

/** Converts an RRset of one record. */
export function rrsetToTransferRecord({ owner, type, ttl, rdatas }: RRset): TransferRecord {
  return { owner, type, ttl, rdata: rdatas[0]! };
}
