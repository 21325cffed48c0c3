// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the rows of the store (records changed by the API or UPDATE) on top of a zone that was
 * read from its file, or of an empty zone, and chooses the serial. The rows of a zone belong to one
 * version of its file.
 *
 * Invariants
 *   same-everywhere  The result depends on the file and on one version of the store, so it is the same on all
 *       servers. Only `floor` is an exception.
 *   rows-follow-file  With the file that they belong to, all rows apply. With another file,
 *       src/state/merge/records decides, and the result includes the writes for the store (the rebase).
 *   no-earlier-file  A file of an earlier revision than the rows gives no result, since it is not a later change. It
 *       would take the next serial, which the cluster uses for other records.
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { createSteeredTypes, type Steered } from "../../dns/zone/steered.ts";
import type { Rebase, ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import { isChallengeName } from "../../state/merge/records/export-line.ts";
import {
  computeServedSerial,
  isSignedFile,
  laterSerial,
  readFileSerial,
  type ScannedFile,
} from "../../state/merge/records/zone-file.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { openServedStore, type StoreReader } from "../../state/store/reader.ts";
import { nextCount } from "../../state/store/transaction.ts";
import {
  readRRsetRows,
  readZoneHead,
  type ZoneHead,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { applyRowsAndSerial, type OverlayInput } from "./apply-rows.ts";
import { type Rebased, rebaseRows } from "./stored-rebase.ts";

export interface StoreJob {
  readonly stateFolder: string;
  /** In a cluster: the revision that this server has loaded. */
  readonly revision?: number | undefined;
  /** That revision has the files of an earlier one. */
  readonly isRollback?: boolean | undefined;
  readonly floor?: SerialFloor | undefined;
}

/**
 * A version of the zone that is served, but whose serial is not stored yet. `file` is the digest of
 * its file, and `counter` the serial that the store had then. A version with other records must get
 * a later serial.
 */
export type SerialFloor = Pick<ZoneBasis, "file" | "counter" | "serial">;

export interface Overlaid extends ScannedFile {
  readonly basis: ZoneBasis;
  /** The RRsets whose rows the file overrides, as "name TYPE". */
  readonly overridden: readonly string[];
  readonly warnings?: Rebased["warnings"];
}

const readers = new Map<string, StoreReader>();

/**
 * Returns this thread's connection to the store. It closes in the next microtask, so the zones of a
 * batch share it and an idle thread has none.
 */
export function getSharedStoreReader(stateFolder: string): StoreReader {
  const existing = readers.get(stateFolder);
  if (existing !== undefined) return existing;

  const reader = openServedStore(stateFolder);
  readers.set(stateFolder, reader);
  queueMicrotask(() => {
    readers.delete(stateFolder);
    reader.close();
  });
  return reader;
}

/** `resets` changes when the store is replaced, and is 0 for a zone that it has never had. Throws if it cannot be read. */
export function peekRows({ stateFolder }: StoreJob, apex: string): ZoneHead & { resets: number } {
  const reader = getSharedStoreReader(stateFolder);
  return reader.consistently(() => {
    const head = readZoneHead(reader, zoneScope(apex));
    return { ...head, resets: head.version === 0 ? 0 : reader.head().resets };
  });
}

/**
 * Applies the zone's rows to its file, and chooses the serial. If the file is not the one that the
 * rows belong to, they are merged with it first. Throws if the store cannot be read. `onMany` is
 * called before a great many rows are read.
 */
export function overlayRows(
  job: StoreJob,
  file: OverlayInput,
  onMany: () => void,
): Overlaid | Fault {
  const reader = getSharedStoreReader(job.stateFolder);
  return reader.consistently(() => {
    const head = peekRows(job, file.apex);
    const scope = zoneScope(file.apex);
    const fileSerial = readFileSerial(file) ?? head.serial;
    // `head.file` names the file that the rows belong to, and is null for a zone without rows.
    const isFileChanged = head.file !== null && head.file.digest !== file.digest;

    const revisionFault = isFileChanged ? refuseEarlierFile(job, head, file.apex) : null;
    if (revisionFault !== null) return revisionFault;

    const rebased: Rebased = isFileChanged
      ? mergeWithFile(reader, head, { ...file, isRollback: job.isRollback }, onMany)
      : { servedRows: readRRsetRows(reader, scope, onMany), overridden: [], dropped: [] };
    const { servedRows, overridden, warnings, ...writes } = rebased;

    // A file that is signed elsewhere keeps its serial.
    const serial = isSignedFile(file)
      ? fileSerial
      : chooseSerial(head, file.digest, fileSerial, job);
    const { value, index } = applyRowsAndSerial(file, servedRows, serial);

    const { version, resets } = head;
    // `counter` is the serial in the store, and `serial` the one to serve.
    const counter = head.file === null ? null : head.serial;
    const basis = { file: file.digest, version, resets, counter, serial };
    const rebase: Rebase = { fileSerial, ...writes };
    // With the same file, the store still needs a write if `floor` has raised the serial.
    const needsWrite = isFileChanged || (counter ?? fileSerial) !== serial;
    return { value, index, overridden, warnings, basis: needsWrite ? { ...basis, rebase } : basis };
  });
}

function refuseEarlierFile(job: StoreJob, head: ZoneHead, apex: string): Fault | null {
  const revision = head.file?.revision ?? 0;
  // A server outside a cluster has no revision, so its file is never earlier.
  const isFileEarlier = revision > (job.revision ?? revision);
  if (!isFileEarlier) return null;

  const detail = `the records of ${apex} belong to the file of revision ${revision}, which is not loaded here yet`;
  return fault("ZONE_AWAITS_REVISION", { file: STORE_FILE, line: 0, column: 0 }, detail);
}

function mergeWithFile(
  reader: StoreReader,
  head: ZoneHead,
  file: OverlayInput,
  onMany: () => void,
): Rebased {
  // A flush writes the served zone into its file, and first notes the digest of that in `flushed`.
  const isFlushed = head.file?.flushed === file.digest;
  const changedFile = { ...file, isUnexported: createUnexportedTest(file.steered) };
  return rebaseRows({ reader, scope: zoneScope(file.apex), file: changedFile, isFlushed, onMany });
}

/** Returns a test for the rows that an export leaves out: those that steering hides, and ACME challenges. */
export function createUnexportedTest(steered: Steered): (row: RRset) => boolean {
  let types: ReturnType<typeof createSteeredTypes> | undefined;
  return ({ owner, type }) => {
    types ??= createSteeredTypes(steered);
    return isChallengeName(owner) || isSteeredAway(types.typesOf(owner), type);
  };
}

/**
 * Returns the serial that follows from the file and the store. With a `floor` it is at least the
 * floor's serial if the records are the same, and at least the one after it if they differ.
 *
 * Example: the store has serial 7, and an edited file is served with 8, the floor. If the file is
 * edited again before 8 is stored, the store alone would give 8 once more. The floor makes it 9.
 */
function chooseSerial(head: ZoneHead, digest: string, inFile: number, { floor }: StoreJob): number {
  const serial = computeServedSerial(head, { digest, serial: inFile });
  if (floor === undefined) return serial;

  // The records are those of the floor if the file is the same, and either the rows belong to that
  // file already, or the store's serial has not moved since.
  const hasSameRows =
    head.file === null
      ? floor.counter === null
      : head.file.digest === digest || floor.counter === head.serial;
  const hasSameRecords = floor.file === digest && hasSameRows;
  return laterSerial(serial, hasSameRecords ? floor.serial : nextCount(floor.serial));
}
