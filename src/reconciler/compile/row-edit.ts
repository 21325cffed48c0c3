// SPDX-License-Identifier: Apache-2.0
/**
 * Applies changed rows of the store directly to the served zone, without reading its file. The rows
 * were checked before they were stored, so only the shards that they touch are rewritten. If that is
 * impossible, the zone is compiled from its file and all rows (stored-rows.ts), with the same result.
 *
 * A zone has a row for each changed RRset, a `serial` row, and a `file` row that names the file which
 * the others belong to.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { sha256 } from "../../base/system/digest.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { diffOfPairs } from "../../dns/zone/diff.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { serialNewer, soaWithSerial } from "../../dns/zone/serial.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import { editZone, verifyEditedShards } from "../../serving/table/edit/edit-zone.ts";
import { wholeNode, zoneNode, zoneSoa } from "../../serving/table/zone-records.ts";
import { decodeCounter, type Row } from "../../state/store/transaction.ts";
import {
  decodeFile,
  decodeRRset,
  FILE_KEY,
  nameOfKey,
  RRSET_KEYS,
  SERIAL_KEY,
} from "../../state/store/zone-rows.ts";
import type { ZoneInForce } from "./zone-source.ts";

export interface RowEdit {
  /** Null if the served zone already has all the changes. */
  readonly built: BuiltZone | null;
  readonly basis: ZoneBasis;
  /** Passed on to the next edit, so that the names are not counted again. */
  readonly children: Children;
}

export interface RowsJob {
  readonly inForce: ZoneInForce;
  readonly basis: ZoneBasis;
  /** All rows that were written after `basis`, by key. */
  readonly rows: ReadonlyMap<string, Row>;
  readonly children: Children;
}

/** Each row may touch another shard, and more would block the control thread for too long. */
const QUICK_ROWS_MAX = 256;
/** The names of so many shards are counted within some milliseconds. */
const QUICK_SHARDS_MAX = 256;
/** The owners that an edit must not touch. An edit of rows may touch any. */
const NOTHING_FIXED: ReadonlySet<string> = new Set();

/** Whether the control thread may do the job itself. */
export function isQuickEdit({ inForce, rows, children }: RowsJob): boolean {
  if (rows.size > QUICK_ROWS_MAX) return false;
  // Counting children reads all shards, unless it is done already.
  if (children.counts !== null || inForce.header.shardRefs.length <= QUICK_SHARDS_MAX) return true;
  return ![...rows.values()].some(mayCountChildren);
}

/**
 * Whether the row may remove a name or hide the names below it. The edit must then count children
 * (src/serving/table/edit/edit-tree.ts).
 */
function mayCountChildren({ key, value }: Row): boolean {
  if (!key.startsWith(RRSET_KEYS)) return false;
  if (value === null) return true;
  const { type, rdatas } = decodeRRset({ key, value });
  return rdatas.length === 0 || type === Type.NS || type === Type.DNAME;
}

export function editRowsVerified(job: RowsJob): RowEdit | null {
  const edit = editRows(job);
  return edit?.built ? { ...edit, built: verifyEditedShards(edit.built) } : edit;
}

/** Returns null if the zone has to be compiled as a whole. Throws if a row is damaged. */
export function editRows({ inForce, basis, rows, children }: RowsJob): RowEdit | null {
  const { header } = inForce;
  const sets = listChangedRRsets(basis, rows);
  const serialRowValue = rows.get(SERIAL_KEY)?.value;
  const serial = serialRowValue ? decodeCounter(serialRowValue) : basis.serial;
  if (sets === null) return null;
  // An edit must not lower the served serial, so the full compilation chooses it then.
  const isServedSerialAhead = serialNewer(header.serial, serial);
  if (isServedSerialAhead) return null;
  if (sets.some((set) => concernsAlias(inForce, set))) return null;

  const diff = diffOfPairs(pairWithServed(inForce, sets, serial));
  // The new basis has the store version that last wrote the zone's `file` or `serial` row.
  const version = Math.max(...[FILE_KEY, SERIAL_KEY].map((key) => rows.get(key)?.version ?? 0));
  const nextBasis = { file: basis.file, resets: basis.resets, version, counter: serial, serial };
  if (diff.added.length + diff.removed.length === 0)
    return { built: null, basis: nextBasis, children };

  // Rows have no signatures. If the zone's file is signed, the full compilation decides how they
  // are treated (stored-rows.ts).
  if (header.signed) return null;
  const built = editZone({ ...inForce, ...diff, children, fixed: NOTHING_FIXED, digest: sha256 });
  return built === null ? null : { built, basis: nextBasis, children };
}

