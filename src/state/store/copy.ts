// SPDX-License-Identifier: Apache-2.0
/**
 * Brings a store up to date from another one, page by page. A server that was away, a follower and a
 * backup all do it this way.
 *
 * The source may change meanwhile. Pages are in the order of versions, so a row that is written
 * again is sent again, and the last page completes the version that it names.
 *
 * Invariant
 *   C1  The receiver goes from its version to the last one in one step, or stays as it is.
 */
import type { LocalHead } from "./database.ts";
import type { Cursor, StoreReader } from "./reader.ts";
import { type Head, horizonOf, type Row } from "./transaction.ts";

export interface Page {
  readonly rows: readonly Row[];
  /** The head of the source when the page was read. */
  readonly head: LocalHead;
  /** Where the next page begins; null after the last one. */
  readonly next: Cursor | null;
}

/** A page is sent as one message, which must not delay heartbeats. */
const PAGE_ROWS = 1000;
const PAGE_SIZE = 256 * 1024;
/** More changes than these are not held in memory, and not merged in one step. */
const MERGED_ROWS_MAX = 20_000;

export function readCopyPage(reader: StoreReader, after: Cursor): Page {
  return reader.consistently(() => {
    const candidates = reader.changes(after, PAGE_ROWS);
    let size = 0;
    const rows = candidates.filter(({ scope, key, value }) => {
      const fits = size < PAGE_SIZE;
      size += scope.length + key.length + (value?.length ?? 0);
      return fits;
    });

    const head = reader.head();
    if (rows.length === candidates.length && candidates.length < PAGE_ROWS)
      return { rows, head, next: null };
    const { version, scope, key } = rows.at(-1)!;
    return { rows, head, next: { version, scope, key } };
  });
}

export type PageSource = (after: Cursor) => Promise<Page>;

type MaybePromise<T> = T | Promise<T>;

/** A `StoreWriter`, in this thread or in another one. */
export interface CopyTarget {
  merge(rows: readonly Row[], head: Head, position?: number): MaybePromise<boolean>;
  beginCopy(): MaybePromise<{
    add(rows: readonly Row[]): MaybePromise<void>;
    finish(head: Head, position?: number): MaybePromise<boolean>;
  }>;
}

/**
 * Makes the store equal to the source, even if that is older: the caller chooses the source. Returns
 * its head. Rejects if the source fails, or was itself replaced meanwhile.
 */
export async function copyStore(
  source: PageSource,
  reader: Pick<StoreReader, "head">,
  writer: CopyTarget,
): Promise<LocalHead> {
  return (await mergeChanges(source, reader.head(), writer)) ?? copyWholeStore(source, writer);
}

/**
 * Copies only the rows that have changed since the receiver's version. Returns null if they are too
 * many, or do not lead from this store to the source.
 */
async function mergeChanges(
  source: PageSource,
  receiverHead: LocalHead,
  writer: CopyTarget,
): Promise<LocalHead | null> {
  const rows: Row[] = [];
  for (let after: Cursor = receiverHead.version; rows.length <= MERGED_ROWS_MAX; ) {
    const { head, next, rows: pageRows } = await source(after);
    if (head.version < receiverHead.version || receiverHead.version < horizonOf(head.version))
      return null;
    rows.push(...pageRows);
    if (next === null) return (await writer.merge(rows, head, head.position)) ? head : null;
    after = next;
  }
  return null;
}

/**
 * Replaces all rows with those of the source, whatever the store has. The pages are requested in
 * order.
 */
export async function copyWholeStore(source: PageSource, writer: CopyTarget): Promise<LocalHead> {
  const copy = await writer.beginCopy();
  for (let after: Cursor = 0; ; ) {
    const { head, next, rows } = await source(after);
    await copy.add(rows);
    if (next === null) {
      if (await copy.finish(head, head.position)) return head;
      throw new Error("the store was replaced while it was copied");
    }
    after = next;
  }
}
