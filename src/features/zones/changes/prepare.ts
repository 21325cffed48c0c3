// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the waiting changes of one zone into one transaction of the store.
 *
 * Invariants
 *   P1  Each change sees those before it, and is made as a whole or not at all.
 *   P2  The serial is raised by increments, so writers on different servers do not conflict over it.
 *       Only a transaction whose result depends on the serial reads it, and then writes its value.
 *   P3  No change is prepared while the rows belong to another file than the one in force. The
 *       transaction is then the rebase.
 */

import type { WantedZone, ZoneBasis } from "../../../dataplane/transfer-link.ts";
import { Rcode } from "../../../dns/iana.ts";
import { nameFromText } from "../../../dns/names.ts";
import { digest } from "../../../keys/key-pair.ts";
import { STAGED_KEYS } from "../../../merge/records/past.ts";
import { childrenOf } from "../../../review/children.ts";
import { zonesInTable } from "../../../review/served-names.ts";
import {
  formerNotes,
  formerSets,
  type HistoryEntry,
  withHistory,
} from "../../../store/history-rows.ts";
import { unpackPuts } from "../../../store/packed-puts.ts";
import type { StoreReader } from "../../../store/reader.ts";
import { horizonOf, type Range, type Transaction, type Write } from "../../../store/transaction.ts";
import {
  FILE_KEY,
  putFile,
  putSerial,
  RRSET_KEYS,
  readZoneHead,
  SERIAL_KEY,
  type ZoneHead,
  zoneScope,
} from "../../../store/zone-rows.ts";
import { sourceZone } from "../../../table/zone-records.ts";
import type { TransferContext } from "../../../threads/transfer/context.ts";
import { type Applied, type ChangeRequest, evaluateChange, refuse } from "./change.ts";
import { openStoredZone, type StoredZone, TableBehind } from "./stored-zone.ts";

export type Prepared =
  /** The zone in force is not as far as the store. */
  | { readonly kind: "behind" }
  | { readonly kind: "claim" | "rebase"; readonly transaction: Transaction }
  | PreparedChanges;

export interface PreparedChanges {
  readonly kind: "changes";
  /** One for each request. They are true if the transaction is made. */
  readonly results: readonly Applied[];
  /** It has no writes if nothing changes. */
  readonly transaction: Transaction;
  readonly head: ZoneHead;
}

export function prepare(
  context: TransferContext,
  zone: WantedZone,
  basis: ZoneBasis,
  requests: readonly ChangeRequest[],
): Prepared {
  const { store, watch } = context;
  try {
    // In this order, so that the table has nothing that the store lacks.
    return watch.read((root) =>
      store.consistently(() => prepareAt(context, { zone, basis, root }, requests)),
    );
  } catch (error) {
    if (error instanceof TableBehind) return { kind: "behind" };
    throw error;
  }
}

function prepareAt(
  { store, storeLog, memory: { table }, log }: TransferContext,
  { zone, basis, root }: { zone: WantedZone; basis: ZoneBasis; root: number },
  requests: readonly ChangeRequest[],
): Prepared {
  const scope = zoneScope(zone.apex);
  const head = readZoneHead(store, scope);
  const { version: base, resets } = store.head();
  const { revision } = basis;
  const against = revision === undefined ? { base } : { base, revision };
  if (basis.version > head.version) throw new TableBehind();
  if (basis.version > 0 && basis.resets !== resets) throw new TableBehind();
  if (basis.rebase !== undefined) {
    if (basis.version !== head.version) throw new TableBehind();
    const claim =
      basis.rebase.isLarge &&
      revision !== undefined &&
      claimRebase(store, scope, storeLog.name, revision);
    if (claim) return { kind: "claim", transaction: { ...against, ...claim } };
    return { kind: "rebase", transaction: { ...against, ...rebase(scope, basis) } };
  }
  const header = sourceZone(table, root, nameFromText(zone.apex)!);
  const isOther = head.file === null ? basis.counter !== null : head.file.digest !== basis.file;
  if (header === null || isOther) throw new TableBehind();
  const stored = openStoredZone({ table, header, store, scope, head, basis });
  const children = childrenOf(table, () => root, header.apex, digest);
  const setting = {
    zone,
    isSigned: header.signed,
    children,
    served: zonesInTable(table, root),
    log,
  };
  const first = stored.serial();
  const results = requests.map((request) => {
    const { also } = request;
    const isOld = also !== undefined && isOutdated(store, also, revision);
    return isOld ? OUTDATED : evaluateChange(stored, setting, request);
  });
  const made = requests.filter(({ dryRun }, i) => !dryRun && results[i]!.outcome === "done");
  // The step for signing belongs here: `stored` has the changes, and can take their signatures.
  const writes = stored.writes();
  const raises = results.filter(({ isChange }) => isChange).length;
  const isPinned = !header.signed && made.some(({ pin }) => pin);
  if (head.file === null && (raises > 0 || isPinned)) {
    const file = putFile(scope, { digest: basis.file!, serial: first, revision });
    writes.push(file, putSerial(scope, stored.serial()));
  } else if (raises > 0) writes.push(...raiseSerial(scope, stored, raises, writes.length));
  const others = made.flatMap(({ also }) => also ?? []);
  const entries = historyOf(store, zone.apex, requests, results);
  const all = [...writes, ...others.flatMap((one) => one.writes)];
  const transaction = {
    ...against,
    reads: [...stored.reads(), ...others.flatMap(({ reads }) => reads)],
    writes: withHistory(store, `${storeLog.name} records`, all, entries),
  };
  return { kind: "changes", results, transaction, head };
}

