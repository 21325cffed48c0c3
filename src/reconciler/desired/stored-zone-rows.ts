// SPDX-License-Identifier: Apache-2.0
/** The row of the store that has the settings of a zone of the API. */

import { hasFilePast, type ZoneHome } from "../../state/merge/settings/home.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Put } from "../../state/store/transaction.ts";
import { packLists, unpackLists } from "../../steering/resource/added-lists.ts";

/** The key of a row is the apex. */
export const ZONES_SCOPE = "zones";

/** Read at once. The garbage of a page dies young. */
const PAGE_ROWS = 2000;

export interface StoredZone extends ZoneHome {
  /** Kept for clients; they mean nothing to the server. */
  readonly attributes: Readonly<Record<string, string>>;
  /** Of a secondary: a random part of the name of its file (fresh-copy in stored-zones.ts). */
  readonly copy?: string;
}

export const encodeStoredZone = (row: StoredZone): Uint8Array =>
  Buffer.from(JSON.stringify(packLists(row)));

/** Deletes a row that says nothing. */
export function putStoredZone(apex: string, row: StoredZone): Put {
  const isEmpty =
    row.settings === null && !hasFilePast(row) && Object.keys(row.attributes).length === 0;
  return {
    kind: "put",
    scope: ZONES_SCOPE,
    key: apex,
    value: isEmpty ? null : encodeStoredZone(row),
  };
}

const decoder = new TextDecoder();
export const decodeStoredZone = (value: Uint8Array): StoredZone =>
  unpackLists(JSON.parse(decoder.decode(value)));

/** Most rows are equal, and share one object. */
export function listStoredZones(reader: StoreReader): { apexes: string[]; rows: StoredZone[] } {
  const known = new Map<string, StoredZone>();
  const [apexes, rows]: [string[], StoredZone[]] = [[], []];
  for (;;) {
    const page = reader.texts(ZONES_SCOPE, { after: apexes.at(-1) ?? "", limit: PAGE_ROWS });
    for (const [apex, text] of page) {
      if (!known.has(text)) known.set(text, unpackLists(JSON.parse(text)));
      apexes.push(apex);
      rows.push(known.get(text)!);
    }
    if (page.length < PAGE_ROWS) return { apexes, rows };
  }
}
