// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the Azimuth map that replaces BIND's choice of a view. A row is a location of that map,
 * such as a country, and each row is assigned one view. The usual view is the one for clients that
 * no list names. An address class is a set of addresses that are in the same network lists
 * (address-classes.ts).
 *
 * Geographic places become rows, so they follow later versions of the database. Every address for
 * which BIND chooses another view than that of its place's row becomes an explicit network of the
 * map. This one rule covers lists of networks, exceptions from places, cities, and private networks
 * that the database locates.
 */
import { getOrCompute } from "../../../base/common/remembered.ts";
import { combineSteps, coverFromSteps, NONE } from "../../../steering/geo/partition.ts";
import { covers, type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { embeddedPrefixes } from "../../../steering/geo/private.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import { stepsOfDatabase } from "../../../steering/geo/stack.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import { prefixOfWords } from "../gdnsd/grain.ts";
import type { AddressClasses } from "./address-classes.ts";
import type { Client } from "./match.ts";
import type { Places } from "./places.ts";

export interface ViewMap {
  /** The map's entry under `maps` in azimuth.yaml. */
  readonly fields: object;
  /** The index of the view for each location. */
  readonly rows: ReadonlyMap<string, number>;
  readonly networkCount: number;
  /** Whether some networks were copied from the database, and so do not follow its updates. */
  readonly hasSnapshot: boolean;
}

export interface ViewChoice {
  /** The names of the views. The first is the usual view. */
  readonly names: readonly string[];
  /** Returns the view of a client, as an index into `names`. */
  readonly choose: (client: Client) => number;
}

/** The index of the usual view. */
const USUAL = 0;
/** IPv6 networks that embed an IPv4 address. Their clients are looked up by that address. */
const EMBEDDED = embeddedPrefixes.map((text) => parsePrefix(text) as Prefix);

export function buildViewMap(
  addresses: AddressClasses,
  places: Places,
  { names, choose }: ViewChoice,
): ViewMap {
  // First find the view of each place, for a client whose address is in no list.
  const rows = new Map([["default", USUAL]]);
  const locate = (place: Places["all"][number]) => pathOfRecord(place, "subdivision") || "default";
  for (const place of places.all) {
    // Clients whose region is unknown need a row too, so the country gets one as well as the
    // region.
    for (const wider of [
      { ...place, subdivision: "", city: "" },
      { ...place, city: "" },
    ]) {
      const client = { networks: addresses.unlisted.networks, place: wider };
      getOrCompute(rows, locate(wider), () => choose(client));
    }
  }
  // Whether geography matters at all. If it does not, the map needs no database.
  const hasPlaces = rows.values().some((view) => view !== USUAL);

  const viewsByPlace = places.all.map((place) => rows.get(locate(place))!);
  const { byView, hasSnapshot } = listNetworks(addresses, places, {
    choose,
    viewsByPlace,
    hasPlaces,
  });

  const networks = new Map<string, { readonly prefixes: readonly string[] }>();
  // Without geography, only `default` remains. Then the explicit networks of each view get one row.
  if (!hasPlaces)
    for (const location of rows.keys()) if (location !== "default") rows.delete(location);
  for (const [view, prefixes] of byView) {
    const id = chooseFreeId(names[view]!, networks);
    networks.set(id, { prefixes });
    rows.set(`net/${id}`, view);
  }

  // A map without a database needs a default place for its clients, although no row refers to it.
  const geography = hasPlaces ? places.fields : { default: "EU" };
  const fields = {
    ...geography,
    ...(networks.size > 0 && { networks: Object.fromEntries(networks) }),
  };
  const networkCount = byView.values().reduce((sum, { length }) => sum + length, 0);
  return { fields, rows, networkCount, hasSnapshot };
}

interface Rows {
  readonly choose: ViewChoice["choose"];
  /** The view that the rows assign to each place, by its index. */
  readonly viewsByPlace: readonly number[];
  readonly hasPlaces: boolean;
}

/**
 * Lists, for each view, the networks that the map must name explicitly because rows alone would not
 * give them that view.
 */
function listNetworks({ classes, steps }: AddressClasses, places: Places, rows: Rows) {
  const { choose, viewsByPlace, hasPlaces } = rows;
  // `choices[class][place]` is the view that BIND chooses. A class without addresses has none.
  const choices = classes.map(({ networks, rangeCount }) =>
    rangeCount === 0 ? [] : places.all.map((place) => choose({ networks, place })),
  );
  const isSameInAllPlaces = choices.map((views) => views.every((view) => view === views[0]));

  let hasSnapshot = false;
  // Returns the view for which the addresses of this class in this place must be listed, or NONE if
  // the rows suffice.
  const findException = (classIndex: number, place: number): number => {
    const { isPrivate } = classes[classIndex]!;
    const view = choices[classIndex]![place]!;
    // Our maps do not look up private addresses in a database.
    const rowView = isPrivate ? USUAL : viewsByPlace[place]!;
    // The address alone decides the view. Such a network is written whole, so that it keeps its
    // view when the database changes. It is omitted only if no row could give it another view than
    // the usual one.
    if (isSameInAllPlaces[classIndex])
      return view === USUAL && (isPrivate || !hasPlaces) ? NONE : view;
    // The view depends on the place too. Where the row is wrong, the database's network is copied.
    if (view === rowView) return NONE;
    hasSnapshot = true;
    return view;
  };

  const byView = new Map<number, string[]>();
  for (const family of [4, 6] as const) {
    // Steps are consecutive address ranges, each with a value: here the index of its place.
    // Addresses that the database lacks get place 0, that of unknown clients.
    const placed = stepsOfDatabase(places.database, family, places.byRecord, 0);
    const exceptions = combineSteps(steps[family], placed, findException);
    // Turn the ranges into prefixes. `highs` and `lows` are their first two 32-bit words; maps see
    // only 64 bits of IPv6.
    const { highs, lows, lengths, values } = coverFromSteps(exceptions, family === 4 ? 32 : 64);
    for (const [i, view] of values.entries()) {
      if (view === NONE) continue;
      const words = family === 4 ? [highs[i]!] : [highs[i]!, lows[i]!, 0, 0];
      const prefix = prefixOfWords(words, lengths[i]!);
      if (EMBEDDED.some((block) => covers(block, prefix))) continue;
      getOrCompute(byView, view, () => []).push(printPrefix(prefix));
    }
  }
  return { byView, hasSnapshot };
}
