// SPDX-License-Identifier: Apache-2.0
/**
 * A mark is a row that says how much of a journal is in the store. It is written in the transaction
 * that has the records, and names the imported beginning of the journal by its digest. So no update
 * is imported twice, even if the previous release has continued the journal.
 */
import { hash } from "node:crypto";
import type { StoreReader } from "../../state/store/reader.ts";
import { putText, type Write } from "../../state/store/transaction.ts";

export const MARK_SCOPE = "journals";

interface Mark {
  /** The digest of the first `size` octets of the journal, which have `steps` entries. */
  readonly digest: string;
  readonly size: number;
  readonly steps: number;
}

const digestStart = (octets: Uint8Array, size: number): string =>
  hash("sha256", octets.subarray(0, size));

export function putMark(apex: string, octets: Uint8Array, size: number, steps: number): Write {
  const mark: Mark = { digest: digestStart(octets, size), size, steps };
  return putText(MARK_SCOPE, `${apex} ${mark.digest}`, JSON.stringify(mark));
}

export function countImportedSteps(reader: StoreReader, apex: string, octets: Uint8Array): number {
  const marks = reader
    .list(MARK_SCOPE, `${apex} `)
    .map(({ value }): Mark => JSON.parse(Buffer.from(value).toString()));
  const fitting = marks.filter(({ digest, size }) => digestStart(octets, size) === digest);
  return Math.max(0, ...fitting.map(({ steps }) => steps));
}
