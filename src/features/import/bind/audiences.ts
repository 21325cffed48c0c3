// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which views are public. The clients that really reach a view decide that, not its own list:
 * after a view for `{ !10/8; any; }`, one for `any` is private.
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
  findAccepting,
  type Leaf,
  listLeaves,
  type MatchList,
} from "./match.ts";
import { blockOf, find, type Statement } from "./text.ts";

export interface Audiences extends AddressClasses {
  /** Those whose only condition is `match-clients`, in their order. */
  readonly views: readonly Statement[];
  /** By view. */
  readonly lists: readonly MatchList[];
  readonly leaves: readonly Leaf[];
  /** The view of the clients that no list singles out; -1 if they have none. */
  readonly usual: number;
}

export const NOWHERE: Client["place"] = { continent: "", country: "", subdivision: "", city: "" };

/** The largest organisations have a /8 of their own. */
const OWN_SIZE_MAX = 2 ** 24;
/** A list of a smaller country has fewer addresses, but in more ranges than offices have. */
const COUNTRY_SIZE_MIN = 2 ** 20;
const COUNTRY_RANGES_MIN = 64;

export function readAudiences(views: readonly Statement[], named: BindLists): Audiences {
  const readList = createListReader(named);
  const lists = views.map((view) => readList(find([blockOf(view)], "match-clients")));
  const leaves = [...new Set(lists.flatMap((list) => listLeaves(list)))];
  const addresses = divideAddresses(leaves.filter((leaf) => leaf.kind === "networks"));

  const usual = findAccepting(lists, { networks: addresses.unlisted.networks, place: NOWHERE });
  const audiences = { ...addresses, views, lists, leaves, usual };
  return usual < 0 || hasManyAddresses(audiences, usual) ? audiences : { ...audiences, usual: -1 };
}

/** Why a view other than the usual one stays shut; null if it is for a part of the public. */
export function findGuard(
  audiences: Audiences,
  view: number,
  places: readonly Client["place"][],
): string | null {
  const { lists, classes, unlisted } = audiences;
  const admitting = listLeaves(lists[view]!, true);
  const isInside = (leaf: Leaf): boolean =>
    leaf.kind === "local" || (leaf.kind === "networks" && leaf.prefixes.some(isPrivateNetwork));
  // An earlier view may have excepted them.
  const getsInside = ({ networks, isNamedPrivate }: AddressClass): boolean =>
    isNamedPrivate && findAccepting(lists, { networks, place: NOWHERE }) === view;
  // The addresses of `localnets` are not known, so no class has them.
  const { networks } = unlisted;
  const getsLocal =
    findAccepting([lists[view]!], { networks, place: NOWHERE }) === 0 &&
    lists.slice(0, view).some((list) => listLeaves(list).some(({ kind }) => kind === "local"));
  if (admitting.some(isInside) || classes.some(getsInside) || getsLocal)
    return "it admits private or local networks";

  const hasPlace = places.some((place) => findAccepting(lists, { networks, place }) === view);
  if (hasPlace || hasManyAddresses(audiences, view)) return null;

  for (const leaf of admitting) {
    if (leaf.kind === "key") return `it requires ${leaf.text}`;
    if (leaf.kind === "unknown") return `${leaf.text} is not a place that can be converted`;
  }
  return "it matches too few addresses to count as a geographic view";
}

function hasManyAddresses({ classes, lists }: Audiences, view: number): boolean {
  const reaches = ({ networks, isPrivate }: AddressClass): boolean =>
    !isPrivate && findAccepting(lists, { networks, place: NOWHERE }) === view;
  const own = classes.filter(reaches);
  const size = own.reduce((sum, part) => sum + part.size, 0);
  const rangeCount = own.reduce((sum, part) => sum + part.rangeCount, 0);
  return size > OWN_SIZE_MAX || (size >= COUNTRY_SIZE_MIN && rangeCount >= COUNTRY_RANGES_MIN);
}

/** Whether BIND refuses some clients on the Internet, because no view takes them. */
export function refusesSome(
  { classes, lists }: Audiences,
  places: readonly Client["place"][],
): boolean {
  return classes.some(
    ({ networks, isPrivate, rangeCount }) =>
      rangeCount > 0 &&
      !isPrivate &&
      places.some((place) => findAccepting(lists, { networks, place }) < 0),
  );
}
