// SPDX-License-Identifier: Apache-2.0
/**
 * Long lists in parts: `limit` entries after `cursor`, which is the key of the last one that the
 * client has. So entries that are added or removed meanwhile cause no repeated or missing ones.
 *
 * The list itself stays an array. The next part is named in the header Link (RFC 8288), and in the
 * field `next` over gRPC. Without `limit` the whole list is sent, in its own order.
 */
import * as z from "zod";
import { jsonReply, type Reply } from "./problem.ts";

/** Entries of one part. */
const LIMIT_MAX = 10_000;

export const pageQuery = z.strictObject({
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(LIMIT_MAX)
    .optional()
    .describe("Number of entries to return. The header Link leads to the next ones."),
  cursor: z.string().max(4096).default("").describe("Where to go on: from the header Link."),
});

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

/** A part of a list; `next` is the cursor of the rest, null for none. */
export function partReply(
  rows: readonly unknown[],
  next: string | null,
  { path, limit, ...query }: Readonly<Record<string, string | number | undefined>>,
): Reply {
  const reply = jsonReply(rows);
  if (next === null) return reply;
  const words = new URLSearchParams();
  for (const [key, value] of Object.entries({ ...query, limit, cursor: next })) {
    if (value !== undefined) words.set(key, String(value));
  }
  const link = `<${path}?${words}>; rel="next"`;
  return { ...reply, next, headers: { link } };
}
