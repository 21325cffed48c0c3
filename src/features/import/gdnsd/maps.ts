// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a map of gdnsd's plugin geoip (gdnsd-plugin-geoip(8)). The result says which datacenters
 * serve which clients, and an entry is added to Azimuth's section `maps` that distinguishes the
 * same clients.
 *
 * In gdnsd, clients that are not in the database get the map's default. Azimuth instead treats them
 * as clients at one location, the map's option `default`. So a location must be found whose clients
 * get gdnsd's default datacenters.
 */
import { resolve } from "node:path";
import { countries } from "../../../base/common/countries.ts";
import { listText } from "../../../base/common/list-text.ts";
import { distanceKm } from "../../../steering/geo/distance.ts";
import type { WalkedDatabase } from "../../../steering/geo/types.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import { UNINHABITED } from "../../../steering/translate/maps.ts";
import { type Draft, ImportError, note, type Place, type ReadText } from "../draft.ts";
import { folderOf } from "../includes.ts";
import { findMovedPlaces } from "./distances.ts";
import { chooseMapGranularity } from "./grain.ts";
import { convertGdnsdNets } from "./nets.ts";
import { convertGdnsdPlaces, type Rows } from "./places.ts";
import { copyPrivateNetworks } from "./private.ts";
import {
  emptyHash,
  expectFlag,
  expectHash,
  expectInteger,
  expectText,
  expectTexts,
  type Hash,
  type List,
  readGdnsdConfig,
  type Value,
} from "./text.ts";

/** Reads all networks and records of a GeoIP database, or returns the reason why it cannot. */
export type ReadDatabase = (file: string) => WalkedDatabase | string;

export interface Point {
  readonly latitude: number;
  readonly longitude: number;
}

export interface GdnsdMap {
  readonly id: string;
  readonly at: Place;
  readonly datacenters: readonly string[];
  /** Datacenters in failover order by location, `net/<id>` and `default`; AUTO is by distance. */
  readonly rows: Rows;
  /** The coordinates of the datacenters that are chosen by distance; empty if none is. */
  readonly points: ReadonlyMap<string, Point>;
  /** Whether client subnets are ignored. */
  readonly byResolver: boolean;
}

/** The marker in a row for "the nearest datacenters". It is compared by identity. */
export const AUTO: readonly string[] = ["auto"];
export const isAuto = (list: readonly string[]): boolean => list === AUTO;

export interface MapSource {
  readonly draft: Draft;
  /** The configuration file. */
  readonly file: string;
  readonly read: ReadText;
  readonly readDatabase: ReadDatabase;
}

const KEYS: ReadonlySet<string> = new Set([
  "geoip2_db",
  "datacenters",
  "ignore_ecs",
  "nets",
  "map",
  "auto_dc_coords",
  "auto_dc_limit",
]);

/** Reads a map, and adds its entry to the section `maps` of the draft. */
export function convertGdnsdMap(source: MapSource, name: string, value: Value): GdnsdMap {
  const { draft } = source;
  const hash = expectHash(value, `map ${name}`);
  const { at, entries } = hash;
  noteUnknownKeys(draft, name, hash);

  const written = entries.get("datacenters");
  if (written === undefined) throw new ImportError(at, `map ${name} has no datacenters`);
  const datacenters = expectTexts(written, "datacenters");
  const points = readCoordinates(hash, name, datacenters);
  // With coordinates, a list may be `auto`, and the default is by distance too.
  const listOf = createListReader(name, datacenters, points.size > 0);

  const database = openDatabase(source, name, entries.get("geoip2_db"));
  const defaultDatacenters = points.size > 0 ? AUTO : datacenters;
  const places = expectHash(entries.get("map") ?? emptyHash(at), "map");
  const rows = convertGdnsdPlaces(
    { draft, database: database.walked, listOf },
    places,
    defaultDatacenters,
  );
  const nets = readNets(source, entries.get("nets"));
  // This also adds a row for each list of networks to `rows`.
  const networks = { ...convertGdnsdNets({ draft, map: name, rows, listOf }, nets) };
  noteAutoLimit(draft, name, hash, points.size);

  const id = chooseFreeId(name, draft.steering.maps);
  const byResolver = expectFlag(entries.get("ignore_ecs"), "ignore_ecs");
  const map: GdnsdMap = { id, at, datacenters, rows, points, byResolver };
  addMapEntry(draft, name, map, database, networks);
  return map;
}

