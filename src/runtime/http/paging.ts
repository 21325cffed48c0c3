// SPDX-License-Identifier: Apache-2.0
/**
 * Long lists in parts: `limit` entries after `cursor`, which is the key of the last one that the
 * client has. So entries that are added or removed meanwhile cause no repeated or missing ones.
 *
 * The list itself stays an array. The next part is named in the header Link (RFC 8288), and in the
 * field `next` over gRPC. Without `limit` the whole list is sent, in its own order.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { JSON_MEDIA, jsonReply, type Reply } from "./problem.ts";
import { inSlices } from "./work-queue.ts";

/** Entries of one part. */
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
  const left = keyed.filter(({ key }) => key > cursor).sort((a, b) => (a.key < b.key ? -1 : 1));
  const part = left.slice(0, limit ?? LIMIT_MAX);
  const next = part.length < left.length ? part.at(-1)!.key : null;
  return partReply(
    part.map(({ row }) => row),
    next,
    { path, limit },
  );
}

/** A list that may be too long to be made in one turn of the thread. */
export interface LongList<T> {
  /** The rows after the cursor, by key. */
  readonly all: Iterable<T>;
  readonly isShown: (row: T) => boolean;
  readonly keyOf: (row: T) => string;
}

/** The same reply as that of `pageReply`. Other work goes on while it is made. */
export async function longPageReply<T>(
  { all, isShown, keyOf }: LongList<T>,
  { cursor, ...query }: PageQuery,
  path: string,
): Promise<Reply> {
  const max = query.limit ?? (cursor === "" ? Number.POSITIVE_INFINITY : LIMIT_MAX);
  const rows: T[] = [];
  const texts: string[] = [];
  let next: string | null = null;
  const untilFull = function* (): Generator<T> {
    for (const row of all) {
      yield row;
      if (next !== null) return;
    }
  };
  await inSlices(untilFull(), (row) => {
    if (!isShown(row)) return;
    if (rows.length === max) next = keyOf(rows.at(-1)!);
    else {
      rows.push(row);
      texts.push(JSON.stringify([row], null, 2).slice(2, -2));
    }
  });
  const body = rows.length === 0 ? "[]\n" : `[\n${texts.join(",\n")}\n]\n`;
  const reply = { status: 200, media: JSON_MEDIA, document: rows, body };
  return next === null ? reply : { ...reply, ...linkTo(next, { ...query, path }) };
}

/** A part of a list; `next` is the cursor of the rest, null for none. */
export function partReply(
  rows: readonly unknown[],
  next: string | null,
  request: PartRequest,
): Reply {
  const reply = jsonReply(rows);
  return next === null ? reply : { ...reply, ...linkTo(next, request) };
}

/** `path`, `limit` and the other parameters of the query. */
type PartRequest = Readonly<Record<string, string | number | undefined>>;

function linkTo(
  next: string,
  { path, limit, ...query }: PartRequest,
): Pick<Reply, "next" | "headers"> {
  const words = new URLSearchParams();
  for (const [key, value] of Object.entries({ ...query, limit, cursor: next })) {
    if (value !== undefined) words.set(key, String(value));
  }
  return { next, headers: { link: `<${path}?${words}>; rel="next"` } };
}

/** The link to the next part relative to `path`, so that it is also right below the folder of a proxy. */
export function withRelativeLink(reply: Reply, path: string): Reply {
  const link = reply.headers?.["link"];
  if (link === undefined) return reply;
  const up = "../".repeat(path.split("/").length - 2);
  return { ...reply, headers: { ...reply.headers, link: link.replace("</", `<${up}`) } };
}
