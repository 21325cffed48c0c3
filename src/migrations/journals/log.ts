// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a journal of updates: the changes of a zone relative to its master file.
 *
 *   AZUPD01\n │ base 32 │ flushed 32 │ checksum 8 │ entry entry …      entries as for IXFR
 *
 * `base` is the digest of the master file to which the first entry applies. It shows whether the
 * file was edited by hand since. `flushed` is the digest of a file that already contains all entries;
 * zeros mean that there is none.
 */
import { sameOctets } from "../../base/common/octets.ts";
import { SERIAL_STEP_MAX, serialAdd, serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import { type Checksum, decodeEntry, isTorn, readEntries } from "../../serving/transfer/journal.ts";
import type { TransferStep } from "../../serving/transfer/receive.ts";

/** "AZUPD01\n" in ASCII. */
const MAGIC: Uint8Array = new Uint8Array([65, 90, 85, 80, 68, 48, 49, 10]);
const DIGEST_SIZE = 32;
/** The part of the head that its checksum, of 8 octets, covers. */
const SUMMED_SIZE = MAGIC.length + 2 * DIGEST_SIZE;
export const UPDATES_HEAD_SIZE: number = SUMMED_SIZE + 8;

export interface UpdateLog {
  /** The digest of the master file that the steps apply to. */
  readonly base: Uint8Array;
  /** The digest of a master file that already contains all steps; null if there is none. */
  readonly flushed: Uint8Array | null;
  readonly steps: readonly TransferStep[];
  /** The end of the last valid entry. Anything behind it is an interrupted write. */
  readonly size: number;
}

/**
 * Reads a journal, or returns the reason why it cannot be read completely. An interrupted last
 * write is no damage.
 */
export function readUpdates(octets: Uint8Array, checksum: Checksum): UpdateLog | string {
  const head = octets.subarray(0, UPDATES_HEAD_SIZE);
  if (head.length < UPDATES_HEAD_SIZE || !sameOctets(head.subarray(0, MAGIC.length), MAGIC)) {
    return "the file is not a journal of updates";
  }
  const sum = checksum(head.subarray(0, SUMMED_SIZE)).subarray(0, 8);
  if (!sameOctets(head.subarray(SUMMED_SIZE), sum)) return "the header of the journal is damaged";

  const index = readEntries(octets, UPDATES_HEAD_SIZE, checksum);
  // Only the last entry may be damaged, by an interrupted ("torn") write.
  if (index.damaged && !isTorn(octets, index.size)) {
    return `the entry at byte ${index.size} is damaged, and there are others after it`;
  }

  const steps: TransferStep[] = [];
  for (const { at, size } of index.entries) {
    const step = decodeEntry(octets.slice(at, at + size), checksum);
    if (step === null) return `the entry at byte ${at} is damaged`;
    steps.push(step);
  }

  const digestsAt = MAGIC.length;
  const flushed = octets.slice(digestsAt + DIGEST_SIZE, digestsAt + 2 * DIGEST_SIZE);
  return {
    base: octets.slice(digestsAt, digestsAt + DIGEST_SIZE),
    flushed: flushed.some((octet) => octet !== 0) ? flushed : null,
    steps,
    size: index.size,
  };
}

/**
 * The serial that was served for a journal with entries. `digest` and `serial` are those
 * of the present master file. If the file was edited, its gain in serial adds to that of the
 * journal: a journal from 10 to 13 and a file with 15 give 18. An edit
 * without a newer serial gets the journal's last serial plus 1.
 */
export function serialWithUpdates(
  { base, steps }: UpdateLog,
  digest: Uint8Array,
  serial: number,
): number {
  const [first, last] = [soaSerial(steps[0]!.from.rdata), soaSerial(steps.at(-1)!.to.rdata)];
  if (sameOctets(digest, base)) return last;
  const totalGain = ((serial - first) >>> 0) + ((last - first) >>> 0);
  const fits = serialNewer(serial, first) && totalGain <= SERIAL_STEP_MAX;
  return fits ? serialAdd(first, totalGain) : serialAdd(last, 1);
}
