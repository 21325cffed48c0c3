// SPDX-License-Identifier: Apache-2.0
/**
 * The maps of gdnsd's plugin geoip: which datacenters serve which clients, and the row of section
 * `maps` that distinguishes the same clients (gdnsd-plugin-geoip(8)).
 *
 * In gdnsd, clients that are not in the database get the map's default. In Azimuth they count as
 * clients at a location named in the map, so this must be a location whose clients also get that
 * default.
 */
import { resolve } from "node:path";
import { countries } from "../../../base/common/countries.ts";
import { listText } from "../../../base/common/list-text.ts";
import { distanceKm } from "../../../steering/geo/distance.ts";
import type { WalkedDatabase } from "../../../steering/geo/types.ts";
import { freeId } from "../../../steering/translate/ids.ts";
import { UNINHABITED } from "../../../steering/translate/maps.ts";
import { type Draft, folderOf, ImportError, note, type Place, type ReadText } from "../draft.ts";
import { findMovedPlaces } from "./distances.ts";
import { granularityOf } from "./grain.ts";
import { networksOf } from "./nets.ts";
import { type Rows, rowsOf } from "./places.ts";
import { privateNetworks } from "./private.ts";
import {
  emptyHash,
  flagOf,
  type Hash,
  hashOf,
  integerOf,
  type List,
  textOf,
  textsOf,
  type Value,
  vscfHash,
} from "./text.ts";

/** A database that is walked, or why there is none. */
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
  /** Of the datacenters that are chosen by distance; empty if none is. */
  readonly points: ReadonlyMap<string, Point>;
  /** Whether client subnets are ignored. */
  readonly byResolver: boolean;
}

/** Stands in a row for the nearest datacenters. */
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

/** Reads a map, and writes its row. */
export function mapOf(source: MapSource, name: string, value: Value): GdnsdMap {
  const { draft } = source;
  const hash = hashOf(value, `map ${name}`);
  const { at, entries } = hash;
  for (const [key, one] of entries) {
    if (KEYS.has(key)) continue;
    const hint = key.startsWith("geoip") ? ": databases of GeoIP1 cannot be read" : "";
    note(draft, one.at, `map ${name}: ${key} is not mapped${hint}`);
  }
  const written = entries.get("datacenters");
  if (written === undefined) throw new ImportError(at, `map ${name} has no datacenters`);
  const datacenters = textsOf(written, "datacenters");
  const points = pointsOf(hash, name, datacenters);
  const listOf = listReader(name, datacenters, points.size > 0);
  const { file, walked } = databaseOf(source, name, entries.get("geoip2_db"));
  const usual = points.size > 0 ? AUTO : datacenters;
  const places = hashOf(entries.get("map") ?? emptyHash(at), "map");
  const rows = rowsOf({ draft, database: walked, listOf }, places, usual);
  const nets = netsOf(source, entries.get("nets"));
  const networks = { ...networksOf({ draft, map: name, rows, listOf }, nets) };
  noteLimit(draft, name, hash, points.size);
  const id = freeId(name, draft.steering.maps);
  const byResolver = flagOf(entries.get("ignore_ecs"), "ignore_ecs");
  const map: GdnsdMap = { id, at, datacenters, rows, points, byResolver };
  const unknown = placeOfUnknown(map);
  const byDistance = points.size > 0;
  const request = { draft, at, map: name, database: walked, byDistance, rows, networks };
  const granularity = granularityOf(request);
  if (byDistance && walked !== null && granularity === "city") noteMoved(draft, name, map, walked);
  const all = { ...networks, ...privateNetworks(request, granularity) };
  draft.steering.maps.set(id, {
    ...(file === null ? {} : { [kindOf(file, walked, byDistance)]: file }),
    ...(granularity === "country" ? {} : { granularity }),
    ...(Object.keys(all).length === 0 ? {} : { networks: all }),
    default: unknown,
  });
  return map;
}

/** Gives the datacenters that a value names. */
function listReader(name: string, datacenters: readonly string[], byDistance: boolean) {
  return (value: Value): readonly string[] => {
    const list = textsOf(value, `an entry of map ${name}`);
    if (byDistance && list.length === 1 && list[0] === "auto") return AUTO;
    const odd = list.find((datacenter) => !datacenters.includes(datacenter));
    if (odd === undefined) return list;
    throw new ImportError(value.at, `map ${name}: ${odd} is not among its datacenters`);
  };
}

