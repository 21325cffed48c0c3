// SPDX-License-Identifier: Apache-2.0
/**
 * Splits the API's long lists into pages: `limit` entries after `cursor`, which is the key of the
 * last entry that the client has. So entries that are added or removed meanwhile cause no repeated
 * or missing ones.
 *
 * The body is always a plain array. The next page is named in the header Link (RFC 8288), or in the
 * field `next` over gRPC. Without `limit` the whole list is sent, in its own order.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { JSON_MEDIA, jsonReply, type Reply } from "./problem.ts";
import { inSlices } from "./work-queue.ts";

/** The most entries of one page. */
export const LIMIT_MAX = 10_000;

export const pageQuery = deferStrictObject(() => ({
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(LIMIT_MAX)
    .optional()
    .describe("Number of entries to return. The header Link leads to the next ones."),
  cursor: z.string().max(4096).default("").describe("Where to continue: from the header Link."),
}));

export type PageQuery = z.infer<typeof pageQuery>;

export function pageReply<T>(
  rows: readonly T[],
  keyOf: (row: T) => string,
  { limit, cursor }: PageQuery,
  path: string,
): Reply {
  if (limit === undefined && cursor === "") return jsonReply(rows);

  const keyed = rows.map((row) => ({ key: keyOf(row), row }));
  const remaining = keyed
    .filter(({ key }) => key > cursor)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const page = remaining.slice(0, limit ?? LIMIT_MAX);
  const next = page.length < remaining.length ? page.at(-1)!.key : null;
  return partReply(
    page.map(({ row }) => row),
    next,
    { path, limit },
  );
}

/** A list that may be too long to build in one turn of the event loop. */
export interface LongList<T> {
  /** The rows after the cursor, by key. */
  readonly all: Iterable<T>;
  readonly isShown: (row: T) => boolean;
  readonly keyOf: (row: T) => string;
}

/** Builds the same reply as `pageReply`, but lets other work run in between. */
export async function longPageReply<T>(
  { all, isShown, keyOf }: LongList<T>,
  { cursor, ...query }: PageQuery,
  path: string,
): Promise<Reply> {
  const rowsMax = query.limit ?? (cursor === "" ? Number.POSITIVE_INFINITY : LIMIT_MAX);
  const rows: T[] = [];
  const texts: string[] = [];
  let nextCursor: string | null = null;

  const untilFull = function* (): Generator<T> {
    for (const row of all) {
      yield row;
      if (nextCursor !== null) return;
    }
  };

  await inSlices(untilFull(), (row) => {
    if (!isShown(row)) return;
    if (rows.length === rowsMax) nextCursor = keyOf(rows.at(-1)!);
    else {
      rows.push(row);
      // Serializes the row with the indentation that it has inside the array.
      texts.push(JSON.stringify([row], null, 2).slice(2, -2));
    }
  });

  const body = rows.length === 0 ? "[]\n" : `[\n${texts.join(",\n")}\n]\n`;
  const reply = { status: 200, media: JSON_MEDIA, document: rows, body };
  return nextCursor === null
    ? reply
    : { ...reply, ...buildNextLink(nextCursor, { ...query, path }) };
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
