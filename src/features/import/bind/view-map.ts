// SPDX-License-Identifier: Apache-2.0
/**
 * The map that gives each client its view, and the view of each row.
 *
 * Places become rows, so they follow later versions of the database. Every address for which BIND
 * chooses another view than the row of its place becomes a network of the map. That one rule covers
 * lists of networks, exceptions from places, cities, and private networks that the database places.
 */
import { getOrCompute } from "../../../base/common/remembered.ts";
import { stepsOfDatabase } from "../../../steering/geo/build.ts";
import { combineSteps, coverOf, NONE } from "../../../steering/geo/partition.ts";
import { covers, type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { embeddedPrefixes } from "../../../steering/geo/private.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import { freeId } from "../../../steering/translate/ids.ts";
import { prefixOfWords } from "../gdnsd/grain.ts";
import type { AddressClasses } from "./address-classes.ts";
import type { Client } from "./match.ts";
import type { Places } from "./places.ts";

export interface ViewMap {
  /** The row of `maps`. */
  readonly fields: object;
  /** Views by location. */
  readonly rows: ReadonlyMap<string, number>;
  readonly networkCount: number;
  /** Some networks were taken from the database. */
  readonly hasSnapshot: boolean;
}

export interface ViewChoice {
  /** Of the views. The first is the usual one. */
  readonly names: readonly string[];
  /** An index of `names`. */
  readonly choose: (client: Client) => number;
}

const USUAL = 0;
/** Such clients are looked up by the IPv4 address in theirs. */
const EMBEDDED = embeddedPrefixes.map((text) => parsePrefix(text) as Prefix);

export function buildViewMap(
  addresses: AddressClasses,
  places: Places,
  { names, choose }: ViewChoice,
): ViewMap {
  const rows = new Map([["default", USUAL]]);
  const locate = (place: Places["all"][number]) => pathOfRecord(place, "subdivision") || "default";
  for (const place of places.all) {
    // Those of a country without a known region get what BIND gives them.
    for (const wider of [
      { ...place, subdivision: "", city: "" },
      { ...place, city: "" },
    ]) {
      const client = { networks: addresses.unlisted.networks, place: wider };
      getOrCompute(rows, locate(wider), () => choose(client));
    }
  }
  const hasPlaces = rows.values().some((view) => view !== USUAL);

  const viewsByPlace = places.all.map((place) => rows.get(locate(place))!);
  const { byView, hasSnapshot } = listNetworks(addresses, places, {
    choose,
    viewsByPlace,
    hasPlaces,
  });
  const networks = new Map<string, { readonly prefixes: readonly string[] }>();
  if (!hasPlaces)
    for (const location of rows.keys()) if (location !== "default") rows.delete(location);
  for (const [view, prefixes] of byView) {
    const id = freeId(names[view]!, networks);
    networks.set(id, { prefixes });
    rows.set(`net/${id}`, view);
  }

  // A map without a database needs some place for its clients, though no row names it.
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
  /** What the rows give, by index of the place. */
  readonly viewsByPlace: readonly number[];
  readonly hasPlaces: boolean;
}

function listNetworks({ classes, steps }: AddressClasses, places: Places, rows: Rows) {
  const { choose, viewsByPlace, hasPlaces } = rows;
  const choices = classes.map(({ networks, rangeCount }) =>
    rangeCount === 0 ? [] : places.all.map((place) => choose({ networks, place })),
  );
  const isEverywhereAlike = choices.map((views) => views.every((view) => view === views[0]));

  let hasSnapshot = false;
  const findException = (index: number, place: number): number => {
    const { isPrivate } = classes[index]!;
    const view = choices[index]![place]!;
    // Our maps do not ask a database for private addresses.
    const byRow = isPrivate ? USUAL : viewsByPlace[place]!;
    // A listed network is written whole, so that it keeps its view when the database changes.
    if (isEverywhereAlike[index]) return view === USUAL && (isPrivate || !hasPlaces) ? NONE : view;
    if (view === byRow) return NONE;
    hasSnapshot = true;
    return view;
  };

  const byView = new Map<number, string[]>();
  for (const family of [4, 6] as const) {
    const placed = stepsOfDatabase(places.database, family, places.byRecord, 0);
    const exceptions = combineSteps(steps[family], placed, findException);
    const { highs, lows, lengths, values } = coverOf(exceptions, family === 4 ? 32 : 64);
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
