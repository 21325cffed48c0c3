// SPDX-License-Identifier: Apache-2.0
/**
 * The clients that a named.conf answers. Azimuth answers queries from all clients, so data that
 * BIND serves only to some is left out: views with conditions, and zones under an `allow-query` or
 * a `blackhole` with most of the Internet.
 */

import { type Draft, note } from "../draft.ts";
import { type BindLists, isOpen } from "./lists.ts";
import { blockOf, find, keyword, type Statement, wordOf } from "./text.ts";

const VIEW_LISTS = ["match-clients", "match-destinations"];
const QUERY_LISTS = ["allow-query", "allow-query-on"];

/** What this module answers for, so that it needs no note of its own. */
export const CLIENT_KEYS: readonly string[] = [
  ...VIEW_LISTS,
  ...QUERY_LISTS,
  "match-recursive-only",
  "blackhole",
];

/**
 * The statements of the first view that everybody sees: a server of ours has one. Nothing without
 * views, or where each has a condition.
 */
export function viewOf(
  draft: Draft,
  statements: readonly Statement[],
  lists: BindLists,
): readonly Statement[] {
  const all = statements.filter((one) => keyword(one) === "view");
  const views = all.filter(({ at, parts }) => {
    const dnsClass = wordOf(parts[2]).toLowerCase() || "in";
    if (dnsClass === "in") return true;
    note(draft, at, `view ${wordOf(parts[1])} is not mapped: class ${dnsClass}`);
    return false;
  });
  const shown = views.find((view) => isForAll(blockOf(view), lists));
  for (const view of views) {
    if (view === shown) continue;
    const name = wordOf(view.parts[1]);
    const why = isForAll(blockOf(view), lists)
      ? "only the first view that is open to all clients can be converted"
      : "it is only for some clients, but Azimuth serves all zones to everybody";
    note(draft, view.at, `view ${name} is not mapped: ${why}`);
  }
  return shown === undefined ? [] : blockOf(shown);
}

function isForAll(view: readonly Statement[], lists: BindLists): boolean {
  const recursive = find([view], "match-recursive-only");
  if (recursive !== null && !isNo(wordOf(recursive.parts[1]))) return false;
  return VIEW_LISTS.every((name) => {
    const list = find([view], name);
    return list === null || isOpen(lists, list);
  });
}

/** The option that keeps some clients from asking for a zone; null if everybody may. */
export function queryLimit(
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): string | null {
  const limiting = QUERY_LISTS.find((name) => {
    const list = find(scopes, name);
    return list !== null && !isOpen(lists, list);
  });
  return limiting ?? (lists.blackhole?.isPrivate ? "blackhole" : null);
}

/** BIND writes a boolean in three ways, in any case. */
export const isNo = (word: string): boolean => /^(?:no|false|0)$/i.test(word);
