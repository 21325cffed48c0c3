// SPDX-License-Identifier: Apache-2.0
/**
 * Puts the journal of one zone into the store. Until then it is served on top (src/reconciler/compile/journal.ts).
 *
 * Invariants
 *   J1  Records, serial and the mark of the journal are one transaction. The losses are on disk before it,
 *       and the journal is moved away after it. So a crash at any point repeats or loses nothing.
 *   J2  Of two changes that contradict each other, a cluster keeps the one that it has. On a single server
 *       the journal is the later one: an old version has written it after the store.
 *   J3  In a cluster the serial rises above that of the journal and of the store, since other servers have
 *       used these numbers for other records.
 *   J4  A follower cannot write. It keeps its journal until the cluster has the same records, or the
 *       operator gives them up; and in any case until the cluster has a higher serial.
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
import { laterSerial, serialOf } from "../../state/merge/records/judge.ts";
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
import { rrsetLines, type Unmerged } from "./unmerged.ts";

/** Below the state folder: journals that were taken over. Nothing reads them. */
const TAKEN_FOLDER = "updates.taken";
/** Owners that are merged before the thread does other work. */
const OWNERS_AT_ONCE = 500;

export interface Takeover {
  readonly host: Host;
  readonly unmerged: Unmerged;
  readonly isFollower: boolean;
  /** Of a follower, by zone: serials that the cluster has to pass. */
  readonly serials: Map<string, number>;
  /** Of a follower, by zone: the rest of the journal that its file in `unmerged` was last written for. */
  readonly shown: Map<string, JournalRest>;
}

/** True when the journal is gone, false if it waits. Rejects with the reason of a failure. */
export async function takeJournal(t: Takeover, apex: string): Promise<boolean> {
  const { host } = t;
  const found = host.loop.rows.served(apex)?.journal;
  if (found === undefined || host.loop.serving.ofZone(apex).kind !== "served") return false;
  const { mark, rest } = found;
  if (rest !== null && !(await (t.isFollower ? compare : commit)(t, mark, rest))) return false;
  host.store.poll();
  const path = updatesPath(host.stateFolder, apex);
  const folder = join(host.stateFolder, TAKEN_FOLDER);
  makeFolder(folder, 0o700);
  renameSync(path, join(folder, basename(path)));
  syncFolder(dirname(path));
  t.shown.delete(apex);
  host.log.info(
    { zone: apex, updates: mark.steps },
    "the journal of updates was imported into the store",
  );
  if (rest !== null)
    host.loop.feed({ kind: "files-changed", now: host.now(), zones: [apex], maps: [] });
  return true;
}

async function commit(t: Takeover, mark: JournalMark, rest: JournalRest): Promise<boolean> {
  const { store, loop, configuration, data } = t.host;
  const { apex, file } = rest;
  const isShared = Boolean(data.node.cluster);
  const revision = isShared ? (configuration.state.loaded.revision ?? 0) : undefined;
  const result = await store.commit(async (): Promise<Prepared<boolean>> => {
    if (store.reader.get(markKey(apex, mark))?.value) return { declined: true };
    const isOutdated =
      loop.rows.served(apex)?.journal?.rest?.file.digest !== file.digest ||
      (isShared && revision !== (configuration.state.loaded.revision ?? 0));
    if (isOutdated) return { declined: false };
    const { rows, lost } = await merged(t, rest, !isShared);
    const comment = [
      `These RRsets of ${apex} were served here before the upgrade, or stored before its journal was read.`,
      "Other changes contradict them, and are served instead. Change again what you need, and remove this file.",
    ];
    t.unmerged.write(fileName(apex, mark), comment, lost.map(rrsetLines));
    const scope = zoneScope(apex);
    const owners = rest.owners.map(({ owner }) => ({ scope, prefix: ownerKeys(owner) }));
    const writes = [
      putMark(apex, mark),
      ...rows.map((row) => putRRset(scope, row)),
      ...(file.isSigned ? [] : serialWrites(t, rest, revision)),
    ];
    const reads = [{ scope, key: FILE_KEY }, ...owners];
    return { transaction: { reads, writes, ...(revision !== undefined && { revision }) } };
  });
  if (result.kind === "unavailable") throw new Error(result.reason);
  return result.kind === "done" || result.value;
}

/** J3. `revision`: undefined on a single server. */
function serialWrites(
  { host }: Takeover,
  rest: JournalRest,
  revision: number | undefined,
): Write[] {
  const scope = zoneScope(rest.apex);
  const head = readZoneHead(host.store.reader, scope);
  const { digest, serial } = rest.file;
  const served = laterSerial(rest.serial, serialOf(head, rest.file));
  if (head.file === null) {
    const next = revision === undefined ? served : nextCount(served);
    return [putFile(scope, { digest, serial, revision }), putSerial(scope, next)];
  }
  // Unlike a new value, this has no conflict with the changes of other servers.
  if (served === head.serial) return [{ kind: "increment", scope, key: SERIAL_KEY }];
  return [putSerial(scope, nextCount(served))];
}

/** J4. */
async function compare(t: Takeover, mark: JournalMark, rest: JournalRest): Promise<boolean> {
  const { apex } = rest;
  const name = fileName(apex, mark);
  const stored = serialOf(readZoneHead(t.host.store.reader, zoneScope(apex)), rest.file);
  const isPassed = rest.file.isSigned || serialNewer(stored, rest.serial);
  if (!isPassed) t.serials.set(apex, rest.serial);
  if (t.shown.has(apex) && !t.unmerged.has(name)) return isPassed;
  if (t.shown.get(apex) === rest) return false;
  const { rows, lost } = await merged(t, rest, false);
  const lines = [
    ...(rows.length > 0 ? ["; Served here alone, until this file is removed:\n"] : []),
    ...rows.map(rrsetLines),
    ...(lost.length > 0 ? ["; Not served, because the cluster has other records:\n"] : []),
    ...lost.map(rrsetLines),
  ];
  const comment = [
    `Before its upgrade this follower took updates of ${apex} that the cluster does not have.`,
    "Make those that you need on a server of the cluster, and remove this file.",
  ];
  t.unmerged.write(name, comment, lines);
  if (lines.length > 0 && !(rows.length === 0 && isPassed)) t.shown.set(apex, rest);
  else t.shown.delete(apex);
  return rows.length === 0 && isPassed;
}

async function merged(
  { host }: Takeover,
  rest: JournalRest,
  journalWins: boolean,
): Promise<Merged> {
  const parts: Merged[] = [];
  for (const part of mergeJournal(host.store.reader, rest, journalWins)) {
    if (parts.push(part) % OWNERS_AT_ONCE === 0) await turn();
  }
  return { rows: parts.flatMap(({ rows }) => rows), lost: parts.flatMap(({ lost }) => lost) };
}

function fileName(apex: string, { digest }: JournalMark): string {
  return basename(updatesPath("", apex)).replace(/jnl$/, digest.slice(0, 8));
}
