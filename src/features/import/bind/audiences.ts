// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which views of a named.conf are public, and so may be served to the Internet. This
 * depends on the clients that really reach a view (its audience), not on its own list alone: after
 * a view for `{ !10/8; any; }`, a view for `any` is private. The usual view is the one for clients
 * that no list names.
 *
 * Invariant
 *   private-stays-shut  A view is public only if clients without a key see it in a whole place or in
 *       a large part of the Internet. Apart from the usual view, it must not admit private or local networks.
 */
import {
  type AddressClass,
  type AddressClasses,
  divideAddresses,
  isPrivateNetwork,
} from "./address-classes.ts";
import type { BindLists } from "./lists.ts";
import {
  type Client,
  createListReader,
  findAcceptingList,
  type Leaf,
  listLeaves,
  type MatchList,
} from "./match.ts";
import { blockOf, findStatement, type Statement } from "./text.ts";

export interface Audiences extends AddressClasses {
  /** The views whose only condition is `match-clients`, in the order of the file. */
  readonly views: readonly Statement[];
  /** The `match-clients` list of each view. */
  readonly lists: readonly MatchList[];
  /** The distinct tests of all lists, with nested lists flattened. */
  readonly leaves: readonly Leaf[];
  /**
   * The index of the view for clients that no list names; -1 if they get none, or if it has too few
   * addresses.
   */
  readonly usual: number;
}

export const NOWHERE: Client["place"] = { continent: "", country: "", subdivision: "", city: "" };

/** The largest organisations have a /8 of their own. */
const OWN_SIZE_MAX = 2 ** 24;
/** A list of a smaller country has fewer addresses, but in more ranges than offices have. */
const COUNTRY_SIZE_MIN = 2 ** 20;
const COUNTRY_RANGES_MIN = 64;

export function readAudiences(views: readonly Statement[], bindLists: BindLists): Audiences {
  const readList = createListReader(bindLists);
  const lists = views.map((view) => readList(findStatement([blockOf(view)], "match-clients")));
  const leaves = [...new Set(lists.flatMap((list) => listLeaves(list)))];
  const addresses = divideAddresses(leaves.filter((leaf) => leaf.kind === "networks"));

  const usual = findAcceptingList(lists, { networks: addresses.unlisted.networks, place: NOWHERE });
  const audiences = { ...addresses, views, lists, leaves, usual };
  return usual < 0 || hasManyAddresses(audiences, usual) ? audiences : { ...audiences, usual: -1 };
}

/**
 * Returns the reason why a view other than the usual one is kept private, or null if it serves a
 * part of the public.
 */
export function findReasonToKeepPrivate(
  audiences: Audiences,
  view: number,
  places: readonly Client["place"][],
): string | null {
  const { lists, classes, unlisted } = audiences;
  const admitting = listLeaves(lists[view]!, true);
  const isPrivateOrLocal = (leaf: Leaf): boolean =>
    leaf.kind === "local" || (leaf.kind === "networks" && leaf.prefixes.some(isPrivateNetwork));

  // Private networks can also reach this view because an earlier view excluded them.
  const getsPrivateClass = ({ networks, isNamedPrivate }: AddressClass): boolean =>
    isNamedPrivate && findAcceptingList(lists, { networks, place: NOWHERE }) === view;

  // The same holds for `localhost` and `localnets`, but their addresses are unknown, so no class
  // contains them.
  const { networks } = unlisted;
  const getsLocalClients =
    findAcceptingList([lists[view]!], { networks, place: NOWHERE }) === 0 &&
    lists.slice(0, view).some((list) => listLeaves(list).some(({ kind }) => kind === "local"));

  if (admitting.some(isPrivateOrLocal) || classes.some(getsPrivateClass) || getsLocalClients)
    return "it admits private or local networks";

  const hasPlace = places.some((place) => findAcceptingList(lists, { networks, place }) === view);
  if (hasPlace || hasManyAddresses(audiences, view)) return null;

  for (const leaf of admitting) {
    if (leaf.kind === "key") return `it requires ${leaf.text}`;
    if (leaf.kind === "unknown") return `${leaf.text} is not a place that can be converted`;
  }
  return "it matches too few addresses to count as a geographic view";
}

/** Whether more public addresses reach the view than a single organisation would have. */
function hasManyAddresses({ classes, lists }: Audiences, view: number): boolean {
  const reaches = ({ networks, isPrivate }: AddressClass): boolean =>
    !isPrivate && findAcceptingList(lists, { networks, place: NOWHERE }) === view;
  const reachingClasses = classes.filter(reaches);

  const size = reachingClasses.reduce((sum, part) => sum + part.size, 0);
  const rangeCount = reachingClasses.reduce((sum, part) => sum + part.rangeCount, 0);
  return size > OWN_SIZE_MAX || (size >= COUNTRY_SIZE_MIN && rangeCount >= COUNTRY_RANGES_MIN);
}

/** Whether BIND refuses some clients on the Internet, because no view matches them. */
export function refusesSomeClients(
  { classes, lists }: Audiences,
  places: readonly Client["place"][],
): boolean {
  return classes.some(
    ({ networks, isPrivate, rangeCount }) =>
      rangeCount > 0 &&
      !isPrivate &&
      places.some((place) => findAcceptingList(lists, { networks, place }) < 0),
  );
}
