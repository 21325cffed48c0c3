// SPDX-License-Identifier: Apache-2.0
/** Reads single RRsets of a parsed zone file, and chooses the serial with which that file is served. */

import { Type, typeText } from "../../../dns/protocol/iana.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import { rrsetEnd, rrsetValue, type ZoneIndex } from "../../../dns/zone/owner-index.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { serialNewer, soaSerial } from "../../../dns/zone/serial.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";
import { nextCount } from "../../store/transaction.ts";
import type { ZoneHead } from "../../store/zone-rows.ts";

/** A parsed zone file: its records, and their index by owner. */
export interface ScannedFile {
  readonly value: ZoneValue;
  readonly index: ZoneIndex;
}

/** Returns the serial in the file's SOA, or null if it has none. */
export function readFileSerial(file: ScannedFile): number | null {
  const soa = listFileRRsetsAt(file, file.value.apex).find(({ type }) => type === Type.SOA);
  return soa === undefined ? null : soaSerial(soa.rdatas[0]!);
}

/** A signed file takes no rows and keeps its serial, since either change would break its signatures. */
export function isSignedFile(file: ScannedFile): boolean {
  return listFileRRsetsAt(file, file.value.apex).some(({ type }) => type === Type.RRSIG);
}

export function listFileRRsetsAt({ value, index }: ScannedFile, owner: Uint8Array): RRset[] {
  const ownerIndex = index.find(owner, 0, owner.length);
  const rrsets: RRset[] = [];
  if (ownerIndex < 0) return rrsets;

  // The records of an owner are adjacent in the index. Each round takes those of one type.
  for (let from = index.start[ownerIndex]!; from < index.start[ownerIndex + 1]!; ) {
    const to = rrsetEnd(value, index, ownerIndex, from);
    rrsets.push(rrsetValue(value, index, from, to));
    from = to;
  }
  return rrsets;
}

export const rrsetText = ({ owner, type }: Pick<RRset, "owner" | "type">): string =>
  `${nameToText(owner)} ${typeText(type)}`;

/**
 * Returns the serial with which a file is served. An unchanged file keeps the zone's current serial. A changed one gets its
 * own serial or the current one plus 1, whichever is newer.
 */
export function computeServedSerial(
  { file, serial: currentSerial }: Pick<ZoneHead, "file" | "serial">,
  { digest, serial }: { readonly digest: string; readonly serial: number },
): number {
  // `file` is the one that the zone's rows belong to. A zone without rows has no serial in the store.
  if (file === null) return serial;
  // A flush writes the served zone into its file. `flushed` is the digest of that file, which is no
  // change if it has the current serial.
  const isSameFile =
    file.digest === digest || (file.flushed === digest && serial === currentSerial);
  return isSameFile ? currentSerial : laterSerial(serial, nextCount(currentSerial));
}

/** Returns `b` unless `a` is newer. */
export const laterSerial = (a: number, b: number): number => (serialNewer(a, b) ? a : b);
