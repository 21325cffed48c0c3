// SPDX-License-Identifier: Apache-2.0
/**
 * Builds paged API lists that can be searched, and sorted with the worst entries first. Documents
 * are built only for the entries that are sent.
 */
import * as z from "zod";
import { LIMIT_MAX, pageQuery, partReply } from "./paging.ts";
import type { Reply } from "./problem.ts";

export const rankedQuery = pageQuery.extend({
  find: z.string().max(1024).optional().describe("Only entries with this text, in any case."),
  order: z.enum(["id", "trouble"]).optional().describe("`trouble`: the worst first, then by id."),
});

export interface Ranked<T> {
  readonly id: string;
  /** 0 is the worst, and 9 the best. */
  readonly rank: number;
  /** What `find` searches. */
  words(): string;
  document(): T;
}

/** The header X-Total-Count has the number of all entries that match. */
export function rankedReply<T>(
  entries: readonly Ranked<T>[],
  { cursor, ...query }: z.infer<typeof rankedQuery>,
  path: string,
): Reply {
  const searchText = query.find?.toLowerCase() ?? "";
  const matches =
    searchText === ""
      ? entries
      : entries.filter((entry) => entry.words().toLowerCase().includes(searchText));

  const remaining = matches
    .map((row) => ({ key: query.order === "trouble" ? `${row.rank} ${row.id}` : row.id, row }))
    .filter(({ key }) => key > cursor)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const page = remaining.slice(0, query.limit ?? (cursor === "" ? undefined : LIMIT_MAX));
  const next = page.length < remaining.length ? page.at(-1)!.key : null;

  const documents = page.map(({ row }) => row.document());
  const reply = partReply(documents, next, { ...query, path });
  // Spreading the reply would serialize its body, which gRPC never needs.
  const headers = { ...reply.headers, "x-total-count": String(matches.length) };
  return Object.assign(reply, { headers });
}
