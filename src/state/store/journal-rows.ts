// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the import of an earlier release's journal of dynamic updates into the store. A "mark" is
 * a row that records how much of a journal has been imported, and the "rest" is the part that has
 * not.
 *
 * A mark is written in the same transaction as the records, and is never deleted. It identifies the
 * imported beginning of the journal by its digest. So a journal that is put back is not imported
 * twice, and if an old release has continued it, only the new entries are imported.
 */
import { hash } from "node:crypto";
import type { OwnerChanges } from "./journal-merge.ts";
import type { StoreReader } from "./reader.ts";
import type { Key, Write } from "./transaction.ts";

export const MARK_SCOPE = "journals";

export interface JournalMark {
  /** The digest of the first `size` bytes of the journal. */
  readonly digest: string;
  readonly size: number;
  /** The number of entries in them. */
  readonly steps: number;
}

/** A journal that has been compared with the store and with the file of its zone. */
export interface FoundJournal {
  readonly mark: JournalMark;
  /** Null if the store or the file has all of it. */
  readonly rest: JournalRest | null;
}

export interface JournalRest {
  readonly apex: string;
  readonly file: { readonly digest: string; readonly serial: number; readonly isSigned: boolean };
  /** The serial with which the old release has served the zone. */
  readonly serial: number;
  readonly owners: readonly OwnerChanges[];
}

export function createJournalMark(octets: Uint8Array, size: number, steps: number): JournalMark {
  return { digest: hash("sha256", octets.subarray(0, size)), size, steps };
}

export function markKey(apex: string, { digest }: JournalMark): Key {
  return { scope: MARK_SCOPE, key: `${apex} ${digest}` };
}

export function putMark(apex: string, mark: JournalMark): Write {
  return { kind: "put", ...markKey(apex, mark), value: Buffer.from(JSON.stringify(mark)) };
}

/** Returns how many entries at the beginning of a journal have been imported. */
export function countImportedSteps(reader: StoreReader, apex: string, octets: Uint8Array): number {
  const marks = reader
    .list(MARK_SCOPE, `${apex} `)
    .map(({ value }): JournalMark => JSON.parse(Buffer.from(value).toString()));
  const fitting = marks.filter(
    ({ digest, size }) => createJournalMark(octets, size, 0).digest === digest,
  );
  return Math.max(0, ...fitting.map(({ steps }) => steps));
}
