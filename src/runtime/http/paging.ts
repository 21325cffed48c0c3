// SPDX-License-Identifier: Apache-2.0
/**
 * Splits the API's long lists into pages: `limit` entries after `cursor`, which is the key of the
 * last entry that the client has. So entries that are added or removed meanwhile cause no repeated
 * or missing ones. A page also ends at PAGE_SIZE_MAX.
 *
 * The body is always a plain array. The next page is named in the header Link (RFC 8288), or in the
 * field `next` over gRPC. Without `limit` the whole list is sent, in its own order, and a long one
 * is streamed.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { JSON_MEDIA, jsonReply, type Reply, streamedReply } from "./problem.ts";
import { finishInSlices } from "./work-queue.ts";

/** The most entries of one page. */
export const LIMIT_MAX = 10_000;

/** The most octets of JSON in a page of several entries. Clients of gRPC take 4 MiB by default. */
const PAGE_SIZE_MAX = 4_000_000;

/** What a page holds while it is built: its entries, and their text. Octets. */
export const PAGE_NEED = 2 * PAGE_SIZE_MAX;

/** A whole list with more octets is streamed. */
const UNSTREAMED_MAX = 256 * 1024;

/** What a streamed list holds for each entry that it has yet to send. Octets. */
const ENTRY_NEED = 300;

export const pageQuery = deferStrictObject(() => ({
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(LIMIT_MAX)
    .optional()
    .describe(
      "The most entries to return. A page also ends at 4 MB. The header Link leads to the next one.",
    ),
  cursor: z.string().max(4096).default("").describe("Where to continue: from the header Link."),
}));

export type PageQuery = z.infer<typeof pageQuery>;

export function pageReply<T>(
  rows: readonly T[],
  keyOf: (row: T) => string,
  query: PageQuery,
  path: string,
): Reply {
  const remaining = isWholeList(query) ? rows : sortAfterCursor(rows, keyOf, query.cursor);
  return listReply(remaining, { keyOf, toDocument: (row) => row }, query, path);
}

export const isWholeList = ({ limit, cursor }: PageQuery): boolean =>
  limit === undefined && cursor === "";

/** Returns the rows whose key follows the cursor, in the order of their keys. */
export function sortAfterCursor<T>(
  rows: readonly T[],
  keyOf: (row: T) => string,
  cursor: string,
): T[] {
  return rows
    .map((row) => ({ key: keyOf(row), row }))
    .filter(({ key }) => key > cursor)
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ row }) => row);
}

interface RowForm<T> {
  readonly keyOf: (row: T) => string;
  /** It may be called much later, while the list is sent. Null leaves the row out. */
  readonly toDocument: (row: T) => unknown;
}

/** Replies with the first page of `rows`, which follow the cursor, or with the whole list. */
export function listReply<T>(
  rows: readonly T[],
  form: RowForm<T>,
  query: PageQuery,
  path: string,
): Reply {
  const building = buildList(rows.values(), form, query, path, rows.length);
  let step = building.next();
  while (!step.done) step = building.next();
  return step.value;
}

/** A list that may be too long to build in one turn of the event loop. */
export interface LongList<T> {
  /** The rows after the cursor, by key. They may be read while the list is sent. */
  readonly all: Iterable<T>;
  readonly isShown: (row: T) => boolean;
  readonly keyOf: (row: T) => string;
}

/** Builds the same reply as `pageReply`, but lets other work run in between. */
export function longPageReply<T>(
  { all, isShown, keyOf }: LongList<T>,
  query: PageQuery,
  path: string,
): Promise<Reply> {
  const toDocument = (row: T): T | null => (isShown(row) ? row : null);
  // The number of rows is not known, so the list counts as a full page.
  return finishInSlices(
    buildList(all[Symbol.iterator](), { keyOf, toDocument }, query, path, PAGE_NEED / ENTRY_NEED),
  );
}

function* buildList<T>(
  rows: Iterator<T>,
  { keyOf, toDocument }: RowForm<T>,
  { cursor, ...query }: PageQuery,
  path: string,
  rowCount: number,
): Generator<void, Reply> {
  const isWhole = isWholeList({ cursor, ...query });
  const limit = query.limit ?? (isWhole ? Infinity : LIMIT_MAX);
  const fits = createPageMeter(isWhole ? UNSTREAMED_MAX : PAGE_SIZE_MAX);
  const documents: unknown[] = [];
  let last: T | undefined;

  for (let step = rows.next(); !step.done; step = rows.next()) {
    yield;
    const document = toDocument(step.value);
    if (document === null) continue;
    if (documents.length < limit && fits(document)) {
      documents.push(document);
      last = step.value;
    } else if (isWhole) {
      const rest = Iterator.from(rows).map(toDocument);
      return streamList([...documents, document], rest, rowCount * ENTRY_NEED);
    } else return partReply(documents, keyOf(last!), { ...query, path });
  }
  return jsonReply(documents);
}

/**
 * Returns a function that is given the entries of a page in order, and returns whether the page has
 * room for this one. It always has room for the first.
 */
export function createPageMeter(sizeMax = PAGE_SIZE_MAX): (document: unknown) => boolean {
  let size = 0;
  return (document) => {
    const isFirst = size === 0;
    size += Buffer.byteLength(formatEntry(document)) + ",\n".length;
    return isFirst || size + "[\n]\n".length <= sizeMax;
  };
}

/** Serializes an entry with the indentation that it has inside the array. */
const formatEntry = (document: unknown): string => JSON.stringify([document], null, 2).slice(2, -2);

/** The text is that of `jsonReply`. */
function streamList(first: readonly unknown[], rest: IteratorObject<unknown>, held: number): Reply {
  const entries = (function* () {
    yield* first;
    yield* rest;
  })();
  function* pieces(): Generator<string> {
    let separator = "[\n";
    for (const entry of entries) {
      yield entry === null ? "" : separator + formatEntry(entry);
      if (entry !== null) separator = ",\n";
    }
    yield "\n]\n";
  }

  const holds = 2 * UNSTREAMED_MAX + held;
  return { ...streamedReply(pieces(), JSON_MEDIA), entries, holds };
}

/** Replies with one page of a list. `next` is the cursor for the rest, or null. */
export function partReply(
  rows: readonly unknown[],
  next: string | null,
  request: PartRequest,
): Reply {
  const reply = jsonReply(rows);
  return next === null ? reply : { ...reply, ...buildNextLink(next, request) };
}

/** `path`, `limit` and the other parameters of the query. */
type PartRequest = Readonly<Record<string, string | number | undefined>>;

function buildNextLink(
  next: string,
  { path, limit, ...query }: PartRequest,
): Pick<Reply, "next" | "headers"> {
  const parameters = new URLSearchParams();
  for (const [key, value] of Object.entries({ ...query, limit, cursor: next })) {
    if (value !== undefined) parameters.set(key, String(value));
  }
  return { next, headers: { link: `<${path}?${parameters}>; rel="next"` } };
}

/**
 * Makes the link to the next page relative to `path`, so that it also works below a proxy's path
 * prefix.
 */
export function withRelativeLink(reply: Reply, path: string): Reply {
  const link = reply.headers?.["link"];
  if (link === undefined) return reply;
  const up = "../".repeat(path.split("/").length - 2);
  return { ...reply, headers: { ...reply.headers, link: link.replace("</", `<${up}`) } };
}
