// SPDX-License-Identifier: Apache-2.0
/**
 * The option `blackhole` of a named.conf: networks that BIND neither answers nor sends to.
 *
 * Azimuth answers queries from everybody. Most such lists have bogus networks or a few attackers, and
 * the zones are public: these are converted, and the networks are taken out of all access lists. A list
 * with most of the Internet keeps the zones private, and is treated like `allow-query`.
 */
import { type Prefix, parsePrefix } from "../../../steering/geo/prefix.ts";
import { subtractPrefixes } from "../../../steering/geo/subtract.ts";
import { createDraft, type Draft, networkOf, note } from "../draft.ts";
import { EVERYBODY } from "../everybody.ts";
import { type BindLists, type Blackhole, mayEnter, rowsOf } from "./lists.ts";
import { blockOf, type Statement, splitNegation, wordOf } from "./text.ts";

const prefixOf = (text: string): Prefix => parsePrefix(text) as Prefix;
const ALL_V4 = EVERYBODY[0]!;

/** Undefined if it is empty. */
export function blackholeOf(
  draft: Draft,
  statement: Statement | null,
  lists: BindLists,
): Blackhole | undefined {
  if (statement === null) return undefined;
  const unknown: string[] = [];
  const networks = matchedBy(blockOf(statement), lists, unknown, []);
  if (networks.length === 0 && unknown.length === 0) return undefined;
  const answered = subtractPrefixes(ALL_V4, networks);
  const isPrivate = answered.reduce((part, { length }) => part + 2 ** -length, 0) < 0.5;
  const addNote = (text: string): void => note(draft, statement.at, `options: blackhole: ${text}`);
  if (!isPrivate) {
    addNote(
      "these networks get no transfers or updates, but Azimuth answers their queries: block them with a firewall",
    );
  }
  if (unknown.length === 0) return { networks, isPrivate };
  addNote(`the addresses of ${unknown.join(", ")} are not known, so all access rules are left out`);
  return { networks, isPrivate, isVague: true };
}

/** The first element that matches decides, so an exception holds for what follows it. */
function matchedBy(
  list: readonly Statement[],
  lists: BindLists,
  unknown: string[],
  around: readonly Statement[],
): readonly Prefix[] {
  const matched: Prefix[] = [];
  const excepted: Prefix[] = [];
  for (const element of list) {
    const { at } = element;
    const { isNegated, parts } = splitNegation(element);
    const [first = ""] = parts;
    const acl = lists.acls.get(wordOf(first).toLowerCase());
    const inner = typeof first === "string" ? acl && blockOf(acl) : first;
    if (!isNegated && inner !== undefined && (acl === undefined || mayEnter(acl, around))) {
      const own = matchedBy(inner, lists, unknown, acl === undefined ? around : [...around, acl]);
      for (const one of own) matched.push(...subtractPrefixes(one, excepted));
      continue;
    }
    const scratch = createDraft();
    const rows = rowsOf({ draft: scratch, lists, at, what: "" }, [{ at, parts: [first] }]) ?? [];
    const own = rows.flatMap(({ prefix, key }) => {
      if (prefix === null) return key === null ? EVERYBODY : [];
      const network = networkOf(prefix);
      if (network === null && !isNegated) unknown.push(prefix);
      return network === null ? [] : [prefixOf(network)];
    });
    // An exception that cannot be read is passed over, which only makes the list longer.
    if (isNegated) excepted.push(...own);
    else for (const one of own) matched.push(...subtractPrefixes(one, excepted));
    if (!isNegated && rows.length === 0 && scratch.notes.length > 0) unknown.push(wordOf(first));
  }
  return matched;
}
