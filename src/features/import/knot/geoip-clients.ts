// SPDX-License-Identifier: Apache-2.0
/**
 * Determines which clients each view of Knot's mod-geoip applies to, as locations, networks or AS
 * numbers of an Azimuth map. A view is one entry of a name: a condition on the client, and its
 * records.
 *
 * In the mode `geodb`, `geodb-key` lists the fields of the database that views test. A view's
 * `clients` has a value or `*` for each, as in `CZ;Prague`. A field may be any, such as a GeoNames
 * id or a provider. So each place is looked up as Knot would do it. A network whose view differs
 * from that of its place is listed explicitly, as the database has it at the time of the import.
 */
import { Reader, type Response } from "maxmind";
import { addressText } from "../../../base/common/address.ts";
import { continents, countries } from "../../../base/common/countries.ts";
import { readRegular } from "../../../base/system/file.ts";
import {
  type Prefix,
  parseAddress,
  printPrefix,
  truncateToPrefix,
} from "../../../steering/geo/prefix.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { WalkedDatabase } from "../../../steering/geo/types.ts";
import { walkMmdb } from "../../../steering/mmdb/mmdb.ts";
import { ImportError, type Place } from "../draft.ts";
import { CITIES_MAX, prefixOfWords } from "../gdnsd/grain.ts";
import { mayBePrivate } from "../gdnsd/private.ts";
import type { View } from "./geoip-text.ts";

/** The clients of the views of one name. A null view means clients that no view matches. */
export interface Clients {
  /** By location, or `default`. */
  readonly places: ReadonlyMap<string, View | null>;
  /** The networks of each view. They take precedence over places. */
  readonly networks: ReadonlyMap<View | null, readonly string[]>;
  readonly asns?: ReadonlyMap<View, number>;
}

/**
 * Finds the clients in the mode `subnet`. If both families have a view for all addresses, that of
 * IPv4 becomes the default.
 */
export function findSubnetClients(views: readonly View[]): Clients {
  const networks = new Map(views.map((view) => [view, [printPrefix(parseViewNetwork(view))]]));
  const findView = (text: string) => views.find((view) => networks.get(view)![0] === text);
  const [v4, v6] = [findView("0.0.0.0/0"), findView("::/0")];
  if (v4 === undefined || v6 === undefined) return { places: new Map(), networks };

  networks.delete(v4);
  // The IPv6 view needs its own row only if its records differ from the default.
  if (JSON.stringify([...v4.records]) === JSON.stringify([...v6.records])) networks.delete(v6);
  return { places: new Map([["default", v4]]), networks };
}

function parseViewNetwork({ at, clients }: View): Prefix {
  const [text = "", length = ""] = clients.split("/");
  const address = parseAddress(text);
  if (address === null || !/^\d*$/.test(length))
    throw new ImportError(at, `${clients} is not a network`);
  return truncateToPrefix(address, Math.min(Number(length || 128), address.octets.length * 8));
}

/** One value for each `geodb-key`, in their order; undefined if there is none. */
type Values = readonly (string | undefined)[];

export interface GeoDatabase {
  /** All networks and records of the database. */
  readonly walked: WalkedDatabase;
  /** For each record, its value for each `geodb-key`. */
  readonly values: readonly Values[];
  /**
   * For each key, the depth of the locations that it distinguishes (1 for continents, 4 for
   * cities); Infinity if it is not about places.
   */
  readonly depths: readonly number[];
  /** Whether the only key is the AS number. */
  readonly isByAsn: boolean;
}

const KEY_PATTERN_BY_DEPTH = [
  /^continent/,
  /^country(?:$|\/|_)/,
  /^subdivisions\/0\//,
  /^city(?:$|\/)/,
];

