// SPDX-License-Identifier: Apache-2.0
/**
 * Imports the journal of one zone into the store. A journal is the file in which releases 0.1.0 and
 * 0.2.0 kept dynamic updates. Until the import it is served on top of the zone
 * (src/reconciler/compile/journal.ts). Its `mark` identifies it by a digest, and is stored with the
 * import. Its `rest` is the part that neither the store nor the zone file has yet.
 *
 * Invariants
 *   J1  The records, the serial, and the mark that the journal is imported are one transaction.
 *       Changes that lose a conflict are on disk before it, and the journal is moved away after it.
 *       So a crash at any point repeats or loses nothing.
 *   J2  Of two changes that contradict each other, a cluster keeps the one that it has. On a single server
 *       the journal is the later one: an old version has written it after the store.
 *   J3  In a cluster the serial rises above that of the journal and of the store, since other servers have
 *       used these numbers for other records.
 *   J4  A follower cannot write. It keeps its journal until the cluster has the same records or the
 *       operator gives them up, and in any case until the cluster has a higher serial.
 */
import { renameSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { makeFolder } from "../../base/system/folder.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import type { Prepared } from "../../reconciler/desired/store.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { updatesPath } from "../../state/files/updates-file.ts";
import { syncFolder } from "../../state/files/write-file.ts";
import { mergeJournal } from "../../state/merge/records/journal.ts";
import { computeServedSerial, laterSerial } from "../../state/merge/records/judge.ts";
import type { Merged } from "../../state/store/journal-merge.ts";
import {
  type JournalMark,
  type JournalRest,
  markKey,
  putMark,
} from "../../state/store/journal-rows.ts";
import { nextCount, type Write } from "../../state/store/transaction.ts";
import {
  FILE_KEY,
  ownerKeys,
  putFile,
  putRRset,
  putSerial,
  readZoneHead,
  SERIAL_KEY,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { formatUnmergedRRset, type Unmerged } from "./unmerged.ts";

/** The folder for imported journals, below the state folder. Nothing reads them. */
const TAKEN_FOLDER = "updates.taken";
/** How many owner names are merged before the thread does other work. */
const OWNERS_AT_ONCE = 500;

/** The context that the steps of this feature share. */
export interface Takeover {
  readonly host: Host;
  /** The files that list for the operator what could not be merged. */
  readonly unmerged: Unmerged;
  readonly isFollower: boolean;
  /** On a follower, by zone: the serial that the cluster has to exceed. */
  readonly serials: Map<string, number>;
  /**
   * On a follower, by zone: the unimported part of the journal for which its file in `unmerged` was
   * last written.
   */
  readonly shown: Map<string, JournalRest>;
}

/**
 * Returns true when the journal is gone, and false if it has to wait. Rejects with the reason for a
 * failure.
 */
export async function takeJournal(takeover: Takeover, apex: string): Promise<boolean> {
  const { host } = takeover;
  const journal = host.loop.rows.served(apex)?.journal;
  if (journal === undefined || host.loop.serving.ofZone(apex).kind !== "served") return false;

  const { mark, rest } = journal;
  // With a `rest`, a follower compares it with the cluster, and any other server writes it to the
  // store. If that gives false, the journal has to wait.
  if (
    rest !== null &&
    !(await (takeover.isFollower ? compareWithCluster : commitJournal)(takeover, mark, rest))
  )
    return false;
  host.store.poll();

  const path = updatesPath(host.stateFolder, apex);
  const folder = join(host.stateFolder, TAKEN_FOLDER);
  makeFolder(folder, 0o700);
  renameSync(path, join(folder, basename(path)));
  syncFolder(dirname(path));
  takeover.shown.delete(apex);

  host.log.info(
    { zone: apex, updates: mark.steps },
    "the journal of updates was imported into the store",
  );
  // The zone is compiled again, without the journal.
  if (rest !== null)
    host.loop.feed({ kind: "files-changed", now: host.now(), zones: [apex], maps: [] });
  return true;
}

/**
 * Writes the journal to the store (J1). True if it is there afterwards, false if the zone or the
 * revision has changed meanwhile.
 */
async function commitJournal(
  takeover: Takeover,
  mark: JournalMark,
  rest: JournalRest,
): Promise<boolean> {
  const { store, loop, configuration, data } = takeover.host;
  const { apex, file } = rest;
  const isShared = Boolean(data.node.cluster);
  const revision = isShared ? (configuration.state.loaded.revision ?? 0) : undefined;

  const result = await store.commit(async (): Promise<Prepared<boolean>> => {
    // A declined transaction carries the result: true if the journal is imported already, and false
    // if it must be compared again.
    if (store.reader.get(markKey(apex, mark))?.value) return { declined: true };
    const isOutdated =
      loop.rows.served(apex)?.journal?.rest?.file.digest !== file.digest ||
      (isShared && revision !== (configuration.state.loaded.revision ?? 0));
    if (isOutdated) return { declined: false };

    // `rows` are to be written, and `lost` has the changes that lose a conflict. On a single server
    // the journal wins (J2).
    const { rows, lost } = await mergeInSlices(takeover, rest, !isShared);
    const comment = [
      `These RRsets of ${apex} were served here before the upgrade, or stored before its journal was read.`,
      "Other changes contradict them, and are served instead. Change again what you need, and remove this file.",
    ];
    takeover.unmerged.write(nameUnmergedFile(apex, mark), comment, lost.map(formatUnmergedRRset));

    const scope = zoneScope(apex);
    const owners = rest.owners.map(({ owner }) => ({ scope, prefix: ownerKeys(owner) }));
    const writes = [
      putMark(apex, mark),
      ...rows.map((row) => putRRset(scope, row)),
      /** The serial of a signed file cannot be changed. */
      ...(file.isSigned ? [] : createSerialWrites(takeover, rest, revision)),
    ];
    const reads = [{ scope, key: FILE_KEY }, ...owners];
    return { transaction: { reads, writes, ...(revision !== undefined && { revision }) } };
  });

  if (result.kind === "unavailable") throw new Error(result.reason);
  return result.kind === "done" || result.value;
}

/**
 * Raises the serial above those of the journal and the store (J3). `revision` is undefined on a
 * single server.
 */
function createSerialWrites(
  { host }: Takeover,
  rest: JournalRest,
  revision: number | undefined,
): Write[] {
  const scope = zoneScope(rest.apex);
  const head = readZoneHead(host.store.reader, scope);
  const { digest, serial } = rest.file;
  const served = laterSerial(rest.serial, computeServedSerial(head, rest.file));

  // The store has nothing of the zone yet. A single server then keeps the serial that it serves.
  if (head.file === null) {
    const next = revision === undefined ? served : nextCount(served);
    return [putFile(scope, { digest, serial, revision }), putSerial(scope, next)];
  }
  // Unlike a new value, an increment does not conflict with the changes of other servers.
  if (served === head.serial) return [{ kind: "increment", scope, key: SERIAL_KEY }];
  return [putSerial(scope, nextCount(served))];
}

/**
 * On a follower, lists the journal's records that the cluster lacks, for the operator. True if the
 * journal may be dropped (J4).
 */
async function compareWithCluster(
  takeover: Takeover,
  mark: JournalMark,
  rest: JournalRest,
): Promise<boolean> {
  const { apex } = rest;
  const name = nameUnmergedFile(apex, mark);
  const stored = computeServedSerial(
    readZoneHead(takeover.host.store.reader, zoneScope(apex)),
    rest.file,
  );
  // Whether the cluster's serial is above the journal's. If not, this follower's report asks for
  // that.
  const isSerialPassed = rest.file.isSigned || serialNewer(stored, rest.serial);
  if (!isSerialPassed) takeover.serials.set(apex, rest.serial);

  // The operator has given up these records by removing the file.
  if (takeover.shown.has(apex) && !takeover.unmerged.has(name)) return isSerialPassed;
  // This `rest` is listed already, and its file is still there.
  if (takeover.shown.get(apex) === rest) return false;

  // `rows` has the changes that the cluster lacks, and `lost` those that it contradicts. With
  // `false` the cluster wins.
  const { rows, lost } = await mergeInSlices(takeover, rest, false);
  const lines = [
    ...(rows.length > 0 ? ["; Served here alone, until this file is removed:\n"] : []),
    ...rows.map(formatUnmergedRRset),
    ...(lost.length > 0 ? ["; Not served, because the cluster has other records:\n"] : []),
    ...lost.map(formatUnmergedRRset),
  ];
  const comment = [
    `Before its upgrade this follower took updates of ${apex} that the cluster does not have.`,
    "Make those that you need on a server of the cluster, and remove this file.",
  ];
  takeover.unmerged.write(name, comment, lines);

  const mayDropJournal = rows.length === 0 && isSerialPassed;
  if (lines.length > 0 && !mayDropJournal) takeover.shown.set(apex, rest);
  else takeover.shown.delete(apex);
  return mayDropJournal;
}

async function mergeInSlices(
  { host }: Takeover,
  rest: JournalRest,
  journalWins: boolean,
): Promise<Merged> {
  const parts: Merged[] = [];
  for (const part of mergeJournal(host.store.reader, rest, journalWins)) {
    // `push` returns the new length.
    if (parts.push(part) % OWNERS_AT_ONCE === 0) await turn();
  }
  return { rows: parts.flatMap(({ rows }) => rows), lost: parts.flatMap(({ lost }) => lost) };
}

/** The journal's file name, with the start of its digest in place of the extension. */
function nameUnmergedFile(apex: string, { digest }: JournalMark): string {
  return basename(updatesPath("", apex)).replace(/jnl$/, digest.slice(0, 8));
}
