// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the store's entries of the Raft log to the store file. It has its own applied index, so
 * revisions and drains never wait for the store, and entries that arrive during a write are
 * combined in the next one. The file is "shared" while it is known to be the store of the cluster.
 * A `Place` has the index of the last entry that was read (`position`), and of the last one that
 * may have changed the revision (`fence`). A `begin` entry names the file with which the cluster's
 * store starts.
 *
 * Invariants
 *   A1  A shared file has exactly the entries up to the position. If the log no longer has the next
 *       entry, as after a snapshot has replaced it, the file stops being shared.
 *   A2  The log is compacted only up to the position that the file has on disk, as the mark
 *       (mark.ts) records it.
 */
import { lastIndex, type Log as RaftLog, termAt } from "../../state/raft/log.ts";
import type { Result } from "../../state/store/transaction.ts";
import type { Persist } from "../thread/disk.ts";
import type { StoreFile } from "./file.ts";
import { readMark, removeMark, writeMark } from "./mark.ts";
import { type Begin, type Place, readEntries } from "./raft-entries.ts";

export interface ApplierOptions {
  readonly stateFolder: string;
  readonly file: StoreFile;
  readonly log: RaftLog;
  /** The Raft id of this server, which changes with each new log. */
  readonly history: string;
  readonly persist: Persist;
  /** Called when a batch is committed and valid, before it is written. */
  readonly onAgreed: (id: string) => void;
  readonly onResults: (id: string, results: readonly Result[]) => void;
  /** Called when all valid batches of the terms before this one have been applied. */
  readonly onTerm: (term: number) => void;
}

/** Calls of its asynchronous methods must not overlap. */
export interface Applier {
  /** How far the log was read, also while the file is not shared. */
  place(): Place;
  /** True if the log was never compacted, and none of its entries so far has begun a store. */
  isNew(): boolean;
  /** There are signs that the cluster has had changes, even if the file is empty now. */
  hadChanges(): boolean;
  /** Applies the entries up to `last`, which are committed. */
  advance(last: number): Promise<void>;
  /** Declares that the file is the store of the cluster at this place. */
  share(place: Place): Promise<void>;
  /** Syncs the file and writes the mark, so that the log may be compacted (A2). */
  save(): Promise<void>;
}

export function createApplier(options: ApplierOptions): Applier {
  const { stateFolder, file, log, history, persist } = options;
  const start = (): Place => ({ position: log.snapshot.index, fence: log.snapshot.index });
  const marked = readMarkedPlace(options);
  let place = marked ?? start();
  // What the applier last knew. It differs from `file.isShared()` after the file was damaged or
  // replaced.
  let wasShared = marked !== null;
  let isNew = !wasShared;
  let hadChanges = (readMark(stateFolder)?.version ?? 0) > 0;
  if (wasShared) file.setShared(true);
  else removeMark(stateFolder);

  const save = ({ position, fence }: Place): Promise<void> =>
    persist(async () => {
      await file.sync();
      await writeMark(stateFolder, { history, position, fence, version: file.head().version });
    });

  const share = async (reached: Place): Promise<void> => {
    await save(reached);
    [place, wasShared, isNew] = [reached, true, false];
    file.setShared(true);
  };

  const unshare = (): void => {
    wasShared = false;
    removeMark(stateFolder);
    file.setShared(false);
  };

  // Applies a `begin` entry. The file becomes shared if it is the one that the entry describes.
  const applyBegin = async ({ head, version }: Begin, reached: Place): Promise<void> => {
    const localHead = file.head();
    isNew = false;

    // After a crash before the mark was written, the file already has the new version.
    const isDescribed =
      localHead.digest === head.digest && [head.version, version].includes(localHead.version);
    if (!isDescribed) return unshare();
    // An empty store needs no file, so none is created for it.
    if (version > 0 || localHead.position > 0)
      await persist(() => file.renumber(version, reached.position));
    await share(reached);
  };

  // Applies entries up to `last`, or up to a `begin` entry. Returns true in the latter case, since
  // more may follow.
  const applyEntries = async (last: number): Promise<boolean> => {
    // Start again if the log lacks the next entry (A1), or if the file was lost: the log may be
    // able to rebuild it.
    if (place.position < log.snapshot.index || wasShared !== file.isShared()) {
      unshare();
      place = start();
    }

    const reading = readEntries(log, place, last);
    const { position, fence } = reading;
    hadChanges ||= reading.batches.length > 0 || file.head().version > 0;
    const term = termAt(log, position) ?? 0;

    // After a restart the file may be ahead of the place, and has some of these entries already.
    const isMissing = (index: number): boolean => index > file.head().position;
    const batches = wasShared ? reading.batches.filter(({ index }) => isMissing(index)) : [];
    if (batches.length > 0) {
      for (const { id } of batches) options.onAgreed(id);
      const results = await persist(() => file.apply(batches, batches.at(-1)!.index));
      for (const [i, { id }] of batches.entries()) options.onResults(id, results[i]!);
    }

    // A shared file that is past the `begin` entry has applied it before.
    if (reading.begin !== null && (!wasShared || isMissing(position))) {
      await applyBegin(reading.begin, { position, fence });
    }

    place = { position, fence };
    options.onTerm(term);
    return reading.begin !== null;
  };

  return {
    place: () => place,
    isNew: () => isNew && log.snapshot.index === 0,
    hadChanges: () => hadChanges,
    async advance(last) {
      while (await applyEntries(last));
    },
    share,
    save: async () => (file.isShared() ? save(place) : undefined),
  };
}

/**
 * Returns the place at which to resume after a start; null if the file is not known to belong to
 * this log.
 */
function readMarkedPlace({ stateFolder, file, log, history }: ApplierOptions): Place | null {
  const mark = readMark(stateFolder);
  const { version, position } = file.head();
  if (mark?.history !== history || version < mark.version) return null;

  // The server has run without a cluster in between.
  if (position === 0 && version > 0) return null;

  // A log that has lost its end may get different entries at those indexes.
  const isInLog = Math.max(mark.position, position) <= lastIndex(log);
  return isInLog && mark.position >= log.snapshot.index ? mark : null;
}
