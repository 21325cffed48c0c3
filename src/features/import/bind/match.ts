// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the `match-clients` lists of views, and evaluates them for a client as BIND does.
 * `lists.ts` cannot do that, because its lists have no order, exceptions or geographic places.
 *
 * The first element that matches decides. A nested list matches only the clients that it accepts, so
 * those that it rejects go on to the next element: `{ !{ !A; any; }; B; }` means A and B.
 */
import { countries } from "../../../base/common/countries.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { type Prefix, parseNetwork, printPrefix } from "../../../steering/geo/prefix.ts";
import type { GeoRecord } from "../../../steering/geo/types.ts";
import { V6_LENGTH_MAX } from "../../../steering/translate/maps.ts";
import { type BindLists, expandShortPrefix, mayExpandList } from "./lists.ts";
import { blockOf, type Part, type Statement, splitNegation, wordOf } from "./text.ts";

/**
 * Consecutive networks of a list, joined into one test because lists of countries have many
 * thousands.
 */
export interface NetworkTest {
  readonly kind: "networks";
  readonly prefixes: Prefix[];
}

/** An element `geoip FIELD VALUE`. */
export interface PlaceTest {
  readonly kind: "place";
  readonly field: "continent" | "country" | "subdivision" | "city";
  /** In upper case. */
  readonly value: string;
  /** The database named after `db`; empty if there is none. */
  readonly database: string;
}

/**
 * A test that an Azimuth map (which locates clients by address) cannot evaluate. It is assumed to
 * match no client. `local` stands for `localhost` and `localnets`.
 */
export interface OpaqueTest {
  readonly kind: "key" | "local" | "unknown";
  readonly text: string;
}

export interface MatchList {
  readonly kind: "list";
  readonly elements: readonly Element[];
}

/** A test that is not a nested list. */
export type Leaf = NetworkTest | PlaceTest | OpaqueTest | { readonly kind: "any" };

interface Element {
  readonly isNegated: boolean;
  readonly test: Leaf | MatchList;
}

export interface Client {
  /** The network tests that contain the client's address. */
  readonly networks: ReadonlySet<NetworkTest>;
  readonly place: Pick<GeoRecord, PlaceTest["field"]>;
}

const ANY = { kind: "any" } as const;

/**
 * Creates a function that parses the list of a statement. Without a statement, all clients match.
 * Each named list is parsed once.
 */
export function createListReader({ acls }: BindLists): (statement: Statement | null) => MatchList {
  const parsedAcls = new Map<Statement, MatchList>();

  // `readTest` reads one element and `readList` a block. They call each other for nested blocks and
  // named lists. `enclosingAcls` are the named lists being read; a cycle among them ends as an
  // unknown leaf.
  const readTest = (
    parts: readonly Part[],
    enclosingAcls: readonly Statement[],
  ): Element["test"] => {
    const [first = ""] = parts;
    if (typeof first !== "string") return readList(first, enclosingAcls);
    const acl = acls.get(first.toLowerCase());
    if (acl === undefined || !mayExpandList(acl, enclosingAcls)) return readLeaf(parts.map(wordOf));
    return getOrCompute(parsedAcls, acl, () => readList(blockOf(acl), [...enclosingAcls, acl]));
  };

  const readList = (
    block: readonly Statement[],
    enclosingAcls: readonly Statement[],
  ): MatchList => {
    const elements: Element[] = [];
    for (const statement of block) {
      const { isNegated, parts } = splitNegation(statement);
      // `none` means `!any`.
      if (wordOf(parts[0]).toLowerCase() === "none") {
        elements.push({ isNegated: !isNegated, test: ANY });
        continue;
      }

      const [test, last] = [readTest(parts, enclosingAcls), elements.at(-1)];
      // Join a network to the networks before it, if both are negated or both are not.
      if (
        test.kind === "networks" &&
        last?.test.kind === "networks" &&
        last.isNegated === isNegated
      )
        last.test.prefixes.push(test.prefixes[0]!);
      else elements.push({ isNegated, test });
    }
    return { kind: "list", elements };
  };

  return (statement) =>
    statement === null
      ? { kind: "list", elements: [{ isNegated: false, test: ANY }] }
      : readList(blockOf(statement), []);
}

function readLeaf(words: readonly string[]): Leaf {
  const [word, text] = [words[0]?.toLowerCase() ?? "", words.join(" ")];
  if (word === "any") return ANY;
  if (word === "key") return { kind: "key", text };
  if (word === "localhost" || word === "localnets") return { kind: "local", text };
  if (word === "geoip") return readPlace(words.slice(1)) ?? { kind: "unknown", text };

  const prefix = parseNetwork(expandShortPrefix(word));
  return typeof prefix === "string"
    ? { kind: "unknown", text }
    : { kind: "networks", prefixes: [prefix] };
}

