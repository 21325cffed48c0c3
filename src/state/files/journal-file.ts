// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the journal of a zone on disk: the differences between its recent versions, from which
 * IXFR is served. src/serving/transfer/journal.ts has the format.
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
  countSurplusEntries,
  decodeEntry,
  encodeEntry,
  JOURNAL_HEAD,
  type JournalEntry,
  MARK_SIZE,
  readJournal,
} from "../../serving/transfer/journal.ts";
import type { TransferStep } from "../../serving/transfer/receive.ts";
import { type AppendLog, createAppendLog } from "./append-log.ts";

export interface JournalBounds {
  readonly octetsMax: number;
  readonly versionsMax: number;
}

export interface ZoneJournal {
  readonly entries: readonly JournalEntry[];
  /**
   * Adds a step; drops the oldest ones if the journal exceeds its bounds. `mark` is the digest that
   * marks the version.
   */
  append(step: TransferStep, mark: Uint8Array): void;
  /** The steps of some entries; null if they cannot be read. */
  read(entries: readonly JournalEntry[]): TransferStep[] | null;
  /** Empties the journal. */
  restart(): void;
}

const checksum: Checksum = sha256;

/**
 * Returns the file of a zone's journal in `folder`. A name that is too long for a file is replaced
 * by its hash.
 */
export function journalPath(folder: string, apex: string): string {
  // An apex ends with a dot, so this ends in `.jnl`.
  const plain = `${encodeURIComponent(apex)}jnl`;
  if (plain.length <= 200) return join(folder, plain);
  return join(folder, `${Buffer.from(sha256(Buffer.from(apex))).toString("hex")}.jnl`);
}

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
  const createLog = (size: number): AppendLog => createAppendLog(path, { size, isDurable: false });
  let file = createLog(0);

  const discardJournal = (): void => {
    entries = [];
    file = createLog(0);
    try {
      file.remove();
    } catch {
      // The next entry replaces the file.
    }
  };

  const tryOrDiscard = (change: () => void): void => {
    try {
      change();
    } catch (error) {
      onDamage(reasonOf(error));
      discardJournal();
    }
  };

  tryOrDiscard(() => {
    if (!existsSync(path)) return;
    const index = readJournal(readFileSync(path), checksum);
    entries = [...index.entries];
    file = createLog(index.size);
    if (!index.damaged) return;
    onDamage("the end of the journal was damaged and has been removed");
    truncateSync(path, index.size);
  });

  const appendEntry = (step: TransferStep, mark: Uint8Array): void => {
    const octets = encodeEntry(step, mark, checksum);
    if (file.size === 0) file.rewrite(Buffer.concat([JOURNAL_HEAD, octets]));
    else file.append(octets);
    entries.push(createEntry(step, file.size - octets.length, octets.length, mark));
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
      tryOrDiscard(() => {
        appendEntry(step, mark);
        const count = countSurplusEntries(entries, bounds.octetsMax, bounds.versionsMax);
        if (count > 0) dropOldest(count);
      });
    },
    read: (wanted) => readSteps(path, wanted),
    restart: discardJournal,
  };
}

function createEntry(step: TransferStep, at: number, size: number, mark: Uint8Array): JournalEntry {
  const [from, to] = [soaSerial(step.from.rdata), soaSerial(step.to.rdata)];
  return { from, to, at, size, mark: new Uint8Array(mark.subarray(0, MARK_SIZE)) };
}

/** Returns null if any of the entries cannot be read. */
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
