// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps what a removed zone had, so that `azimuth undo` can bring it back. A *removal* deletes a zone, or makes a primary a
 * secondary. The store copies the rows itself, so a zone of any size takes no memory, and no room in a cluster's log.
 *
 * The keys of a removal begin with its id, and that begins with its day, so one `clear` forgets a whole day.
 */
import { randomBytes } from "node:crypto";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { StoreReader } from "./reader.ts";
import type { Write } from "./transaction.ts";
import {
  decodeRRset,
  encodeRRset,
  notesScope,
  RRSET_KEYS,
  readInPages,
  rowKey,
  zoneScope,
} from "./zone-rows.ts";

/** By id: the history's entry of each removal, without the replaced data. */
export const REMOVALS_SCOPE = "removals";
/** The replaced data that the rings of the history have no room for. */
export const REPLACED_SCOPE = "replaced";

const KEPT_DAYS = 90;
const DAY_MS = 86_400_000;

const dayOf = (atMs: number): string => new Date(atMs).toISOString().slice(0, 10);

export const createRemovalId = (nowMs: number): string =>
  `${dayOf(nowMs)}/${randomBytes(6).toString("hex")}`;

const keptRecords = (id: string) => ({ scope: REPLACED_SCOPE, prefix: `${id} ${RRSET_KEYS}` });
const keptNotes = (id: string) => ({ scope: REPLACED_SCOPE, prefix: `${id} notes ` });
const zoneRecords = (apex: string) => ({ scope: zoneScope(apex), prefix: RRSET_KEYS });
const zoneNotes = (apex: string) => ({ scope: notesScope(apex), prefix: "" });

export const keepStoredRecords = (apex: string, id: string): Write => ({
  kind: "copy",
  from: zoneRecords(apex),
  ...keptRecords(id),
});

export const keepNotes = (apex: string, id: string): Write => ({
  kind: "copy",
  from: zoneNotes(apex),
  ...keptNotes(id),
});

/** For a record of a file, which the store has no row of. */
export function keepRRset(id: string, rrset: RRset) {
  const value = encodeRRset({ ...rrset, base: "" });
  return { kind: "put", scope: REPLACED_SCOPE, key: `${id} ${rowKey(rrset)}`, value } as const;
}

export const restoreRecords = (apex: string, id: string): Write => ({
  kind: "copy",
  from: keptRecords(id),
  ...zoneRecords(apex),
});

export const restoreNotes = (apex: string, id: string): Write => ({
  kind: "copy",
  from: keptNotes(id),
  ...zoneNotes(apex),
});

export function hasKeptSoa(reader: StoreReader, apex: string, id: string): boolean {
  const key = `${id} ${rowKey({ owner: nameFromText(apex)!, type: Type.SOA })}`;
  return Boolean(reader.get({ scope: REPLACED_SCOPE, key })?.value);
}

export function* readKeptRRsets(reader: StoreReader, id: string): Generator<RRset> {
  for (const { key, value } of readInPages(reader, REPLACED_SCOPE, keptRecords(id).prefix))
    yield decodeRRset({ key: key.slice(id.length + 1), value });
}

/** Forgets the oldest day of removals, if it is due. Each removal does so, which keeps pace. */
export function forgetOldRemovals(reader: StoreReader, nowMs: number): Write[] {
  const oldest = reader.list(REPLACED_SCOPE, "", { after: "", limit: 1 })[0]?.key;
  const firstKeptDay = dayOf(nowMs - KEPT_DAYS * DAY_MS);
  if (oldest === undefined || oldest >= firstKeptDay) return [];

  const prefix = oldest.slice(0, firstKeptDay.length);
  return [REMOVALS_SCOPE, REPLACED_SCOPE].map((scope) => ({ kind: "clear", scope, prefix }));
}
