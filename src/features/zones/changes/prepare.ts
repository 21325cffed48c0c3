// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the waiting changes of one zone into one transaction of the store. The store keeps each
 * changed RRset as a row, which overrides the zone file. The table is the served form of file and
 * rows together. Its `basis` says which file and which version of the store it was made from, and
 * the `head` is what the store has now.
 *
 * Invariants
 *   P1  Each change sees the changes before it, and is made as a whole or not at all.
 *   P2  The serial is raised by increments, so writers on different servers do not conflict over it.
 *       Only a transaction whose result depends on the serial reads it, and then writes its value.
 *       Example: two servers each add a record at serial 7. Both commit, and get the serials 8 and 9.
 *   P3  After an edit of the zone file, the rows in the store still belong to the old file. No change is
 *       prepared until a transaction of its own, the rebase, has made them belong to the new file.
 */

import { estimateObjects } from "../../../base/system/budget/estimates.ts";
import { requireRoom } from "../../../base/system/budget/room.ts";
import { Rcode } from "../../../dns/protocol/iana.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { createChildZoneView } from "../../../reconciler/review/children.ts";
import { zonesInTable } from "../../../reconciler/review/served-names.ts";
import type { WantedZone } from "../../../runtime/dataplane/transfer-wanted.ts";
import type { ZoneBasis } from "../../../runtime/dataplane/zone-change.ts";
import { digest } from "../../../runtime/keys/key-pair.ts";
import type { TransferContext } from "../../../runtime/threads/transfer/context.ts";
import { createRoomTaker } from "../../../serving/table/room.ts";
import { sourceZone } from "../../../serving/table/zone-records.ts";
import { measureZone } from "../../../serving/table/zone-volume.ts";
import { STAGED_KEYS } from "../../../state/merge/records/zone-past.ts";
import {
  collectFormerNotes,
  type HistoryEntry,
  listFormerSets,
  withHistory,
} from "../../../state/store/history-rows.ts";
import { unpackPuts } from "../../../state/store/packed-puts.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import {
  horizonOf,
  type Range,
  type Transaction,
  type Write,
} from "../../../state/store/transaction.ts";
import {
  FILE_KEY,
  putFile,
  putSerial,
  RRSET_KEYS,
  readZoneHead,
  SERIAL_KEY,
  type ZoneHead,
  zoneScope,
} from "../../../state/store/zone-rows.ts";
import { evaluateChange } from "./change.ts";
import { createRebuildMeter } from "./rebuild-need.ts";
import { type Applied, type ChangeRequest, refuseChange } from "./request.ts";
import { openStoredZone, type StoredZone, TableBehind } from "./stored-zone.ts";

export type Prepared =
  /** The served zone and the store do not match yet, or another server has claimed the rebase. Try again. */
  | { readonly kind: "behind" }
  /** This transaction has to be committed before the changes can be prepared. */
  | { readonly kind: "claim" | "rebase"; readonly transaction: Transaction }
  | PreparedChanges;

export interface PreparedChanges {
  readonly kind: "changes";
  /** One for each request. They are valid only if the transaction is committed. */
  readonly results: readonly Applied[];
  /** It has no writes if nothing changes. */
  readonly transaction: Transaction;
  readonly head: ZoneHead;
}

export function prepareTransaction(
  context: TransferContext,
  zone: WantedZone,
  basis: ZoneBasis,
  requests: readonly ChangeRequest[],
): Prepared {
  const { store, watch } = context;
  try {
    // The table is read first, so that it cannot contain a change that the snapshot of the store lacks.
    return watch.read((root) =>
      store.consistently(() => prepareFromSnapshot(context, { zone, basis, root }, requests)),
    );
  } catch (error) {
    if (error instanceof TableBehind) return { kind: "behind" };
    throw error;
  }
}

interface Snapshot {
  readonly zone: WantedZone;
  readonly basis: ZoneBasis;
  readonly root: number;
}

