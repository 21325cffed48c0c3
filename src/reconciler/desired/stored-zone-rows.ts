// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes and reads the rows of the store that hold the settings of zones that were created or
 * changed by API.
 */

import type { ZoneRow } from "../../state/merge/settings/zone-row.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Put } from "../../state/store/transaction.ts";

/** The key of a row is the apex. */
export const ZONES_SCOPE = "zones";

/** The rows that are read at once. With small pages, their garbage is collected cheaply. */
const PAGE_ROWS = 2000;

export interface StoredZone extends ZoneRow {
  /** Stored for API clients. The server does not interpret them. */
  readonly attributes: Readonly<Record<string, string>>;
  /** For a secondary: a random part of the name of its file (fresh-copy in stored-zones.ts). */
  readonly copy?: string;
}

export const encodeStoredZone = (row: StoredZone): Uint8Array => Buffer.from(JSON.stringify(row));

/** Returns the write for a row. An empty row is deleted, unless files have had the zone: a rollback needs that row. */
export function putStoredZone(apex: string, row: StoredZone): Put {
  const isEmpty =
    row.settings === null && !row.wasInFiles && Object.keys(row.attributes).length === 0;
  return {
    kind: "put",
    scope: ZONES_SCOPE,
    key: apex,
    value: isEmpty ? null : encodeStoredZone(row),
  };
}

const decoder = new TextDecoder();
export const decodeStoredZone = (value: Uint8Array): StoredZone =>
  JSON.parse(decoder.decode(value));

/** Reads all rows, in the order of their apexes. Most rows are equal, and share one object. */
export function listStoredZones(reader: StoreReader): { apexes: string[]; rows: StoredZone[] } {
  const rowsByText = new Map<string, StoredZone>();
  const apexes: string[] = [];
  const rows: StoredZone[] = [];
  for (;;) {
    const page = reader.texts(ZONES_SCOPE, { after: apexes.at(-1) ?? "", limit: PAGE_ROWS });
    for (const [apex, text] of page) {
      if (!rowsByText.has(text)) rowsByText.set(text, JSON.parse(text));
      apexes.push(apex);
      rows.push(rowsByText.get(text)!);
    }
    if (page.length < PAGE_ROWS) return { apexes, rows };
  }
}