/** `keys`: the paths of `geodb-key`. Throws an ImportError. */
export function readKnotGeoDatabase(at: Place, file: string, keys: readonly string[]): GeoDatabase {
  const octets = readRegular(file);
  if (typeof octets === "string") throw new ImportError(at, `${file}: ${octets}`);
  const { value: walked, faults } = walkMmdb(octets, file);
  if (walked === null) throw new ImportError(at, `${file}: ${faults[0]!.detail}`);

  const reader = new Reader<Response>(Buffer.from(octets.buffer, octets.byteOffset, octets.length));
  // A key is a path such as `country/iso_code`. A prefix `(id)` means that the value is a number.
  const paths = keys.map((key) => key.replace(/^\(.*?\)/, ""));
  const values: Values[] = [];
  // `walked` lacks the other fields of a record. So read them once for each record, through one of
  // its networks.
  forEachNetwork(walked, (record, network) => {
    if (values[record] !== undefined) return;
    const data = reader.get(addressText(network().octets));
    values[record] = paths.map((path, i) => {
      const value = path.split("/").reduce<unknown>((parent, key) => Object(parent)[key], data);
      return typeof value === (keys[i]!.startsWith("(id)") ? "number" : "string")
        ? `${value}`
        : undefined;
    });
  });

  // The index of the matching pattern gives the depth 1 to 4; no match gives 0, and so Infinity.
  const depths = paths.map(
    (path) => KEY_PATTERN_BY_DEPTH.findIndex((pattern) => pattern.test(path)) + 1 || Infinity,
  );
  return { walked, values, depths, isByAsn: keys.join() === "(id)autonomous_system_number" };
}

/**
 * Visits each network of the database. It has millions, so a prefix is built only if the visitor
 * calls `network`.
 */
function forEachNetwork(
  database: WalkedDatabase,
  visit: (record: number, network: () => Prefix, isPrivate: boolean) => void,
): void {
  const { v4Starts, v4Lengths, v4Records, v6High, v6Low, v6Lengths, v6Records } = database;
  v4Records.forEach((record, i) => {
    const network = () => prefixOfWords([v4Starts[i]!], v4Lengths[i]!);
    visit(record, network, mayBePrivate(4, v4Starts[i]!, v4Lengths[i]!));
  });
  v6Records.forEach((record, i) => {
    const network = () => prefixOfWords([v6High[i]!, v6Low[i]!, 0, 0], v6Lengths[i]!);
    visit(record, network, mayBePrivate(6, v6High[i]!, v6Lengths[i]!));
  });
}

/** Returns the value that a view requires for each key; undefined for `*`. */
const listRequiredValues = ({ clients }: View): Values =>
  clients.split(";").map((part) => (part === "*" || part === "" ? undefined : part));

/**
 * Whether a view has `*` before a value, as in `*;Prague`. Knot finds such a view for some clients
 * only, depending on the order of its list.
 */
export const hasWildcardBeforeValue = (view: View): boolean => {
  const wanted = listRequiredValues(view);
  return wanted.some((part, i) => part !== undefined && wanted.slice(0, i).includes(undefined));
};

type ViewMatcher = (values: Values) => View | null;

/**
 * Creates a function that returns the most specific view that matches a client's values. That is
 * the view whose last required value is furthest right: `CZ;Prague` wins over `CZ;*`. In a tie, the
 * later view wins.
 */
function createViewMatcher(views: readonly View[]): ViewMatcher {
  const depthOf = (wanted: Values): number => wanted.findLastIndex((part) => part !== undefined);
  const bySpecificity = views.map((view) => ({ view, wanted: listRequiredValues(view) }));
  bySpecificity.sort((a, b) => depthOf(a.wanted) - depthOf(b.wanted));
  return (values) =>
    bySpecificity.findLast(({ wanted }) =>
      values.every((value, i) => (wanted[i] ?? value) === value),
    )?.view ?? null;
}

/** The levels of places. The depth of each is its index plus 1. */
const GRAINS = ["continent", "country", "subdivision", "city"] as const;
type Grain = (typeof GRAINS)[number];