function noteUnknownKeys(draft: Draft, name: string, { entries }: Hash): void {
  for (const [key, entry] of entries) {
    if (KEYS.has(key)) continue;
    const hint = key.startsWith("geoip") ? ": databases of GeoIP1 cannot be read" : "";
    note(draft, entry.at, `map ${name}: ${key} is not mapped${hint}`);
  }
}

/** Adds the entry of the section `maps` that distinguishes the same clients as `map`. */
function addMapEntry(
  draft: Draft,
  name: string,
  map: GdnsdMap,
  { file, walked }: ReturnType<typeof openDatabase>,
  networks: ReturnType<typeof convertGdnsdNets>,
): void {
  const { id, at, rows, points } = map;
  // This may add a row, and `chooseMapGranularity` may change `rows` and `networks`.
  const unknownClientPlace = choosePlaceForUnknown(map);

  const byDistance = points.size > 0;
  const request = { draft, at, map: name, database: walked, byDistance, rows, networks };
  const granularity = chooseMapGranularity(request);
  if (byDistance && walked !== null && granularity === "city") noteMoved(draft, name, map, walked);

  const allNetworks = { ...networks, ...copyPrivateNetworks(request, granularity) };
  draft.steering.maps.set(id, {
    ...(file === null ? {} : { [chooseDatabaseKind(file, walked, byDistance)]: file }),
    ...(granularity === "country" ? {} : { granularity }),
    ...(Object.keys(allNetworks).length === 0 ? {} : { networks: allNetworks }),
    default: unknownClientPlace,
  });
}

/**
 * Creates a function that reads a list of datacenters, and refuses names that the map does not
 * have.
 */
function createListReader(name: string, datacenters: readonly string[], byDistance: boolean) {
  return (value: Value): readonly string[] => {
    const list = expectTexts(value, `an entry of map ${name}`);
    if (byDistance && list.length === 1 && list[0] === "auto") return AUTO;
    const unknownName = list.find((datacenter) => !datacenters.includes(datacenter));
    if (unknownName === undefined) return list;
    throw new ImportError(value.at, `map ${name}: ${unknownName} is not among its datacenters`);
  };
}

/** gdnsd looks for files of this plugin in a folder beside its configuration. */
const resolveGeoipPath = ({ file }: MapSource, path: string): string =>
  resolve(folderOf(file), "geoip", path);

/**
 * Reads the map's database. `walked` has all its networks and records, and is null if there is no
 * database or it cannot be read.
 */
function openDatabase(source: MapSource, name: string, path: Value | undefined) {
  if (path === undefined) return { file: null, walked: null };
  const file = resolveGeoipPath(source, expectText(path, "geoip2_db"));
  const walked = source.readDatabase(file);
  if (typeof walked !== "string") return { file, walked };
  note(source.draft, path.at, `map ${name}: ${file} cannot be read: ${walked}`);
  return { file, walked: null };
}

/** The pairs of networks and datacenters, from the map itself or a file that it names. */
function readNets(source: MapSource, nets: Value | undefined): Hash {
  if (nets === undefined) return emptyHash({ file: source.file, line: 0 });
  if (nets.kind !== "text") return expectHash(nets, "nets");
  return readGdnsdConfig(resolveGeoipPath(source, nets.text), source.read);
}

function readCoordinates(
  { entries }: Hash,
  name: string,
  datacenters: readonly string[],
): ReadonlyMap<string, Point> {
  const coordinates = entries.get("auto_dc_coords");
  if (coordinates === undefined) return new Map();
  const points = [...expectHash(coordinates, "auto_dc_coords").entries].map(
    ([datacenter, value]): [string, Point] => {
      if (!datacenters.includes(datacenter)) {
        throw new ImportError(value.at, `map ${name}: ${datacenter} is not among its datacenters`);
      }
      // The defaults are out of range, so that a missing number fails the test.
      const [latitude = 91, longitude = 181] = expectTexts(value, datacenter).map(Number);
      const isPoint = Math.abs(latitude) <= 90 && Math.abs(longitude) <= 180;
      if (isPoint && (value as List).items.length === 2)
        return [datacenter, { latitude, longitude }];
      throw new ImportError(value.at, `${datacenter} must be [ latitude, longitude ] in degrees`);
    },
  );
  return new Map(points);
}

