// SPDX-License-Identifier: Apache-2.0
/**
 * The Raft log in memory: the entries after the last snapshot, and the members of the cluster
 * according to them.
 *
 * Invariants
 *   L1  Entries have consecutive indexes; the first one follows the snapshot.
 *   L2  A change of members applies as soon as its entry is appended, and no longer if that entry
 *       is removed. So every majority, before or after the change, includes a server that knows the
 *       change.
 *   L3  An entry is passed to the disk only once, unless it was replaced.
 */
import { assert } from "../../base/common/assert.ts";
import type { Entry, Members, SnapshotMeta } from "./types.ts";

export interface Log {
  snapshot: SnapshotMeta;
  entries: Entry[];
  /** The first index that has not been handed out for writing (L3). */
  unwritten: number;
  /** The last index that is on disk. */
  stable: number;
  /** The entries that change the members, oldest first. */
  changes: { readonly index: number; readonly members: Members }[];
  /** Changes whenever entries are replaced, so that late confirmations of the disk are ignored. */
  epoch: number;
}

export function createLog(snapshot: SnapshotMeta, entries: readonly Entry[]): Log {
  const log: Log = { snapshot, entries: [], unwritten: 0, stable: 0, changes: [], epoch: 0 };
  appendEntries(log, entries);
  log.stable = lastIndex(log);
  log.unwritten = log.stable + 1;
  return log;
}

export function lastIndex({ snapshot, entries }: Log): number {
  return snapshot.index + entries.length;
}

export function lastTerm(log: Log): number {
  return log.entries.at(-1)?.term ?? log.snapshot.term;
}

/** Returns null if the log lacks the entry: it is too new, or covered by the snapshot. */
export function termAt({ snapshot, entries }: Log, index: number): number | null {
  if (index === snapshot.index) return snapshot.term;
  return entries[index - snapshot.index - 1]?.term ?? null;
}

export function currentMembersOf({ changes, snapshot }: Log): Members {
  return changes.at(-1)?.members ?? snapshot.members;
}

/** Index of the entry that named the members in force. */
export function membersIndex({ changes, snapshot }: Log): number {
  return changes.at(-1)?.index ?? snapshot.index;
}

/** Appends entries, and first removes any existing ones from their first index on. */
export function appendEntries(log: Log, entries: readonly Entry[]): void {
  const first = entries[0];
  if (first === undefined) return;

  const { snapshot } = log;
  assert(
    first.index > snapshot.index && first.index <= lastIndex(log) + 1,
    "the entries would leave a gap in the Raft log",
  );

  if (first.index <= lastIndex(log)) log.epoch += 1;
  log.entries.length = first.index - snapshot.index - 1;
  log.changes = log.changes.filter(({ index }) => index < first.index);
  log.unwritten = Math.min(log.unwritten, first.index);
  log.stable = Math.min(log.stable, first.index - 1);

  for (const entry of entries) {
    log.entries.push(entry);
    if (entry.kind === "members") log.changes.push({ index: entry.index, members: entry.members });
  }
}

/**
 * Returns the entries from `index` on, up to about `octetsMax` bytes. It returns at least one if
 * there is any.
 */
export function entriesFrom(log: Log, index: number, octetsMax: number): readonly Entry[] {
  const from = index - log.snapshot.index - 1;
  let to = from;
  let octets = 0;
  while (to < log.entries.length && octets < octetsMax) {
    const entry = log.entries[to]!;
    octets += ENTRY_OCTETS + (entry.kind === "data" ? entry.data.length : 0);
    to += 1;
  }
  return log.entries.slice(from, to);
}

/** The approximate size of an entry without its data. */
const ENTRY_OCTETS = 32;

/** Describes a snapshot of the state at `index`. */
export function snapshotAt(log: Log, index: number): SnapshotMeta {
  const term = termAt(log, index);
  assert(
    term !== null && index <= log.stable,
    "the snapshot covers entries that are not in the Raft log",
  );
  const last = log.changes.findLast((change) => change.index <= index);
  return { index, term, members: last?.members ?? log.snapshot.members };
}

/** Forgets entries up to `index`, whose state is saved. */
export function compactLog(log: Log, index: number): void {
  const snapshot = snapshotAt(log, index);
  log.entries = log.entries.slice(index - log.snapshot.index);
  log.changes = log.changes.filter((change) => change.index > index);
  log.snapshot = snapshot;
}

/** Empties the log, and continues it after a snapshot. */
export function resetLog(log: Log, snapshot: SnapshotMeta): void {
  log.snapshot = snapshot;
  log.entries = [];
  log.changes = [];
  log.stable = snapshot.index;
  log.unwritten = snapshot.index + 1;
  log.epoch += 1;
}