/** Throws `TableBehind` if the table at `root` and the store do not belong together. */
function prepareFromSnapshot(
  context: TransferContext,
  snapshot: Snapshot,
  requests: readonly ChangeRequest[],
): Prepared {
  const { store, storeLog } = context;
  const { zone, basis } = snapshot;
  const scope = zoneScope(zone.apex);
  // `head.version` is the last version of the store that changed this zone. `base` below is that of
  // the whole store.
  const head = readZoneHead(store, scope);
  const { version: base, resets } = store.head();
  const { revision } = basis;
  // The transaction is valid only against this version of the store and, in a cluster, this
  // revision of the configuration.
  const conditions = revision === undefined ? { base } : { base, revision };
  // The table is newer than this snapshot of the store, or (next line) was made before a reset of
  // the store. Both also count as `TableBehind`, so that the caller tries again.
  if (basis.version > head.version) throw new TableBehind();
  if (basis.version > 0 && basis.resets !== resets) throw new TableBehind();

  if (basis.rebase !== undefined) {
    if (basis.version !== head.version) throw new TableBehind();

    const needsClaim = basis.rebase.isLarge && revision !== undefined;
    const claim = needsClaim ? claimRebase(store, scope, storeLog.name, revision) : null;
    if (claim !== null) return { kind: "claim", transaction: { ...conditions, ...claim } };
    return { kind: "rebase", transaction: { ...conditions, ...prepareRebase(scope, basis) } };
  }

  const { stored, changeContext } = openForChanges(context, snapshot, head);
  const oldSerial = stored.serial();
  const results = requests.map((request) => {
    const { also } = request;
    if (also !== undefined && isOutdated(store, also, revision)) return OUTDATED;
    return evaluateChange(stored, changeContext, request);
  });

  const accepted = requests.filter(({ dryRun }, i) => !dryRun && results[i]!.outcome === "done");
  const writes = stored.writes();
  const changeCount = results.filter(({ isChange }) => isChange).length;
  // A `pin` asks to store the serial even if no record changes.
  const isPinned = !changeContext.isSigned && accepted.some(({ pin }) => pin);
  if (head.file === null && (changeCount > 0 || isPinned)) {
    // The first rows of a zone record the file that they belong to.
    const file = putFile(scope, { digest: basis.file, serial: oldSerial, revision });
    writes.push(file, putSerial(scope, stored.serial()));
  } else if (changeCount > 0) {
    writes.push(...raiseSerial(scope, stored, changeCount, writes.length));
  }

  const entries = makeHistoryEntries(store, zone.apex, requests, results);
  const transaction = { ...conditions, ...joinRows(context, stored, writes, accepted, entries) };
  return { kind: "changes", results, transaction, head };
}

function openForChanges(
  { store, memory: { table }, log }: TransferContext,
  { zone, basis, root }: Snapshot,
  head: ZoneHead,
) {
  const header = sourceZone(table, root, nameFromText(zone.apex)!);
  // If the zone has no rows, the table must have been made without rows (`counter` is null).
  // Otherwise it must come from the file that the rows belong to.
  const isOtherFile = head.file === null ? basis.counter !== null : head.file.digest !== basis.file;
  if (header === null || isOtherFile) throw new TableBehind();

  // A strict zone is checked as a whole.
  if (zone.strict) requireRoom(estimateObjects(measureZone(table, header)));

  const stored = openStoredZone({ table, header, store, scope: zoneScope(zone.apex), head, basis });
  const children = createChildZoneView(table, () => root, header.apex, digest);
  const served = zonesInTable(table, root);
  const takeRoom = createRoomTaker(table, root, header.apex, basis.room);
  const measureRebuild = createRebuildMeter(table, header);
  const isSigned = header.signed;
  const changeContext = { zone, isSigned, children, served, log, takeRoom, measureRebuild };
  return { stored, changeContext };
}

function joinRows(
  { store, storeLog }: TransferContext,
  stored: StoredZone,
  writes: readonly Write[],
  accepted: readonly ChangeRequest[],
  entries: HistoryEntry[],
): Pick<Transaction, "reads" | "writes"> {
  const otherRows = accepted.flatMap(({ also }) => also ?? []);
  const allWrites = [...writes, ...otherRows.flatMap((rows) => rows.writes)];
  return {
    reads: [...stored.reads(), ...otherRows.flatMap((rows) => rows.reads)],
    writes: withHistory(store, `${storeLog.name} records`, allWrites, entries),
  };
}

/**
 * Makes an entry for each change that has an author. The entries of a batch are numbered by `part`. A request
 * with `also`, which is always the last, gets no number, so that it forms one change with the entry in `also`.
 */