/** Only the last request can have other rows, whose own entry then belongs to it. */
function historyOf(
  store: StoreReader,
  apex: string,
  requests: readonly ChangeRequest[],
  results: readonly Applied[],
): HistoryEntry[] {
  return requests.flatMap(({ author, also, dryRun }, i) => {
    const { diff, isChange } = results[i]!;
    if (author === undefined || dryRun || diff === undefined || !(isChange || also)) return [];
    const part = also || requests.length === 1 ? undefined : i + 1;
    const notes = also && formerNotes(store, apex, also.writes);
    return { ...author, part, apex, sets: formerSets(diff), ...notes };
  });
}

const OUTDATED: Applied = {
  ...refuse(Rcode.SERVFAIL, "another change has modified the same data: try again", "conflict"),
  isOutdated: true,
};

/** P2. Without a put, a transaction that is sent twice would be made twice. */
function raiseSerial(scope: string, stored: StoredZone, raises: number, puts: number): Write[] {
  if (stored.isSerialRead || puts === 0) return [putSerial(scope, stored.serial())];
  return Array.from({ length: raises }, () => ({ kind: "increment", scope, key: SERIAL_KEY }));
}

/** Whether a transaction would conflict already. If not, it may have the present version as its base. */
function isOutdated(store: StoreReader, also: Transaction, revision: number | undefined): boolean {
  const { base, reads, writes } = also;
  if (revision !== undefined && (also.revision ?? revision) !== revision) return true;
  const { version } = store.head();
  if (base === version) return false;
  const isChanged = (range: Range): boolean => {
    const rows = "key" in range ? [store.get(range)] : store.range(range.scope, range.prefix);
    return rows.some((row) => row !== null && row.version > base);
  };
  const puts = writes.filter((write) => write.kind === "put");
  return base > version || base < horizonOf(version) || [...reads, ...puts].some(isChanged);
}

const CLAIM_KEY = "claim";
/** After this another server takes over. Milliseconds. */
const CLAIM_MS = 60_000;

/** Without a claim, each server would put its copy of a large rebase into the log. Null if this one has it. */
function claimRebase(
  store: StoreReader,
  scope: string,
  name: string,
  revision: number,
): Omit<Transaction, "base"> | null {
  const row = store.get({ scope, key: CLAIM_KEY })?.value;
  const own = { name, revision, atMs: Date.now() };
  const held: typeof own | undefined = row && JSON.parse(Buffer.from(row).toString());
  if (held?.revision === revision && Math.abs(own.atMs - held.atMs) < CLAIM_MS) {
    if (held.name === name) return null;
    throw new TableBehind();
  }
  const value = new TextEncoder().encode(JSON.stringify(own));
  return { reads: [], writes: [{ kind: "put", scope, key: CLAIM_KEY, value }] };
}

/** P3. Overridden rows cannot come back with the old file. */
function rebase(scope: string, basis: ZoneBasis): Omit<Transaction, "base"> {
  const { dropped, fileSerial, puts = [] } = basis.rebase!;
  const deletions: Write[] =
    dropped === "all"
      ? [{ kind: "clear", scope, prefix: RRSET_KEYS }]
      : dropped.map((key) => ({ kind: "put", scope, key, value: null }));
  const ended = [STAGED_KEYS, CLAIM_KEY].map((prefix): Write => ({ kind: "clear", scope, prefix }));
  const file = putFile(scope, {
    digest: basis.file!,
    serial: fileSerial,
    revision: basis.revision,
  });
  return {
    reads: [FILE_KEY, SERIAL_KEY].map((key) => ({ scope, key })),
    writes: [
      ...deletions,
      ...unpackPuts(scope, puts),
      ...ended,
      file,
      putSerial(scope, basis.serial),
    ],
    isIndivisible: true,
  };
}