/**
 * Pairs each changed RRset, and the SOA with its new serial, with the served one. `now` is null if
 * the RRset is deleted, or if steering hides it.
 */
function pairWithServed({ views, header }: ZoneInForce, sets: readonly RRset[], serial: number) {
  const soa = sets.find(({ type }) => type === Type.SOA) ?? zoneSoa(views, header);
  const newSoa = { ...soa, rdatas: soa.rdatas.map((rdata) => soaWithSerial(rdata, serial)) };
  return [...sets.filter((set) => set !== soa), newSoa].map((set) => {
    const node = wholeNode(views, header, set.owner);
    const steered = node?.steered.map(({ type }) => type) ?? [];
    const isServed = set.rdatas.length > 0 && !isSteeredAway(steered, set.type);
    return { before: node?.rrsets.get(set.type) ?? null, now: isServed ? set : null };
  });
}

const CONFLICTS_WITH_ALIAS: readonly number[] = [Type.A, Type.AAAA, Type.CNAME, Type.NS];

/** An ALIAS, or an RRset that may conflict with one, may change the policies of the zone. */
function concernsAlias({ views, header, policies }: ZoneInForce, { owner, type }: RRset): boolean {
  if (type === Type.ALIAS) return true;
  if (!CONFLICTS_WITH_ALIAS.includes(type)) return false;

  const node = zoneNode(views, header, owner);
  if (node === null) return false;
  // An ALIAS is in the table either as a record, or as a hidden policy.
  return (
    node.rrsets.has(Type.ALIAS) ||
    node.steered.some((steered) => isHidden(policies[steered.policy]!))
  );
}

/**
 * Returns the new state of each changed RRset, or null if that cannot be known without reading the
 * zone file. A `rebase` in the basis means that the served zone comes from a changed file, which
 * the store had not recorded yet. A new `file` row means that it has now.
 */
function listChangedRRsets(
  { file, rebase }: ZoneBasis,
  rows: ReadonlyMap<string, Row>,
): RRset[] | null {
  const fileRow = rows.get(FILE_KEY);
  // Each change of an RRset also writes the `serial` row.
  const isOrdinaryChange = rebase === undefined && rows.has(SERIAL_KEY);
  if (fileRow === undefined && !isOrdinaryChange) return null;
  if (fileRow && !namesFile(fileRow, file)) return null;

  // The keys of the rows that the served zone already lacks, because its file overrides them.
  const dropped = rebase?.dropped === "all" ? "all" : new Set(rebase?.dropped);
  const sets: RRset[] = [];
  for (const { key, value, version } of rows.values()) {
    if (!key.startsWith(RRSET_KEYS)) continue;
    if (value !== null) {
      sets.push(decodeRRset({ key, value }));
      continue;
    }

    // A rebase deletes rows as it writes the `file` row, and the RRsets of the file then apply. If
    // the served zone still has such a row, the file must be read.
    const isDroppedByRebase = version <= (fileRow?.version ?? 0);
    if (!isDroppedByRebase) sets.push({ ...nameOfKey(key), ttl: 0, rdatas: [] });
    else if (dropped !== "all" && !dropped.has(key)) return null;
  }
  return sets;
}

function namesFile({ value }: Row, digest: ZoneBasis["file"]): boolean {
  return value !== null && decodeFile(value).digest === digest;
}