/**
 * Parses `[db NAME] FIELD VALUE`. Returns null if the field is not a place, or is missing from our
 * geographic records.
 */
function readPlace(words: readonly string[]): PlaceTest | null {
  const hasDatabase = words[0]?.toLowerCase() === "db";
  const database = hasDatabase ? (words[1] ?? "").toLowerCase() : "";
  const [written = "", text = ""] = words.slice(hasDatabase ? 2 : 0);
  const [field, value] = [written.toLowerCase(), text.toUpperCase()];
  const place = { kind: "place", value, database } as const;

  if (field === "city" && value !== "") return { ...place, field };

  // BIND reads two letters as a code, and anything else as an English name.
  if (value.length === 2 && field === "region") return { ...place, field: "subdivision" };
  if (value.length === 2 && (field === "continent" || field === "country"))
    return { ...place, field };
  const [code] = [...countries].find(([, { name }]) => name.toUpperCase() === value) ?? [];
  return field === "country" && code !== undefined ? { ...place, field, value: code } : null;
}

/**
 * Whether a network is an IPv6 one that is too small for a map to distinguish. Such a network
 * matches no client.
 */
export const isTooLong = ({ length }: Prefix): boolean => length > V6_LENGTH_MAX;

/** The index of the first list that accepts the client; -1 if none does. */
export function findAcceptingList(
  lists: readonly MatchList[],
  { networks, place }: Client,
): number {
  // Results are cached, because lists that refer to the same named lists would take exponential
  // time.
  const decided = new Map<MatchList, boolean>();
  const matches = (test: Element["test"]): boolean => {
    if (test.kind === "networks") return networks.has(test);
    if (test.kind === "place") return place[test.field].toUpperCase() === test.value;
    if (test.kind !== "list") return test.kind === "any";
    return getOrCompute(decided, test, ({ elements }) => {
      // A list accepts the client if its first matching element exists and is not negated.
      return elements.find((element) => matches(element.test))?.isNegated === false;
    });
  };

  return lists.findIndex(matches);
}

/**
 * Returns the tests of a list and of its nested lists. `onlyAdmitting` omits those that only
 * exclude clients.
 */
export function listLeaves(list: MatchList, onlyAdmitting = false): readonly Leaf[] {
  const leaves = new Set<Leaf>();
  // A list is visited at most twice: as admitting (index 0), and as excluding (index 1).
  const visited = [new Set<MatchList>(), new Set<MatchList>()] as const;
  // `isInverted`: an odd number of `!` encloses this list. Two negations admit again.
  const visit = ({ elements }: MatchList, isInverted: boolean): void => {
    for (const { isNegated, test } of elements) {
      const excludes = isNegated !== isInverted;
      if (test.kind !== "list") {
        if (!excludes || !onlyAdmitting) leaves.add(test);
        continue;
      }

      const seen = visited[excludes ? 1 : 0];
      if (seen.has(test)) continue;
      seen.add(test);
      visit(test, excludes);
    }
  };

  visit(list, false);
  return [...leaves];
}

/**
 * Finds a network that a list accepts, and that a later negated list names again, as in `11/8; !{
 * 11/8; };`. BIND keeps one entry for both and rejects the network, although the first element
 * should decide. Returns null if there is none. Nested lists are searched too.
 */
export function findContradiction(list: MatchList, seen = new Set<MatchList>()): string | null {
  if (seen.has(list)) return null;
  seen.add(list);

  for (const [index, { isNegated, test }] of list.elements.entries()) {
    if (test.kind !== "list") continue;
    const inner = findContradiction(test, seen);
    if (inner !== null) return inner;
    if (!isNegated) continue;

    const accepted = new Set(listAccepted({ ...list, elements: list.elements.slice(0, index) }));
    const repeated = listAccepted(test).find((network) => accepted.has(network));
    if (repeated !== undefined) return repeated;
  }
  return null;
}

/** Lists the networks that the admitting tests of a list name, as text. */
function listAccepted(list: MatchList): readonly string[] {
  return listLeaves(list, true).flatMap((leaf) => {
    if (leaf.kind === "any") return ["0.0.0.0/0", "::/0"];
    return leaf.kind === "networks" ? leaf.prefixes.map(printPrefix) : [];
  });
}
