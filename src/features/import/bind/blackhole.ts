// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the option `blackhole` of a named.conf: the networks that BIND neither answers nor sends
 * to.
 *
 * The networks are removed from all access lists, and `allowQuery` gets all other networks. If those
 * are too many for a list, public zones answer everybody: most blackholes hold bogus networks or a
 * few attackers. But one that covers most of the Internet keeps the zones private, and they are lost.
 */
import { type Prefix, parsePrefix } from "../../../steering/geo/prefix.ts";
import { subtractPrefixes } from "../../../steering/geo/subtract.ts";
import { LIST_MAX } from "../../../steering/resource/schema/schema-transfer.ts";
import { createDraft, type Draft, note } from "../draft.ts";
import { toNetworkText } from "../draft-access.ts";
import { EVERYBODY } from "../everybody.ts";
import { type BindLists, type Blackhole, flattenAccessList, mayExpandList } from "./lists.ts";
import { blockOf, type Statement, splitNegation, wordOf } from "./text.ts";

const prefixOf = (text: string): Prefix => parsePrefix(text) as Prefix;
const ALL_V4 = EVERYBODY[0]!;

/**
 * Reads the networks of the option, and notes what Azimuth does differently. Returns undefined if
 * it is absent or empty.
 */
export function readBlackhole(
  draft: Draft,
  statement: Statement | null,
  lists: BindLists,
): Blackhole | undefined {
  if (statement === null) return undefined;

  const unknownNames: string[] = [];
  const networks = listMatchedNetworks(blockOf(statement), lists, unknownNames, []);
  if (networks.length === 0 && unknownNames.length === 0) return undefined;

  const answeredV4 = subtractPrefixes(ALL_V4, networks);
  const isPrivate = answeredV4.reduce((part, { length }) => part + 2 ** -length, 0) < 0.5;
  const addNote = (text: string): void => note(draft, statement.at, `options: blackhole: ${text}`);
  const answeredCount = EVERYBODY.flatMap((all) => subtractPrefixes(all, networks)).length;
  const fitsQueries = unknownNames.length === 0 && answeredCount <= LIST_MAX.access;
  if (fitsQueries) {
    const text = "options: blackhole: allowQuery has all other networks, so these get REFUSED";
    note(draft, statement.at, text, { kind: "none" });
  } else if (!isPrivate) {
    addNote(
      "these networks get no transfers or updates, but Azimuth answers their queries: block them with a firewall",
    );
  }
  if (unknownNames.length === 0) return { networks, isPrivate, fitsQueries };

  addNote(
    `the addresses of ${unknownNames.join(", ")} are not known, so all access rules are left out`,
  );
  return { networks, isPrivate, fitsQueries, isVague: true };
}

/**
 * Returns the networks that a list matches. The first matching element decides, so an exception
 * (`!`) applies only to the elements after it. Elements with unknown addresses are added to
 * `unknownNames`.
 */
function listMatchedNetworks(
  list: readonly Statement[],
  lists: BindLists,
  unknownNames: string[],
  enclosingAcls: readonly Statement[],
): readonly Prefix[] {
  const matched: Prefix[] = [];
  const excepted: Prefix[] = [];
  for (const element of list) {
    const { isNegated, parts } = splitNegation(element);
    const [first = ""] = parts;
    const entry = { at: element.at, parts: [first] };
    if (isNegated) {
      // An inexact exception is skipped. That is safe, because it only makes the blackhole larger.
      excepted.push(...readNetworks(entry, lists, unknownNames));
      continue;
    }

    const networks =
      listNestedNetworks(first, lists, unknownNames, enclosingAcls) ??
      readNetworks(entry, lists, unknownNames);
    for (const network of networks) matched.push(...subtractPrefixes(network, excepted));
  }

  return matched;
}

/** Returns the networks of an inner list or a named ACL; null if there is no list to enter. */
function listNestedNetworks(
  first: Statement["parts"][number],
  lists: BindLists,
  unknownNames: string[],
  enclosingAcls: readonly Statement[],
): readonly Prefix[] | null {
  const acl = lists.acls.get(wordOf(first).toLowerCase());
  const nestedList = typeof first === "string" ? acl && blockOf(acl) : first;
  if (nestedList === undefined) return null;
  if (acl === undefined) return listMatchedNetworks(nestedList, lists, unknownNames, enclosingAcls);
  if (!mayExpandList(acl, enclosingAcls)) return null;
  return listMatchedNetworks(nestedList, lists, unknownNames, [...enclosingAcls, acl]);
}

/** Returns the networks of one element, and adds those that are unknown to `unknownNames`. */
function readNetworks(
  entry: Statement,
  lists: BindLists,
  unknownNames: string[],
): readonly Prefix[] {
  const scratchDraft = createDraft();
  const rows =
    flattenAccessList({ draft: scratchDraft, lists, at: entry.at, what: "" }, [entry]) ?? [];
  if (scratchDraft.notes.length > 0) {
    unknownNames.push(wordOf(entry.parts[0]));
    return [];
  }

  return rows.flatMap(({ prefix, key }) => {
    if (prefix === null) return key === null ? EVERYBODY : [];
    const network = toNetworkText(prefix);
    if (network !== null) return [prefixOf(network)];
    unknownNames.push(prefix);
    return [];
  });
}
