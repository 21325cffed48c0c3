// SPDX-License-Identifier: Apache-2.0
/**
 * Builds paged API lists that can be searched, and sorted with the worst entries first. Documents
 * are built only for the entries that are sent, and the one after them.
 */
import * as z from "zod";
import { listReply, pageQuery, sortAfterCursor } from "./paging.ts";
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
  /** It may be called after the configuration has changed, while a long list is sent. */
  document(): T;
}

/** The header X-Total-Count has the number of all entries that match. */
export function rankedReply<T>(
  entries: readonly Ranked<T>[],
  query: z.infer<typeof rankedQuery>,
  path: string,
): Reply {
  const searchText = query.find?.toLowerCase() ?? "";
  const matches =
    searchText === ""
      ? entries
      : entries.filter((entry) => entry.words().toLowerCase().includes(searchText));

  const keyOf = ({ rank, id }: Ranked<T>): string =>
    query.order === "trouble" ? `${rank} ${id}` : id;
  const remaining = sortAfterCursor(matches, keyOf, query.cursor);
  const reply = listReply(remaining, { keyOf, toDocument: (row) => row.document() }, query, path);

  // Spreading the reply would serialize its body, which gRPC never needs.
  const headers = { ...reply.headers, "x-total-count": String(matches.length) };
  return Object.assign(reply, { headers });
}