function noteAutoLimit(
  draft: Draft,
  name: string,
  { at, entries }: Hash,
  datacenterCount: number,
): void {
  const written = entries.get("auto_dc_limit");
  // gdnsd tries only the nearest 3 datacenters by default; 0 means all.
  const limit = expectInteger(written, "auto_dc_limit", [0, 1_000_000], 3);
  if (limit === 0 || limit >= datacenterCount) return;
  const text = `after the nearest ${limit} datacenters Azimuth tries the others too`;
  note(draft, written?.at ?? at, `map ${name}: auto_dc_limit is not mapped: ${text}`);
}

/** The most places that a note lists. */
const NAMED_MAX = 5;

/** Notes the places in which some clients get another order of datacenters than in gdnsd. */
function noteMoved(draft: Draft, name: string, map: GdnsdMap, database: WalkedDatabase): void {
  const { at, datacenters, points, rows } = map;
  const ordered = datacenters.flatMap((datacenter) => points.get(datacenter) ?? []);
  const moved = findMovedPlaces(
    database,
    ordered,
    (row) => rows.get(row) && isAuto(rows.get(row)!),
  );
  if (moved.length === 0) return;

  const why = "Azimuth measures from one point for each place, gdnsd from each network";
  const text = `some clients in ${listText(moved, NAMED_MAX)} get another order of datacenters`;
  note(draft, at, `map ${name}: ${text}: ${why}`);
}

/**
 * Chooses the option under which the map names its database file: `city` if distances are needed,
 * or if the database has places below countries. If it could not be read, its file name decides.
 */
function chooseDatabaseKind(
  file: string,
  database: WalkedDatabase | null,
  byDistance: boolean,
): "city" | "country" {
  const hasRegionsOrCities = database?.records.some(
    (record) => record.subdivision !== "" || record.city !== "",
  );
  return byDistance || (hasRegionsOrCities ?? /city/i.test(file)) ? "city" : "country";
}

/** The continents in order of preference, for when several would do. */
const PREFERRED_CONTINENTS = ["EU", "NA", "AS", "SA", "OC", "AF", "AN"];

/**
 * Finds a location whose clients get the same datacenters as gdnsd gives to clients that are not in
 * the database. If there is none, it adds a row for an uninhabited place.
 */
function choosePlaceForUnknown({ datacenters, rows, points }: GdnsdMap): string {
  const defaultRow = rows.get("default")!;
  // The row of the path, or else of its continent (the first two letters), or else the default.
  const rowAt = (path: string): readonly string[] =>
    rows.get(path) ?? rows.get(path.slice(0, 2)) ?? defaultRow;

  if (!isAuto(defaultRow)) {
    const continent = PREFERRED_CONTINENTS.find((path) => rowAt(path).join() === defaultRow.join());
    if (continent !== undefined) return continent;
    rows.set(UNINHABITED, defaultRow);
    return UNINHABITED;
  }

  // The default is by distance. An unknown client has no coordinates, so gdnsd gives it the
  // datacenters in their written order. Look among the countries that are served by distance, and
  // whose nearest datacenter is the first one. Take the one closest to it.
  const first = points.get(datacenters[0]!);
  const candidates = [...countries].flatMap(([code, { continent, latitude, longitude }]) => {
    const km = (point: Point) => distanceKm(latitude, longitude, point.latitude, point.longitude);
    const path = `${continent}/${code}`;
    if (first === undefined || !isAuto(rowAt(path))) return [];
    const isNearest = [...points.values()].every((point) => km(point) >= km(first));
    return isNearest ? [{ path, km: km(first) }] : [];
  });
  if (candidates.length > 0)
    return candidates.reduce((best, candidate) => (candidate.km < best.km ? candidate : best)).path;

  rows.set(UNINHABITED, datacenters);
  return UNINHABITED;
}
