// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the options of a named.conf that restrict which clients may query a zone. `allow-query`
 * and `blackhole` become `allowQuery`. A zone whose restriction cannot be converted is left out, so
 * that it does not become public.
 */

import { type DraftZone } from "../draft.ts";
import {
  type BindLists,
  convertAccessStatement,
  isConvertible,
  isOpen,
  type ListContext,
} from "./lists.ts";
import { findStatement, printArguments, type Statement } from "./text.ts";

export const VIEW_LISTS = ["match-clients", "match-destinations"];
const QUERY_LISTS = ["allow-query", "allow-query-on"];

/** The options that restrict clients. They are handled, so they get no "not mapped" note. */
export const CLIENT_KEYS: readonly string[] = [
  ...VIEW_LISTS,
  ...QUERY_LISTS,
  "match-recursive-only",
  "blackhole",
];

/** `allow-query { any; }`. It gets no note, and so needs no place. */
const NOWHERE = { file: "", line: 0 };
const ANY: Statement = { at: NOWHERE, parts: ["allow-query", [{ at: NOWHERE, parts: ["any"] }]] };

type Scopes = readonly (readonly Statement[])[];

/** The `allow-query` of a zone; null if it admits all clients that reach the server. */
export function findQueryList(scopes: Scopes, lists: BindLists): Statement | null {
  const list = findStatement(scopes, "allow-query");
  if (list === null || isOpen(lists, list)) return null;

  return lists.audience && printArguments(list) === printArguments(lists.audience) ? null : list;
}

/** Why the limit on the queries of a zone cannot be converted; null if it can, or if there is none. */
export function findQueryObstacle(scopes: Scopes, lists: BindLists): string | null {
  const destinations = findStatement(scopes, "allow-query-on");
  if (destinations !== null && !isOpen(lists, destinations))
    return "allow-query-on restricts queries by the address of the server, which allowQuery cannot";
  if (lists.blackhole?.isPrivate && !lists.blackhole.fitsQueries)
    return "blackhole restricts queries: write its clients in allow-query";

  const list = findQueryList(scopes, lists);
  if (list === null || isConvertible(lists, list)) return null;
  return `allow-query restricts queries in a way that allowQuery cannot: ${printArguments(list)}`;
}

/**
 * Converts the `allow-query` of a zone or catalog to `allowQuery`. `what` names the zone or catalog
 * in notes.
 */
export function convertQueryList(
  { draft, lists, what }: Omit<ListContext, "at">,
  scopes: Scopes,
  zone?: string,
): Pick<DraftZone, "allowQuery"> {
  const list = findQueryList(scopes, lists) ?? (lists.blackhole?.fitsQueries ? ANY : null);

  if (list === null) return {};
  return {
    allowQuery: convertAccessStatement(
      { draft, lists, at: { ...list.at, zone }, what: `${what}: allow-query` },
      list,
    ),
  };
}

/** BIND writes a boolean in three ways, in any case. */
export const isNo = (word: string): boolean => /^(?:no|false|0)$/i.test(word);
