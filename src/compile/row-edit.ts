// SPDX-License-Identifier: Apache-2.0
/**
 * Changed rows of the store, put straight into the zone in force. They were checked before they were
 * stored, so only the shards that they touch are written, whatever the size of the zone. What cannot be
 * done this way is compiled from the file and all rows (stored-rows.ts), with the same result.
 */
import type { ZoneBasis } from "../dataplane/transfer-link.ts";
import { Type } from "../dns/iana.ts";
import { decodeCounter, type Row } from "../store/transaction.ts";
import {
  decodeFile,
  decodeRRset,
  FILE_KEY,
  nameOfKey,
  RRSET_KEYS,
  SERIAL_KEY,
} from "../store/zone-rows.ts";
import { isSteeredAway } from "../store/zone-rule.ts";
import { sha256 } from "../system/digest.ts";
import type { BuiltZone } from "../table/build-zone.ts";
import type { Children } from "../table/edit-tree.ts";
import { editZone } from "../table/edit-zone.ts";
import { wholeNode, zoneSoa } from "../table/zone-records.ts";
import { diffOfPairs } from "../zone/diff.ts";
import type { RRset } from "../zone/records.ts";
import { serialNewer, soaWithSerial } from "../zone/serial.ts";
import type { ZoneInForce } from "./zone-source.ts";

export interface RowEdit {
  /** Null if the table has it all. */
  readonly built: BuiltZone | null;
  readonly basis: ZoneBasis;
}

/** More would keep the control thread from failover for too long: a shard takes about a millisecond. */
const SHARDS_MAX = 256;
const ROWS_MAX = 5000;
const NOTHING_FIXED: ReadonlySet<string> = new Set();

/**
 * `rows`: by key, all that were written after `basis`, which is that of `inForce`. Null if the zone has to
 * be compiled as a whole. Throws if a row is damaged.
 */
export function editRows(
  inForce: ZoneInForce,
  basis: ZoneBasis,
  rows: ReadonlyMap<string, Row>,
  children: Children,
): RowEdit | null {
  const { views, header } = inForce;
  if (rows.size > (header.shardRefs.length > SHARDS_MAX ? SHARDS_MAX : ROWS_MAX)) return null;
  const sets = changedSets(basis, rows);
  const counter = rows.get(SERIAL_KEY)?.value;
  const serial = counter ? decodeCounter(counter) : basis.serial;
  if (sets === null || serialNewer(header.serial, serial)) return null;
  const soa = sets.find(({ type }) => type === Type.SOA) ?? zoneSoa(views, header);
  const rdatas = soa.rdatas.map((one) => soaWithSerial(one, serial));
  const pairs = [...sets.filter((one) => one !== soa), { ...soa, rdatas }].map((set) => {
    const node = wholeNode(views, header, set.owner);
    const steered = node?.steered.map(({ type }) => type) ?? [];
    const isServed = set.rdatas.length > 0 && !isSteeredAway(steered, set.type);
    return { before: node?.rrsets.get(set.type) ?? null, now: isServed ? set : null };
  });
  const diff = diffOfPairs(pairs);
  const version = Math.max(...[FILE_KEY, SERIAL_KEY].map((key) => rows.get(key)?.version ?? 0));
  const next = { file: basis.file, resets: basis.resets, version, counter: serial, serial };
  if (diff.added.length + diff.removed.length === 0) return { built: null, basis: next };
  const built = editZone({ ...inForce, ...diff, children, fixed: NOTHING_FIXED, digest: sha256 });
  return built === null ? null : { built, basis: next };
}

/** The RRsets as they are to be; null if the file has to be read for that. */
function changedSets({ file, rebase }: ZoneBasis, rows: ReadonlyMap<string, Row>): RRset[] | null {
  const fileRow = rows.get(FILE_KEY);
  if (fileRow === undefined && (rebase !== undefined || !rows.has(SERIAL_KEY))) return null;
  if (fileRow && (fileRow.value === null || decodeFile(fileRow.value).digest !== file)) return null;
  const dropped = rebase?.dropped === "all" ? null : new Set(rebase?.dropped);
  const sets: RRset[] = [];
  for (const { key, value, version } of rows.values()) {
    if (!key.startsWith(RRSET_KEYS)) continue;
    if (value !== null) sets.push(decodeRRset({ key, value }));
    // R3 of zone-rows.ts.
    else if (version > (fileRow?.version ?? 0))
      sets.push({ ...nameOfKey(key), ttl: 0, rdatas: [] });
    else if (dropped?.has(key) === false) return null;
  }
  return sets;
}
