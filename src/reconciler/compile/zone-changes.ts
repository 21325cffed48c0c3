// SPDX-License-Identifier: Apache-2.0
/**
 * Finds and applies what was changed in a zone at run time: its rows in the store, and the journal that an
 * earlier version has left.
 *
 * Invariant
 *   C1  If either cannot be read, the zone is not compiled. Its file alone would be a version that has
 *       lost acknowledged changes.
 */
import { dirname, join } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import { mergeJournal } from "../../state/merge/records/journal.ts";
import { laterSerial, rrsetsAt } from "../../state/merge/records/judge.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { type ReadJournal, readJournal, restOfJournal } from "./journal.ts";
import {
  type Overlaid,
  type OverlayInput,
  overlayRows,
  peekRows,
  readerOf,
  type StoreJob,
  withRows,
} from "./stored-rows.ts";

/** The fields of a ZoneJob that matter here. */
interface Job {
  readonly apex: string;
  readonly file: string;
  readonly store?: StoreJob | undefined;
  readonly updates?: string | null;
  readonly updatable?: boolean;
}

export interface Changes {
  readonly hasRows: boolean;
  readonly journal: ReadJournal | null;
  /** As in a ZoneBasis. */
  readonly version: number;
  readonly resets: number;
  /** The zone has changes, has had some or may get some, so it matters which file it is made from. */
  readonly needsDigest: boolean;
}

/** `onSlow` as for compileZone. */
export function findChanges(job: Job, onSlow: () => void): Changes | Fault {
  // In this order: a journal is moved away only when the store has its records.
  const journal = journalOf(job, onSlow);
  if (journal !== null && "key" in journal) return journal;
  const store = storeOf(job);
  const head = store && guarded(store, onSlow, () => peekRows(store, job.apex));
  if (head !== undefined && "key" in head) return head;
  const { version = 0, resets = 0, file = null } = head ?? {};
  const needsDigest = version > 0 || journal !== null || job.updatable === true;
  return { hasRows: file !== null, journal, version, resets, needsDigest };
}

export function applyChanges(
  job: Job,
  changes: Changes,
  file: OverlayInput,
  onSlow: () => void,
): Overlaid | Fault {
  const { hasRows, journal } = changes;
  const store = storeOf(job)!;
  if (journal !== null) return guarded(store, onSlow, () => withJournal(store, journal, file));
  if (hasRows) return guarded(store, onSlow, () => overlayRows(store, file, onSlow));
  return bare(file, changes);
}

/** The takeover of a journal may create the store after the job was made. */
function storeOf({ store, updates }: Job): StoreJob | undefined {
  return store ?? (updates ? { stateFolder: dirname(dirname(updates)) } : undefined);
}

function bare(
  file: OverlayInput,
  { version, resets }: Pick<Changes, "version" | "resets">,
): Overlaid {
  const { value, index, digest } = file;
  const soa = rrsetsAt(file, value.apex).find(({ type }) => type === Type.SOA);
  const serial = soa === undefined ? 0 : soaSerial(soa.rdatas[0]!);
  const basis = { file: digest, version, resets, counter: null, serial };
  return { value, index, basis, overridden: [] };
}

/** The zone as it will be when the store has the journal, but for the serial. */
function withJournal(store: StoreJob, read: ReadJournal, file: OverlayInput): Overlaid | Fault {
  const reader = readerOf(store.stateFolder);
  return reader.consistently(() => {
    const head = peekRows(store, file.apex);
    const journal = restOfJournal(reader, read, file);
    const stored = head.file === null ? bare(file, head) : overlayRows(store, file, () => {});
    if ("key" in stored) return stored;
    const { rest } = journal;
    if (rest === null) return { ...stored, basis: { ...stored.basis, journal } };
    const { rebase: _, ...basis } = stored.basis;
    const serial = rest.file.isSigned ? basis.serial : laterSerial(rest.serial, basis.serial);
    const merged = [...mergeJournal(reader, rest, store.revision === undefined)];
    const rows = merged.flatMap((one) => one.rows);
    const zone = withRows({ ...file, ...stored }, rows, serial);
    return { ...stored, ...zone, basis: { ...basis, file: null, serial, journal } };
  });
}

function guarded<T>({ stateFolder }: StoreJob, onSlow: () => void, read: () => T): T | Fault {
  try {
    return read();
  } catch (error) {
    // If it was `onSlow` that has thrown, it does so again.
    onSlow();
    const place = { file: join(stateFolder, STORE_FILE), line: 0, column: 0 };
    return fault("ZONE_STORE_UNREADABLE", place, `the store cannot be read: ${reasonOf(error)}`);
  }
}

function journalOf({ updates, file }: Job, onSlow: () => void): ReadJournal | Fault | null {
  if (updates === undefined || updates === null) return null;
  onSlow();
  const broken = (detail: string): Fault =>
    fault("ZONE_UPDATES_BROKEN", { file: updates, line: 0, column: 0 }, `${file}: ${detail}`);
  try {
    const journal = readJournal(updates);
    return typeof journal === "string" ? broken(journal) : journal;
  } catch (error) {
    return broken(reasonOf(error));
  }
}
