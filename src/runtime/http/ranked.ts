// SPDX-License-Identifier: Apache-2.0
/** Lists that can be searched and ordered by trouble. Only the entries that are sent get a document. */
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
  all: readonly Ranked<T>[],
  { cursor, ...query }: z.infer<typeof rankedQuery>,
  path: string,
): Reply {
  const wanted = query.find?.toLowerCase() ?? "";
  const found =
    wanted === "" ? all : all.filter((one) => one.words().toLowerCase().includes(wanted));
  const left = found
    .map((row) => ({ key: query.order === "trouble" ? `${row.rank} ${row.id}` : row.id, row }))
    .filter(({ key }) => key > cursor)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const part = left.slice(0, query.limit ?? (cursor === "" ? undefined : LIMIT_MAX));
  const next = part.length < left.length ? part.at(-1)!.key : null;
  const documents = part.map(({ row }) => row.document());
  const reply = partReply(documents, next, { ...query, path });
  // A copy of the reply would make its text, which gRPC never needs.
  const headers = { ...reply.headers, "x-total-count": String(found.length) };
  return Object.assign(reply, { headers });
}
