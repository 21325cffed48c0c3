// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the store's entries of the Raft log to the file. It has a position of its own in the log, so
 * revisions and drains never wait for the store, and entries that arrive during a write share the next one.
 *
 * Invariants
 *   A1  A shared file has exactly the entries up to the position. If the log no longer has the next one,
 *       the file stops being shared: an earlier version has compacted it, or a snapshot has replaced it.
 *   A2  The log is compacted only behind what the file has on disk, as the mark records it.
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
  /** The id of this server, which is another one with each new log. */
  readonly history: string;
  readonly persist: Persist;
  /** The batch counts, and is being written. */
  readonly onAgreed: (id: string) => void;
  readonly onResults: (id: string, results: readonly Result[]) => void;
  /** All batches of earlier terms that count were applied. */
  readonly onTerm: (term: number) => void;
}

/** Its asynchronous methods are to be called one after the other. */
export interface Applier {
  /** How far the log was read, also while the file is not shared. */
  place(): Place;
  /** The log has all its entries, and none so far has begun a store. */
  isNew(): boolean;
  /** There are signs that the cluster has had changes, even if the file is empty now. */
  hadChanges(): boolean;
  /** Applies the entries up to `last`, which are committed. */
  advance(last: number): Promise<void>;
  /** The file is now the store of the cluster at this place. */
  share(place: Place): Promise<void>;
  /** A2. */
  save(): Promise<void>;
}

export function createApplier(options: ApplierOptions): Applier {
  const { stateFolder, file, log, history, persist } = options;
  const start = (): Place => ({ position: log.snapshot.index, fence: log.snapshot.index });
  const marked = markedPlace(options);
  let place = marked ?? start();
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
  const share = async (at: Place): Promise<void> => {
    await save(at);
    [place, wasShared, isNew] = [at, true, false];
    file.setShared(true);
  };
  const unshare = (): void => {
    wasShared = false;
    removeMark(stateFolder);
    file.setShared(false);
  };
  const begin = async ({ head, version }: Begin, at: Place): Promise<void> => {
    const own = file.head();
    isNew = false;
    // It has the new version already after a crash before the mark.
    const isMeant = own.digest === head.digest && [head.version, version].includes(own.version);
    if (!isMeant) return unshare();
    if (version > 0 || own.position > 0) await persist(() => file.renumber(version, at.position));
    await share(at);
  };
  const step = async (last: number): Promise<boolean> => {
    // A1. A file that was lost may be made again from the log.
    if (place.position < log.snapshot.index || wasShared !== file.isShared()) {
      unshare();
      place = start();
    }
    const reading = readEntries(log, place, last);
    const { position, fence } = reading;
    hadChanges ||= reading.batches.length > 0 || file.head().version > 0;
    const term = termAt(log, position) ?? 0;
    const isMissing = (index: number): boolean => index > file.head().position;
    const batches = wasShared ? reading.batches.filter(({ index }) => isMissing(index)) : [];
    if (batches.length > 0) {
      for (const { id } of batches) options.onAgreed(id);
      const results = await persist(() => file.apply(batches, batches.at(-1)!.index));
      for (const [i, { id }] of batches.entries()) options.onResults(id, results[i]!);
    }
    if (reading.begin !== null && (!wasShared || isMissing(position))) {
      await begin(reading.begin, { position, fence });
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
      while (await step(last));
    },
    share,
    save: async () => (file.isShared() ? save(place) : undefined),
  };
}

/** Where to go on after a start; null if the file is not known to belong to this log. */
function markedPlace({ stateFolder, file, log, history }: ApplierOptions): Place | null {
  const mark = readMark(stateFolder);
  const { version, position } = file.head();
  if (mark?.history !== history || version < mark.version) return null;
  // It was a single server meanwhile.
  if (position === 0 && version > 0) return null;
  // A log that has lost its end may get other entries there.
  const isInLog = Math.max(mark.position, position) <= lastIndex(log);
  return isInLog && mark.position >= log.snapshot.index ? mark : null;
}
