// SPDX-License-Identifier: Apache-2.0
/** Measures records for the estimates of the memory budget (src/base/system/budget/estimates.ts). */
import type { Volume } from "../../base/common/volume.ts";
import type { RRset } from "./records.ts";
import { RECORD_FILE_RDATA_SIZE, RECORD_SIZE_TYPE, RECORD_WORDS, type ZoneValue } from "./value.ts";

/** An RRset without data counts as one record, since its deletion is work too. */
export function measureVolume(sets: Iterable<Pick<RRset, "owner" | "rdatas">>): Volume {
  let [records, octets] = [0, 0];
  for (const { owner, rdatas } of sets) {
    // Further records of a set cost a fraction of the first.
    records += 1 + Math.max(0, rdatas.length - 1) / 4;
    octets += rdatas.reduce((sum, { length }) => sum + length, owner.length);
  }
  return { records, octets };
}

/** A scanned zone. The length of its buffer would not do, since a scan in chunks leaves gaps there. */
export function measureScanned({ records, recordCount }: ZoneValue): Volume {
  let octets = 0;
  for (let at = 0; at < recordCount * RECORD_WORDS; at += RECORD_WORDS)
    octets +=
      (records[at + RECORD_SIZE_TYPE]! >>> 16) + (records[at + RECORD_FILE_RDATA_SIZE]! & 0xffff);
  return { records: recordCount, octets };
}
