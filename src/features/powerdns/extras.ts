// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the extras of an RRset, which PowerDNS keeps and DNS does not: its comments, its disabled
 * records, and the text of its records as the client sent it. Tools compare that text with their
 * own, and would otherwise find a change in every run. The extras of each RRset are one row of the
 * store.
 *
 * Invariant
 *   X1  A stored text is shown only for a record whose RDATA it parses to. So a change by other
 *       means, which ignores these rows, cannot make a text wrong.
 *   X2  A record that is served is never shown as disabled, however it was added.
 *   X3  NS records are unlisted only while they are exactly the stored ones. So a change by other
 *       means is listed.
 */
import { lowerName, nameToText } from "../../dns/protocol/names.ts";
import { rdataToText } from "../../dns/protocol/rdata.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { readContent } from "../../runtime/powerdns/content.ts";
import { type Comment, type Edit, type Records, rdataKey } from "../../runtime/powerdns/rrsets.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Key, Write } from "../../state/store/transaction.ts";
import { notesScope } from "../../state/store/zone-rows.ts";

const PAGE_ROWS = 200;

export interface Extra {
  /**
   * The texts of the records as they were sent, but only those that differ from what Azimuth would
   * print.
   */
  readonly texts: readonly string[];
  readonly comments: readonly Comment[];
  /**
   * The comments were made for an RRset without records, and are shown anyway. Other comments are
   * hidden when their records are deleted.
   */
  readonly isAlone?: true;
  /** The disabled records. Their TTL is shown while the RRset has no served record. */
  readonly disabled?: { readonly ttl: number; readonly contents: readonly string[] };
  /**
   * The name servers of the apex that the client has deleted or never written. They are served,
   * because a zone needs some, but not listed: Terraform refuses to create a listed RRset.
   */
  readonly unlisted?: string;
}

/** An edit, with the NS records that stay although it deletes them. */
export interface ExtraEdit extends Edit {
  readonly keptRdatas?: readonly Uint8Array[];
}

export const NO_EXTRA: Extra = { texts: [], comments: [] };

/** The key of an RRset's row. `name` is absolute and in lower case. */
export const extraKey = (name: string, type: number): string => `${name} ${type}`;

const decode = (value: Uint8Array): Extra => JSON.parse(Buffer.from(value).toString());

/**
 * Reads the extras of a zone, or of one name in it, by `extraKey`. It yields after each page of
 * rows.
 */
export function* readExtras(
  reader: StoreReader,
  apex: string,
  name: string | null,
): Generator<void, Map<string, Extra>> {
  const extras = new Map<string, Extra>();
  const prefix = name === null ? "" : `${name} `;
  // The `yield` in the head of the loop runs after each full page.
  for (let after = ""; ; yield) {
    const rows = reader.list(notesScope(apex), prefix, { after, limit: PAGE_ROWS });
    for (const { key, value } of rows) extras.set(key, decode(value));
    if (rows.length < PAGE_ROWS) return extras;
    after = rows.at(-1)!.key;
  }
}

/**
 * Returns the writes that update the extras for `edits`. `reader` is null for a new zone.
 * `hasRecords` tests whether an RRset exists before the change. An edit whose `records` is null
 * changes only comments.
 */
export function* planExtraWrites(
  reader: StoreReader | null,
  apex: string,
  edits: readonly ExtraEdit[],
  hasRecords: (edit: Edit) => boolean,
): Generator<void, Write[]> {
  const writes: Write[] = [];
  for (const edit of edits) {
    const { owner, type } = edit;
    const key: Key = { scope: notesScope(apex), key: extraKey(nameToText(owner), type) };
    const stored = reader?.get(key)?.value ?? null;
    const before = stored === null ? NO_EXTRA : decode(stored);

    const after = applyEdit(before, edit, hasRecords);
    const json = JSON.stringify(after);
    if (json !== JSON.stringify(before)) {
      const isEmpty = json === JSON.stringify(NO_EXTRA);
      writes.push({ kind: "put", ...key, value: isEmpty ? null : new TextEncoder().encode(json) });
    }
    yield;
  }
  return writes;
}

/** Returns the extras of an RRset after `edit`, with the fields in their stored order. */
function applyEdit(before: Extra, edit: ExtraEdit, hasRecords: (edit: Edit) => boolean) {
  const { type, records, keptRdatas = [] } = edit;
  // Keep only the texts that Azimuth would print differently. An edit without records keeps the old
  // texts.
  const texts =
    records?.rdatas.flatMap((rdata, i) =>
      rdataToText(type, rdata) === records.contents[i] ? [] : [records.contents[i]!],
    ) ?? before.texts;

  // Comments whose records were deleted by other means are hidden (see `isAlone`), and must not
  // come back with this edit.
  const areCommentsHidden =
    before.comments.length > 0 && !before.isAlone && !before.disabled && !hasRecords(edit);
  const comments = edit.comments ?? (areCommentsHidden ? [] : before.comments);
  // The comments are alone if the RRset has no served records after the edit.
  const isAlone =
    comments.length > 0 && (records === null ? !hasRecords(edit) : records.contents.length === 0);

  const disabled = records === null ? before.disabled : extractDisabled(records);
  const unlisted = serversToText(keptRdatas) || undefined;
  return { texts, comments, ...(isAlone && { isAlone }), disabled, unlisted };
}

const serversToText = (rdatas: readonly Uint8Array[]): string =>
  [...new Set(rdatas.map((rdata) => nameToText(lowerName(rdata))))].sort().join(" ");

/** Whether a served RRset has only the name servers that the client does not know of (X3). */
export const isUnlisted = ({ rdatas }: RRset, { unlisted }: Extra = NO_EXTRA): boolean =>
  unlisted !== undefined && unlisted === serversToText(rdatas);

const extractDisabled = ({ ttl, disabled: contents }: Records): Extra["disabled"] =>
  contents.length === 0 ? undefined : { ttl, contents };

/** Lists the disabled records of an RRset, without those that are served (X2). */
export function listDisabledRecords(
  { type, rdatas }: RRset,
  { disabled }: Extra,
): readonly string[] {
  if (disabled === undefined) return [];
  const served = new Set(rdatas.map((rdata) => rdataKey(type, rdata)));
  return disabled.contents.filter((text) => {
    const rdata = readContent(type, text);
    // A string is a parse error. Such a text cannot equal a served record.
    return typeof rdata === "string" || !served.has(rdataKey(type, rdata));
  });
}

/**
 * Returns the text of each record: as it was sent if that is stored, or else as Azimuth prints it
 * (X1).
 */
export function listRecordTexts({ type, rdatas }: RRset, { texts }: Extra): readonly string[] {
  if (texts.length === 0) return rdatas.map((rdata) => rdataToText(type, rdata));

  const sentTexts = new Map<string, string>();
  for (const text of texts) {
    const rdata = readContent(type, text);
    if (typeof rdata !== "string") sentTexts.set(rdataKey(type, rdata), text);
  }
  return rdatas.map((rdata) => sentTexts.get(rdataKey(type, rdata)) ?? rdataToText(type, rdata));
}
