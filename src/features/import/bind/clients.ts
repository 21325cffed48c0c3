// SPDX-License-Identifier: Apache-2.0
/**
 * The clients that a named.conf answers. Azimuth answers queries from all clients, so data that
 * BIND serves only to some is left out: zones under an `allow-query` or
 * a `blackhole` with most of the Internet.
 */

import { type BindLists, isOpen } from "./lists.ts";
import { find, listText, type Statement } from "./text.ts";

export const VIEW_LISTS = ["match-clients", "match-destinations"];
const QUERY_LISTS = ["allow-query", "allow-query-on"];

/** What this module answers for, so that it needs no note of its own. */
export const CLIENT_KEYS: readonly string[] = [
  ...VIEW_LISTS,
  ...QUERY_LISTS,
  "match-recursive-only",
  "blackhole",
];

/** The option that keeps some clients from asking for a zone; null if everybody may. */
export function queryLimit(
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): string | null {
  const limiting = QUERY_LISTS.find((name) => {
    const list = find(scopes, name);
    const isOfView =
      name === "allow-query" &&
      list &&
      lists.audience &&
      listText(list) === listText(lists.audience);
    return list !== null && !isOfView && !isOpen(lists, list);
  });
  return limiting ?? (lists.blackhole?.isPrivate ? "blackhole" : null);
}

/** BIND writes a boolean in three ways, in any case. */
export const isNo = (word: string): boolean => /^(?:no|false|0)$/i.test(word);
