// SPDX-License-Identifier: Apache-2.0
/**
 * The journal of accepted updates of releases 0.1.0 and 0.2.0: the changes of a zone relative to its
 * master file. It is only read, to be taken over (src/features/takeover).
 *
 *   AZUPD01\n │ base 32 │ flushed 32 │ checksum 8 │ entry entry …      entries as in journal.ts
 *
 * `base` is the digest of the master file to which the first entry applies. It shows whether the
 * file was edited by hand since. `flushed` is the digest of a file that already contains all entries;
 * zeros mean that there is none.
 */
import { sameOctets } from "../../base/common/octets.ts";
import { concat } from "../../dns/protocol/message.ts";
import { SERIAL_STEP_MAX, serialAdd, serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import { type Checksum, decodeEntry, isTorn, readEntries } from "./journal.ts";
import type { TransferStep } from "./receive.ts";

const MAGIC: Uint8Array = new Uint8Array([65, 90, 85, 80, 68, 48, 49, 10]);
export const DIGEST_SIZE = 32;
const SUMMED_SIZE = MAGIC.length + 2 * DIGEST_SIZE;
export const UPDATES_HEAD_SIZE: number = SUMMED_SIZE + 8;

export interface UpdateLog {
  /** Digest of the file that the steps stand on. */
  readonly base: Uint8Array;
  /** Digest of the file that has them all already; null if there is none. */
  readonly flushed: Uint8Array | null;
  readonly steps: readonly TransferStep[];
  /** Octets up to the end of the last sound entry: what lies behind was being written. */
  readonly size: number;
}

export function encodeUpdatesHead(
  base: Uint8Array,
  flushed: Uint8Array | null,
  checksum: Checksum,
): Uint8Array {
  const head = concat([MAGIC, base, flushed ?? new Uint8Array(DIGEST_SIZE)]);
  return concat([head, checksum(head).subarray(0, 8)]);
}

/** Reads a journal; in words why not, if it cannot be read as a whole. A torn end is no damage. */
export function readUpdates(octets: Uint8Array, checksum: Checksum): UpdateLog | string {
  const head = octets.subarray(0, UPDATES_HEAD_SIZE);
  if (head.length < UPDATES_HEAD_SIZE || !sameOctets(head.subarray(0, MAGIC.length), MAGIC)) {
    return "the file is not a journal of updates";
  }
  const sum = checksum(head.subarray(0, SUMMED_SIZE)).subarray(0, 8);
  if (!sameOctets(head.subarray(SUMMED_SIZE), sum)) return "the header of the journal is damaged";
  const index = readEntries(octets, UPDATES_HEAD_SIZE, checksum);
  if (index.damaged && !isTorn(octets, index.size)) {
    return `the entry at byte ${index.size} is damaged, and there are others after it`;
  }
  const steps: TransferStep[] = [];
  for (const { at, size } of index.entries) {
    const step = decodeEntry(octets.slice(at, at + size), checksum);
    if (step === null) return `the entry at byte ${at} is damaged`;
    steps.push(step);
  }
  const at = MAGIC.length;
  const flushed = octets.slice(at + DIGEST_SIZE, at + 2 * DIGEST_SIZE);
  return {
    base: octets.slice(at, at + DIGEST_SIZE),
    flushed: flushed.some((octet) => octet !== 0) ? flushed : null,
    steps,
    size: index.size,
  };
}

/**
 * The serial with which those releases served a journal with entries. `digest` and `serial` are those of
 * the file. They refused an edit without a newer serial; it gets the next one.
 */
export function serialWithUpdates(
  { base, steps }: UpdateLog,
  digest: Uint8Array,
  serial: number,
): number {
  const [first, last] = [soaSerial(steps[0]!.from.rdata), soaSerial(steps.at(-1)!.to.rdata)];
  if (sameOctets(digest, base)) return last;
  const step = ((serial - first) >>> 0) + ((last - first) >>> 0);
  const fits = serialNewer(serial, first) && step <= SERIAL_STEP_MAX;
  return fits ? serialAdd(first, step) : serialAdd(last, 1);
}
