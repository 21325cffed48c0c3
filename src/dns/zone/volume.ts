// SPDX-License-Identifier: Apache-2.0
/** Measures records for the estimates of the memory budget (src/base/system/budget/estimates.ts). */
import type { Volume } from "../../base/common/volume.ts";
import type { RRset } from "./records.ts";
import { RECORD_FILE_RDATA_SIZE, RECORD_SIZE_TYPE, RECORD_WORDS, type ZoneValue } from "./value.ts";

/**
 * Counts the records and octets of RRsets. An empty RRset counts as one record, since its deletion
 * is work too.
 */
export function measureVolume(sets: Iterable<Pick<RRset, "owner" | "rdatas">>): Volume {
  let [records, octets] = [0, 0];
  for (const { owner, rdatas } of sets) {
    // Further records of a set cost a fraction of the first.
    records += 1 + Math.max(0, rdatas.length - 1) / 4;
    octets += rdatas.reduce((sum, { length }) => sum + length, owner.length);
  }
  return { records, octets };
}

/**
 * Measures a scanned zone. It sums the records, because a scan in chunks leaves gaps in the buffer.
 */
export function measureScanned({ records, recordCount }: ZoneValue): Volume {
  let octets = 0;
  for (let word = 0; word < recordCount * RECORD_WORDS; word += RECORD_WORDS)
    octets +=
      (records[word + RECORD_SIZE_TYPE]! >>> 16) +
      (records[word + RECORD_FILE_RDATA_SIZE]! & 0xffff);
  return { records: recordCount, octets };
}