/** Finds the clients in the mode `geodb`. */
export function findGeodbClients(database: GeoDatabase, views: readonly View[]): Clients {
  const matchView = createViewMatcher(views);
  if (database.isByAsn) {
    const numbered = views.filter(({ clients }) => /^\d+$/.test(clients));
    const asns = new Map(numbered.map((view) => [view, Number(view.clients)]));
    // The default row gets the view that matches a client without an AS number, if there is one.
    return { places: new Map([["default", matchView([undefined])]]), networks: new Map(), asns };
  }

  const grains = chooseGrains(database);
  const places = matchPlaces(database, views, grains, matchView);
  const networks = listDeviatingNetworks(database, places, grains, matchView);
  return { places, networks };
}

/** Returns the levels of places that get rows, the coarsest first. */
function chooseGrains({ walked, depths }: GeoDatabase): readonly Grain[] {
  const cities = new Set(walked.records.map((record) => pathOfRecord(record, "city")));
  // Countries are needed for continents too, since databases differ in where they put some.
  const finest = Math.max(0, ...depths.filter(Number.isFinite).map((depth) => Math.max(depth, 2)));
  // Stop at subdivisions (3) if the database has too many cities for a map.
  return GRAINS.slice(0, Math.min(finest, cities.size > CITIES_MAX ? 3 : 4));
}

/** Finds the view of each place. */
function matchPlaces(
  { walked, values, depths }: GeoDatabase,
  views: readonly View[],
  grains: readonly Grain[],
  matchView: ViewMatcher,
): Clients["places"] {
  const places = new Map<string, View | null>();
  // Matches a place by the values of its own level and the wider ones only: a country's row ignores
  // the city of the record. The first record of a place decides.
  const addPlace = (path: string, placeValues: Values): void => {
    const depth = path.split("/").length;
    if (path === "" || places.has(path)) return;
    places.set(
      path,
      matchView(placeValues.map((value, i) => (depths[i]! <= depth ? value : undefined))),
    );
  };

  for (const grain of grains) {
    // The database may have a country on another continent than we do. Its records must then not
    // decide the row of our continent.
    const mayDecideRow = (path: string, continent: string) =>
      grain !== "continent" || continent === path;
    walked.records.forEach((record, i) => {
      const path = pathOfRecord(record, grain);
      if (mayDecideRow(path, record.continent)) addPlace(path, values[i]!);
    });
  }

  // Add the places that the database does not have yet: all continents, and the countries that a
  // view names. Their values are their codes; depth 2 is the country's key.
  const valuesFromCodes = (...codes: string[]): Values => depths.map((depth) => codes[depth - 1]);
  for (const code of grains.length > 0 ? continents.keys() : [])
    addPlace(code, valuesFromCodes(code));
  for (const [code, { continent }] of grains.length > 1 ? countries : []) {
    const isNamed = views.some((view) => listRequiredValues(view)[depths.indexOf(2)] === code);
    if (isNamed) addPlace(`${continent}/${code}`, valuesFromCodes(continent, code));
  }
  return places;
}

/** Lists each network whose view differs from the one that its place gives it. */
function listDeviatingNetworks(
  { walked, values }: GeoDatabase,
  places: Clients["places"],
  grains: readonly Grain[],
  matchView: ViewMatcher,
): Clients["networks"] {
  const viewByRecord = values.map(matchView);
  const placeViewByRecord = walked.records.map((record) =>
    grains.length > 0 ? (places.get(pathOfRecord(record, grains.at(-1)!)) ?? null) : null,
  );
  const networks = new Map<View | null, string[]>();
  forEachNetwork(walked, (record, network, isPrivate) => {
    const view = viewByRecord[record]!;
    // Our maps do not look up private addresses in a database.
    if (view === (isPrivate ? null : placeViewByRecord[record])) return;
    if (!networks.has(view)) networks.set(view, []);
    networks.get(view)!.push(printPrefix(network()));
  });
  return networks;
}
