// SPDX-License-Identifier: Apache-2.0
/**
 * Merges a store that was replaced by that of a cluster: the one of a single server that has joined, or of a
 * server on the losing side after etcd was restored.
 *
 * Zones, records and challenges go through the same checks as any change. What the cluster has otherwise
 * stays. Steering is only listed: the weights of one server must not move the clients of all. A step that is
 * repeated after a crash changes nothing.
 */
import { rmSync } from "node:fs";
import { basename, join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { Type } from "../../dns/iana.ts";
import { nameFromText } from "../../dns/names.ts";
import { equalRdata } from "../../dns/rdata.ts";
import type { Host } from "../../reload/service.ts";
import { decodeStoredZone, ZONES_SCOPE } from "../../reload/stored-zones.ts";
import { isPrimary } from "../../resource/roles.ts";
import { isSingleType } from "../../store/journal-merge.ts";
import { MARK_SCOPE } from "../../store/journal-rows.ts";
import { type LiveRow, openStoreReader, type StoreReader } from "../../store/reader.ts";
import type { Transaction } from "../../store/transaction.ts";
import {
  apexOfScope,
  baseOf,
  decodeRRset,
  ownerKeys,
  type RRsetRow,
  readRRsetRows,
  readZoneHead,
  rowKey,
  ZONE_SCOPES,
  zoneScope,
} from "../../store/zone-rows.ts";
import { currentRoot } from "../../table/publish.ts";
import { servedZone, zoneNode } from "../../table/zone-records.ts";
import type { RRset } from "../../zone/records.ts";
import { serialNewer, soaWithSerial } from "../../zone/serial.ts";
import { CHALLENGE_SCOPE } from "../acme/challenge.ts";
import { CATALOGS_SCOPE, readStates, writesOfLaterSerial } from "../catalogs/rows.ts";
import { LAST_SERIALS_SCOPE } from "../zones/resource-changes.ts";
import { service as zoneService } from "../zones/service.ts";
import type { Takeover } from "./journals.ts";
import { rrsetLines } from "./unmerged.ts";

const BY = "the store of a server that has joined";
/** In one change. */
const SETS_MAX = 500;
const COMMENT = [
  "This server had these changes before its store was replaced by that of the cluster.",
  "They are not served. Make those again that you need, and remove this file.",
];

interface Merge extends Takeover {
  readonly old: StoreReader;
  /** Lines for the operator. */
  readonly lost: string[];
}

/** True when the file is gone, false if it waits. Rejects with the reason of a failure. */
export async function takeStore(t: Takeover, name: string): Promise<boolean> {
  const { host, isFollower } = t;
  const m: Merge = { ...t, old: openStoreReader(host.stateFolder, name), lost: [] };
  try {
    const [before, now] = [m.old.head(), host.store.head()];
    if (before.resets === now.resets && before.digest === now.digest) return false;
    if (host.loop.isCompiling() && isFollower) return false;
    // It succeeds only if this server has the configuration of the cluster.
    if (!isFollower) await commit(host, () => []);
    for (const row of m.old.list(ZONES_SCOPE)) await takeSettings(m, row);
    for (const scope of m.old.scopes("")) {
      if (scope.startsWith(ZONE_SCOPES)) await takeZone(m, apexOfScope(scope) ?? "");
    }
    for (const scope of m.old.scopes("")) {
      if (!scope.startsWith(ZONE_SCOPES) && scope !== ZONES_SCOPE) await takeRows(m, scope);
    }
    t.unmerged.write(`${basename(name, ".db")}.${before.digest.toString(16)}`, COMMENT, m.lost);
  } finally {
    m.old.close();
  }
  for (const end of ["", "-wal", "-shm"])
    rmSync(join(host.stateFolder, name + end), { force: true });
  host.log.info({ unmerged: m.lost.length }, "the earlier store of this server was taken over");
  return true;
}

async function commit(host: Host, writes: () => Transaction["writes"]): Promise<void> {
  const result = await host.store.commit(() => {
    const { revision = 0 } = host.configuration.state.loaded;
    return { transaction: { reads: [], writes: writes(), revision } };
  });
  if (result.kind === "unavailable") throw new Error(result.reason);
}

/** Creates a zone that was made by API, with the records that it needs to exist. */
async function takeSettings(m: Merge, row: LiveRow): Promise<void> {
  const { host, old } = m;
  const { settings, attributes } = decodeStoredZone(row.value);
  const isNew = host.store.reader.get(row) === null && !host.loop.core.zones.has(row.key);
  if (settings === null || !isNew || m.isFollower) return noteOther(m, row);
  const apex = nameFromText(row.key)!;
  const isNeeded = ({ type }: RRset): boolean => type === Type.SOA || type === Type.NS;
  const { serial } = readZoneHead(old, zoneScope(row.key));
  const sets = old
    .list(zoneScope(row.key), ownerKeys(apex))
    .map(decodeRRset)
    .filter(isNeeded)
    .map((one) =>
      one.type === Type.SOA ? { ...one, rdatas: [soaWithSerial(one.rdatas[0]!, serial)] } : one,
    );
  const request = { settings, attributes, sets: sets.length > 0 ? sets : undefined };
  const result = await host.services.get(zoneService).createZone(row.key, request);
  if (result.outcome === "unavailable") throw new Error(result.reason);
  if (result.outcome !== "done") noteOther(m, row);
}

async function takeZone(m: Merge, apex: string): Promise<void> {
  const { host, old } = m;
  const head = readZoneHead(old, zoneScope(apex));
  const catalog = readStates(old).get(apex);
  if (head.file === null || (catalog !== undefined && catalog.phase !== "removed")) return;
  const rows = readRRsetRows(old, zoneScope(apex));
  const zone = host.loop.core.zones.get(apex)?.zone;
  if (zone === undefined || !isPrimary(zone)) {
    for (const row of rows) m.lost.push(rrsetLines(row));
    return;
  }
  const served = host.loop.core.zones.get(apex)?.serial ?? 0;
  if (m.isFollower && serialNewer(head.serial, served)) m.serials.set(apex, head.serial);
  if (!m.isFollower) await change(m, apex, [], head.serial);
  let part: RRsetRow[] = [];
  for (const row of rows) {
    if (part.push(row) < SETS_MAX) continue;
    await takeSets(m, apex, part);
    part = [];
  }
  await takeSets(m, apex, part);
}

/** A refused change is halved, until the RRsets that cause it are found. */
async function takeSets(m: Merge, apex: string, rows: readonly RRsetRow[]): Promise<void> {
  await turn();
  const basis = await m.host.loop.rows.basisOf(apex);
  if (typeof basis === "string" && !m.isFollower) throw new Error(`${apex}: ${basis}`);
  const wishes = rows.map((row) => wishOf(m, apex, row));
  const sets = wishes.filter((one) => typeof one !== "string");
  const isDone = sets.length === 0 || (!m.isFollower && (await change(m, apex, sets)));
  if (!isDone && !m.isFollower && rows.length > 1) {
    await takeSets(m, apex, rows.slice(0, rows.length >> 1));
    return takeSets(m, apex, rows.slice(rows.length >> 1));
  }
  for (const [i, wish] of wishes.entries()) {
    if (wish === "lost" || (wish !== "same" && !isDone)) m.lost.push(rrsetLines(rows[i]!));
  }
}

/** What the RRset is to be in the cluster. */
function wishOf({ host, old }: Merge, apex: string, row: RRsetRow): RRset | "same" | "lost" {
  const { memory, store } = host;
  const { owner, type, ttl, rdatas } = row;
  const zone = servedZone(memory.table, currentRoot(memory.control), nameFromText(apex)!);
  const served = (zone && zoneNode(memory.table, zone, owner)?.rrsets.get(type)) ?? null;
  if (baseOf(served) === baseOf(row) || baseOf(row) === row.base) return "same";
  // With a common past, a row of the cluster may be a later state of this one.
  const hasCommonPast = old.head().position > 0;
  if (hasCommonPast && store.reader.get({ scope: zoneScope(apex), key: rowKey(row) }))
    return "lost";
  if (baseOf(served) === row.base) return { owner, type, ttl, rdatas };
  if (served === null || row.base !== "" || isSingleType(type) || served.ttl !== ttl) return "lost";
  const more = rdatas.filter((one) => !served.rdatas.some((other) => equalRdata(type, one, other)));
  const present = served.rdatas.map((one) => one.slice());
  return more.length === 0 ? "same" : { owner, type, ttl, rdatas: [...present, ...more] };
}

/** False if it was refused. */
async function change(
  { host }: Merge,
  apex: string,
  sets: readonly RRset[],
  serialAbove?: number,
): Promise<boolean> {
  const reads = sets.map((one) => ({ scope: zoneScope(apex), key: rowKey(one) }));
  const own =
    serialAbove === undefined
      ? { also: { base: host.store.head().version, reads, writes: [] } }
      : { serialAbove };
  const request = { serial: null, sets, records: [], by: BY, anySerial: true, ...own };
  const { outcome, reason } = await host.transfer.change(apex, request);
  if (outcome === "unavailable" || outcome === "conflict") throw new Error(`${apex}: ${reason}`);
  return outcome === "done";
}

/** Challenges must still expire, journals that were taken must not come again, and no catalog may fall. */
async function takeRows(m: Merge, scope: string): Promise<void> {
  // Of deleted zones: nobody has written them, and nothing is served by them.
  if (scope === LAST_SERIALS_SCOPE) return;
  const rows = m.old.list(scope);
  if (scope === CATALOGS_SCOPE) {
    const raise = () =>
      rows.flatMap(({ key }) => writesOfLaterSerial(m.host.store.reader, m.old, key));
    if (!m.isFollower) await commit(m.host, raise);
  } else if (scope !== CHALLENGE_SCOPE && scope !== MARK_SCOPE) {
    for (const row of rows) noteOther(m, row);
  } else if (!m.isFollower) {
    const fresh = () => rows.filter((row) => m.host.store.reader.get(row) === null);
    await commit(m.host, () =>
      fresh().map(({ key, value }) => ({ kind: "put", scope, key, value })),
    );
  }
}

/** Such rows are JSON. */
function noteOther({ host, lost }: Merge, { scope, key, value }: LiveRow): void {
  const present = host.store.reader.get({ scope, key })?.value ?? null;
  if (present !== null && Buffer.compare(present, value) === 0) return;
  lost.push(`; ${scope} ${key}: ${Buffer.from(value)}\n`);
}
