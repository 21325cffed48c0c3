// SPDX-License-Identifier: Apache-2.0
/**
 * A journal of a released version on its way into the store: what is left of it, and the marks of what was
 * taken.
 *
 * A mark is written in the same transaction as the records, and stays. It names the beginning of a journal
 * by its digest. So a journal that is put back is not taken twice, and of one that an old version has
 * continued only the new entries are.
 */
import { hash } from "node:crypto";
import type { OwnerChanges } from "./journal-merge.ts";
import type { StoreReader } from "./reader.ts";
import type { Key, Write } from "./transaction.ts";

export const MARK_SCOPE = "journals";

export interface JournalMark {
  /** Of the first `size` octets. */
  readonly digest: string;
  readonly size: number;
  /** The number of entries in them. */
  readonly steps: number;
}

/** A journal, read beside the file of its zone. */
export interface FoundJournal {
  readonly mark: JournalMark;
  /** Null if the store or the file has all of it. */
  readonly rest: JournalRest | null;
}

export interface JournalRest {
  readonly apex: string;
  readonly file: { readonly digest: string; readonly serial: number; readonly isSigned: boolean };
  /** With which the old version has served it. */
  readonly serial: number;
  readonly owners: readonly OwnerChanges[];
}

export function markOf(octets: Uint8Array, size: number, steps: number): JournalMark {
  return { digest: hash("sha256", octets.subarray(0, size)), size, steps };
}

export function markKey(apex: string, { digest }: JournalMark): Key {
  return { scope: MARK_SCOPE, key: `${apex} ${digest}` };
}

export function putMark(apex: string, mark: JournalMark): Write {
  return { kind: "put", ...markKey(apex, mark), value: Buffer.from(JSON.stringify(mark)) };
}

/** How many entries at the beginning of a journal the store has. */
export function stepsTaken(reader: StoreReader, apex: string, octets: Uint8Array): number {
  const marks = reader
    .list(MARK_SCOPE, `${apex} `)
    .map(({ value }): JournalMark => JSON.parse(Buffer.from(value).toString()));
  const fitting = marks.filter(({ digest, size }) => markOf(octets, size, 0).digest === digest);
  return Math.max(0, ...fitting.map(({ steps }) => steps));
}