/** gdnsd looks for files of this plugin in a folder beside its configuration. */
const inFolder = ({ file }: MapSource, path: string): string =>
  resolve(folderOf(file), "geoip", path);

function databaseOf(source: MapSource, name: string, path: Value | undefined) {
  if (path === undefined) return { file: null, walked: null };
  const file = inFolder(source, textOf(path, "geoip2_db"));
  const walked = source.readDatabase(file);
  if (typeof walked !== "string") return { file, walked };
  note(source.draft, path.at, `map ${name}: ${file} cannot be read: ${walked}`);
  return { file, walked: null };
}

/** The pairs of networks and datacenters, from the map itself or a file that it names. */
function netsOf(source: MapSource, nets: Value | undefined): Hash {
  if (nets === undefined) return emptyHash({ file: source.file, line: 0 });
  if (nets.kind !== "text") return hashOf(nets, "nets");
  return vscfHash(inFolder(source, nets.text), source.read);
}

function pointsOf(
  { entries }: Hash,
  name: string,
  datacenters: readonly string[],
): ReadonlyMap<string, Point> {
  const coordinates = entries.get("auto_dc_coords");
  if (coordinates === undefined) return new Map();
  const points = [...hashOf(coordinates, "auto_dc_coords").entries].map(
    ([datacenter, value]): [string, Point] => {
      if (!datacenters.includes(datacenter)) {
        throw new ImportError(value.at, `map ${name}: ${datacenter} is not among its datacenters`);
      }
      const [latitude = 91, longitude = 181] = textsOf(value, datacenter).map(Number);
      const isPoint = Math.abs(latitude) <= 90 && Math.abs(longitude) <= 180;
      if (isPoint && (value as List).items.length === 2)
        return [datacenter, { latitude, longitude }];
      throw new ImportError(value.at, `${datacenter} must be [ latitude, longitude ] in degrees`);
    },
  );
  return new Map(points);
}

function noteLimit(draft: Draft, name: string, { at, entries }: Hash, count: number): void {
  const written = entries.get("auto_dc_limit");
  const limit = integerOf(written, "auto_dc_limit", [0, 1_000_000], 3);
  if (limit === 0 || limit >= count) return;
  const text = `after the nearest ${limit} datacenters Azimuth tries the others too`;
  note(draft, written?.at ?? at, `map ${name}: auto_dc_limit is not mapped: ${text}`);
}

/** Places that a note lists. */
const NAMED_MAX = 5;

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

function kindOf(file: string, database: WalkedDatabase | null, auto: boolean): "city" | "country" {
  const hasMore = database?.records.some((one) => one.subdivision !== "" || one.city !== "");
  return auto || (hasMore ?? /city/i.test(file)) ? "city" : "country";
}

/** Where several continents would do, the first of them is written. */
const LIKELY = ["EU", "NA", "AS", "SA", "OC", "AF", "AN"];

/** A location whose clients get what gdnsd gives to those whom no database knows. */
function placeOfUnknown({ datacenters, rows, points }: GdnsdMap): string {
  const usual = rows.get("default")!;
  const rowAt = (path: string): readonly string[] =>
    rows.get(path) ?? rows.get(path.slice(0, 2)) ?? usual;
  if (!isAuto(usual)) {
    const found = LIKELY.find((path) => rowAt(path).join() === usual.join());
    if (found !== undefined) return found;
    rows.set(UNINHABITED, usual);
    return UNINHABITED;
  }
  const first = points.get(datacenters[0]!);
  const near = [...countries].flatMap(([code, { continent, latitude, longitude }]) => {
    const km = (point: Point) => distanceKm(latitude, longitude, point.latitude, point.longitude);
    const path = `${continent}/${code}`;
    if (first === undefined || !isAuto(rowAt(path))) return [];
    const isNearest = [...points.values()].every((point) => km(point) >= km(first));
    return isNearest ? [{ path, km: km(first) }] : [];
  });
  if (near.length > 0) return near.reduce((best, one) => (one.km < best.km ? one : best)).path;
  rows.set(UNINHABITED, datacenters);
  return UNINHABITED;
}
