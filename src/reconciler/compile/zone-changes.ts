// SPDX-License-Identifier: Apache-2.0
/**
 * Finds and applies the changes that were made to a zone at run time: its rows in the store, and
 * the journal of updates that an earlier release has left. To "overlay" is to put them on top of
 * the records of the file. The result has a "basis", which names the file and the version of the
 * store that it was made from.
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
import { laterSerial, listFileRRsetsAt } from "../../state/merge/records/judge.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { applyRowsAndSerial, type OverlayInput } from "./apply-rows.ts";
import { isFault } from "./job-faults.ts";
import { findUnimportedJournalChanges, type ReadJournal, readJournal } from "./journal.ts";
import {
  getSharedStoreReader,
  type Overlaid,
  overlayRows,
  peekRows,
  type StoreJob,
} from "./stored-rows.ts";

/** The fields of a ZoneJob that matter here. */
interface Job {
  readonly apex: string;
  readonly file: string;
  readonly store?: StoreJob | undefined;
  /** The path of the journal of an earlier release, if the zone has one. */
  readonly updates?: string | null;
  /** The zone may be changed at run time. */
  readonly updatable?: boolean;
}

export interface Changes {
  readonly hasRows: boolean;
  readonly journal: ReadJournal | null;
  /**
   * The version of the store that last changed the zone (0 for none), and how often that store was
   * replaced by a copy. Versions are comparable only if `resets` is equal.
   */
  readonly version: number;
  readonly resets: number;
  /** The zone has, had or may get changes, so the digest of its file is needed. */
  readonly needsDigest: boolean;
}

/**
 * Finds out whether the zone has rows or a journal. `onSlow` is called before slow work, and may
 * throw to give up.
 */
export function findChanges(job: Job, onSlow: () => void): Changes | Fault {
  // The journal is read first, because it is moved away only after the store has its records.
  const journal = readJournalOrFault(job, onSlow);
  if (journal !== null && isFault(journal)) return journal;

  const store = findStoreJob(job);
  const head = store && catchStoreErrors(store, onSlow, () => peekRows(store, job.apex));
  if (head !== undefined && isFault(head)) return head;

  const { version = 0, resets = 0, file = null } = head ?? {};
  const needsDigest = version > 0 || journal !== null || job.updatable === true;
  return { hasRows: file !== null, journal, version, resets, needsDigest };
}

/** Applies the journal and the rows to the file, as far as `findChanges` has found any. */
export function applyChanges(
  job: Job,
  changes: Changes,
  file: OverlayInput,
  onSlow: () => void,
): Overlaid | Fault {
  const { hasRows, journal } = changes;
  const store = findStoreJob(job)!;
  if (journal !== null)
    return catchStoreErrors(store, onSlow, () => overlayJournal(store, journal, file));
  if (hasRows) return catchStoreErrors(store, onSlow, () => overlayRows(store, file, onSlow));
  return overlayNothing(file, changes);
}

/**
 * Returns the job's store, or else that of the state folder in which the journal lies. The import
 * of a journal may create the store after the job was made.
 */
function findStoreJob({ store, updates }: Job): StoreJob | undefined {
  return store ?? (updates ? { stateFolder: dirname(dirname(updates)) } : undefined);
}

/** The result for a zone that has no rows: its file as it is. */
function overlayNothing(
  file: OverlayInput,
  { version, resets }: Pick<Changes, "version" | "resets">,
): Overlaid {
  const { value, index, digest } = file;
  const soa = listFileRRsetsAt(file, value.apex).find(({ type }) => type === Type.SOA);
  const serial = soa === undefined ? 0 : soaSerial(soa.rdatas[0]!);
  const basis = { file: digest, version, resets, counter: null, serial };
  return { value, index, basis, overridden: [] };
}

/**
 * Returns the zone as it will be when the journal has been imported into the store, except for the
 * serial.
 */
function overlayJournal(store: StoreJob, read: ReadJournal, file: OverlayInput): Overlaid | Fault {
  const reader = getSharedStoreReader(store.stateFolder);
  return reader.consistently(() => {
    const head = peekRows(store, file.apex);
    const journal = findUnimportedJournalChanges(reader, read, file);
    const stored =
      head.file === null ? overlayNothing(file, head) : overlayRows(store, file, () => {});
    if (isFault(stored)) return stored;

    // `rest` is the part of the journal that the store does not have yet, or null.
    const { rest } = journal;
    if (rest === null) return { ...stored, basis: { ...stored.basis, journal } };

    // The result is not made from file and rows alone. So `file` in its basis is null, and it drops
    // `rebase`, the writes that would move the rows over to a changed file.
    const { rebase: _, ...basis } = stored.basis;
    const serial = rest.file.isSigned ? basis.serial : laterSerial(rest.serial, basis.serial);
    // Only outside a cluster does the journal win a conflict with a row.
    const isSingleServer = store.revision === undefined;
    const merged = [...mergeJournal(reader, rest, isSingleServer)];
    const rows = merged.flatMap((ownerRows) => ownerRows.rows);
    const zone = applyRowsAndSerial({ ...file, ...stored }, rows, serial);
    return { ...stored, ...zone, basis: { ...basis, file: null, serial, journal } };
  });
}

/** Turns an error of `read` into the fault that the store cannot be read. */
function catchStoreErrors<T>(
  { stateFolder }: StoreJob,
  onSlow: () => void,
  read: () => T,
): T | Fault {
  try {
    return read();
  } catch (error) {
    // If the error came from `onSlow`, this call throws it again.
    onSlow();
    const place = { file: join(stateFolder, STORE_FILE), line: 0, column: 0 };
    return fault("ZONE_STORE_UNREADABLE", place, `the store cannot be read: ${reasonOf(error)}`);
  }
}

function readJournalOrFault(
  { updates, file }: Job,
  onSlow: () => void,
): ReadJournal | Fault | null {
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
