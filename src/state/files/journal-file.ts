// SPDX-License-Identifier: Apache-2.0
/**
 * The journal of a zone on disk (format: src/serving/transfer/journal.ts).
 *
 * Writes are not forced to disk. After a power failure the last entries may be missing. The journal
 * then does not lead to the current zone, and begins anew, which costs the secondaries one full
 * transfer. An fsync would cost time with every edit of every zone.
 *
 * Invariants
 *   F1  The file is read up to its last valid entry, and truncated there before anything is
 *       appended.
 *   F2  A journal that cannot be read or written counts as empty: transfers are then full ones.
 */
import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  truncateSync,
} from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { sha256 } from "../../base/system/digest.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import {
  type Checksum,
  decodeEntry,
  encodeEntry,
  JOURNAL_HEAD,
  type JournalEntry,
  MARK_SIZE,
  readJournal,
  surplus,
} from "../../serving/transfer/journal.ts";
import type { TransferStep } from "../../serving/transfer/receive.ts";
import { type AppendLog, appendLog } from "./append-log.ts";

export interface JournalBounds {
  /** Octets of one journal. */
  readonly octetsMax: number;
  /** Versions that one journal reaches back. */
  readonly versionsMax: number;
}

export interface ZoneJournal {
  readonly entries: readonly JournalEntry[];
  /** Adds a step; drops the oldest ones if the journal exceeds its bounds. */
  append(step: TransferStep, mark: Uint8Array): void;
  /** The steps of some entries; null if they cannot be read. */
  read(entries: readonly JournalEntry[]): TransferStep[] | null;
  /** Begins anew, with nothing. */
  restart(): void;
}

const checksum: Checksum = sha256;

/** The file of a zone's journal in `folder`; the longest names would be no file names. */
export function journalPath(folder: string, apex: string): string {
  const plain = `${encodeURIComponent(apex)}jnl`;
  if (plain.length <= 200) return join(folder, plain);
  return join(folder, `${Buffer.from(sha256(Buffer.from(apex))).toString("hex")}.jnl`);
}

/** Removes the journals of all zones but `apexes`. */
export function sweepJournals(folder: string, apexes: readonly string[]): void {
  const wanted = new Set(apexes.map((apex) => journalPath(folder, apex)));
  try {
    for (const name of readdirSync(folder)) {
      const path = join(folder, name);
      if (name.endsWith(".jnl") && !wanted.has(path)) rmSync(path, { force: true });
    }
  } catch {
    // There is no folder, or it is read-only. A journal that is left only takes space.
  }
}

/** Opens the journal at `path`, or begins one. `onDamage` gets the reason if entries are lost. */
export function openJournal(
  path: string,
  bounds: JournalBounds,
  onDamage: (reason: string) => void,
): ZoneJournal {
  let entries: JournalEntry[] = [];
  const logOf = (size: number): AppendLog => appendLog(path, { size, isDurable: false });
  let file = logOf(0);
  const forget = (): void => {
    entries = [];
    file = logOf(0);
    try {
      file.remove();
    } catch {
      // The next entry replaces the file.
    }
  };
  /** F2: carries out a change of the file, or gives the journal up. */
  const attempt = (change: () => void): void => {
    try {
      change();
    } catch (error) {
      onDamage(reasonOf(error));
      forget();
    }
  };
  attempt(() => {
    if (!existsSync(path)) return;
    const index = readJournal(readFileSync(path), checksum);
    entries = [...index.entries];
    file = logOf(index.size);
    if (!index.damaged) return;
    onDamage("the end of the journal was damaged and has been removed");
    truncateSync(path, index.size);
  });

  const append = (step: TransferStep, mark: Uint8Array): void => {
    const octets = encodeEntry(step, mark, checksum);
    if (file.size === 0) file.rewrite(Buffer.concat([JOURNAL_HEAD, octets]));
    else file.append(octets);
    entries.push(entryOf(step, file.size - octets.length, octets.length, mark));
  };

  const dropOldest = (count: number): void => {
    const remaining = entries.slice(count);
    const from = remaining[0]?.at ?? file.size;
    file.rewrite(Buffer.concat([JOURNAL_HEAD, readFileSync(path).subarray(from, file.size)]));
    const shift = from - JOURNAL_HEAD.length;
    entries = remaining.map((entry) => ({ ...entry, at: entry.at - shift }));
  };

  return {
    get entries() {
      return entries;
    },
    append(step, mark) {
      attempt(() => {
        append(step, mark);
        const count = surplus(entries, bounds.octetsMax, bounds.versionsMax);
        if (count > 0) dropOldest(count);
      });
    },
    read: (wanted) => readSteps(path, wanted),
    restart: forget,
  };
}

function entryOf(step: TransferStep, at: number, size: number, mark: Uint8Array): JournalEntry {
  const [from, to] = [soaSerial(step.from.rdata), soaSerial(step.to.rdata)];
  return { from, to, at, size, mark: new Uint8Array(mark.subarray(0, MARK_SIZE)) };
}

/** Null if one of them cannot be read. */
function readSteps(path: string, entries: readonly JournalEntry[]): TransferStep[] | null {
  try {
    const fd = openSync(path, "r");
    try {
      const steps: TransferStep[] = [];
      for (const entry of entries) {
        const octets = new Uint8Array(entry.size);
        readSync(fd, octets, 0, octets.length, entry.at);
        const step = decodeEntry(octets, checksum);
        if (step === null) return null;
        steps.push(step);
      }
      return steps;
    } finally {
      closeSync(fd);
    }
  } catch {
    return null;
  }
}