function makeHistoryEntries(
  store: StoreReader,
  apex: string,
  requests: readonly ChangeRequest[],
  results: readonly Applied[],
): HistoryEntry[] {
  return requests.flatMap(({ author, also, dryRun }, i) => {
    const { diff, isChange } = results[i]!;
    if (author === undefined || dryRun || diff === undefined) return [];
    if (!isChange && !also) return [];

    const part = also || requests.length === 1 ? undefined : i + 1;
    const notes = also && collectFormerNotes(store, apex, also.writes);
    return { ...author, part, apex, sets: listFormerSets(diff), ...notes };
  });
}

const OUTDATED: Applied = {
  ...refuseChange(
    Rcode.SERVFAIL,
    "another change has modified the same data: try again",
    "conflict",
  ),
  isOutdated: true,
};

/**
 * Raises the serial by one increment for each change (P2). A transaction that has read the serial
 * writes its value instead. So does one without any put: it would not conflict with itself, so if
 * it were sent twice, it would be committed twice.
 */
function raiseSerial(
  scope: string,
  stored: StoredZone,
  changeCount: number,
  putCount: number,
): Write[] {
  if (stored.isSerialRead || putCount === 0) return [putSerial(scope, stored.serial())];
  return Array.from({ length: changeCount }, () => ({ kind: "increment", scope, key: SERIAL_KEY }));
}

/**
 * `also` has other rows of the store that a request brings along. Returns whether a row that it
 * reads or writes has changed since it was prepared. If none has, its rows can join a transaction
 * that is based on the present version of the store.
 */
function isOutdated(store: StoreReader, also: Transaction, revision: number | undefined): boolean {
  const { base, reads, writes } = also;
  if (revision !== undefined && (also.revision ?? revision) !== revision) return true;

  const { version } = store.head();
  if (base === version) return false;
  // Its base is unknown here, or so old that the store has forgotten the deletions since.
  if (base > version || base < horizonOf(version)) return true;

  const isChanged = (range: Range): boolean => {
    const rows = "key" in range ? [store.get(range)] : store.range(range.scope, range.prefix);
    return rows.some((row) => row !== null && row.version > base);
  };
  const puts = writes.filter((write) => write.kind === "put");
  return [...reads, ...puts].some(isChanged);
}

const CLAIM_KEY = "claim";
/** After this time another server may take over a claimed rebase. Milliseconds. */
const CLAIM_MS = 60_000;

/**
 * Returns the transaction by which this server, `name`, claims a large rebase, or null if it has
 * the claim. Throws `TableBehind` while another server has it. Without claims, each server of a
 * cluster would put its own copy of the rebase into the log.
 */
function claimRebase(
  store: StoreReader,
  scope: string,
  name: string,
  revision: number,
): Omit<Transaction, "base"> | null {
  const row = store.get({ scope, key: CLAIM_KEY })?.value;
  const newClaim = { name, revision, atMs: Date.now() };
  const storedClaim: typeof newClaim | undefined = row && JSON.parse(Buffer.from(row).toString());

  const isClaimed =
    storedClaim?.revision === revision && Math.abs(newClaim.atMs - storedClaim.atMs) < CLAIM_MS;
  if (isClaimed && storedClaim.name === name) return null;
  if (isClaimed) throw new TableBehind();

  const value = new TextEncoder().encode(JSON.stringify(newClaim));
  return { reads: [], writes: [{ kind: "put", scope, key: CLAIM_KEY, value }] };
}

/**
 * Prepares the rebase (P3). It deletes the rows that the new file overrides, so that they cannot
 * come back with the old file.
 */
function prepareRebase(scope: string, basis: ZoneBasis): Omit<Transaction, "base"> {
  const { dropped, fileSerial, puts = [] } = basis.rebase!;
  const deletions: Write[] =
    dropped === "all"
      ? [{ kind: "clear", scope, prefix: RRSET_KEYS }]
      : dropped.map((key) => ({ kind: "put", scope, key, value: null }));
  const cleanup = [STAGED_KEYS, CLAIM_KEY].map(
    (prefix): Write => ({ kind: "clear", scope, prefix }),
  );
  const file = putFile(scope, {
    digest: basis.file,
    serial: fileSerial,
    revision: basis.revision,
  });

  return {
    reads: [FILE_KEY, SERIAL_KEY].map((key) => ({ scope, key })),
    writes: [
      ...deletions,
      ...unpackPuts(scope, puts),
      ...cleanup,
      file,
      putSerial(scope, basis.serial),
    ],
    isIndivisible: true,
  };
}
