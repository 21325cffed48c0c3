// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the clients of each view of mod-geoip, in the words of our rows.
 *
 * In the mode `geodb` a view may name any field of the database, such as a GeoNames id or a provider.
 * So each place is looked up as Knot would do it. Networks that their place does not account for are
 * listed, as the database has them now.
 */
import { Reader, type Response } from "maxmind";
import { addressText } from "../../../base/common/address.ts";
import { continents, countries } from "../../../base/common/countries.ts";
import { readRegular } from "../../../base/system/file.ts";
import { cut, type Prefix, parseAddress, printPrefix } from "../../../steering/geo/prefix.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { WalkedDatabase } from "../../../steering/geo/types.ts";
import { walkMmdb } from "../../../steering/mmdb/mmdb.ts";
import { ImportError, type Place } from "../draft.ts";
import { CITIES_MAX, prefixOfWords } from "../gdnsd/grain.ts";
import { mayBePrivate } from "../gdnsd/private.ts";
import type { View } from "./geoip-text.ts";

/** Null stands for clients that no view fits. */
export interface Clients {
  /** By location, or `default`. */
  readonly places: ReadonlyMap<string, View | null>;
  readonly networks: ReadonlyMap<View | null, readonly string[]>;
  readonly asns?: ReadonlyMap<View, number>;
}

export function subnetClients(views: readonly View[]): Clients {
  const networks = new Map(views.map((view) => [view, [printPrefix(prefixOf(view))]]));
  const whole = (text: string) => views.find((view) => networks.get(view)![0] === text);
  const [v4, v6] = [whole("0.0.0.0/0"), whole("::/0")];
  if (v4 === undefined || v6 === undefined) return { places: new Map(), networks };
  networks.delete(v4);
  if (JSON.stringify([...v4.records]) === JSON.stringify([...v6.records])) networks.delete(v6);
  return { places: new Map([["default", v4]]), networks };
}

function prefixOf({ at, clients }: View): Prefix {
  const [text = "", length = ""] = clients.split("/");
  const address = parseAddress(text);
  if (address === null || !/^\d*$/.test(length))
    throw new ImportError(at, `${clients} is not a network`);
  return cut(address, Math.min(Number(length || 128), address.octets.length * 8));
}

type Values = readonly (string | undefined)[];

export interface GeoDatabase {
  readonly walked: WalkedDatabase;
  /** Of the keys, by record. */
  readonly values: readonly Values[];
  /** By key: the depth of the locations that it tells apart; Infinity if it is not about places. */
  readonly depths: readonly number[];
  readonly isByAsn: boolean;
}

const DEPTHS = [/^continent/, /^country(?:$|\/|_)/, /^subdivisions\/0\//, /^city(?:$|\/)/];

/** `keys`: the paths of `geodb-key`. Throws an ImportError. */
export function readDatabase(at: Place, file: string, keys: readonly string[]): GeoDatabase {
  const octets = readRegular(file);
  if (typeof octets === "string") throw new ImportError(at, `${file}: ${octets}`);
  const { value: walked, faults } = walkMmdb(octets, file);
  if (walked === null) throw new ImportError(at, `${file}: ${faults[0]!.detail}`);
  const reader = new Reader<Response>(Buffer.from(octets.buffer, octets.byteOffset, octets.length));
  const paths = keys.map((key) => key.replace(/^\(.*?\)/, ""));
  const values: Values[] = [];
  forNetworks(walked, (record, network) => {
    if (values[record] !== undefined) return;
    const data = reader.get(addressText(network().octets));
    values[record] = paths.map((path, i) => {
      const value = path.split("/").reduce<unknown>((one, key) => Object(one)[key], data);
      return typeof value === (keys[i]!.startsWith("(id)") ? "number" : "string")
        ? `${value}`
        : undefined;
    });
  });
  const depths = paths.map((path) => DEPTHS.findIndex((one) => one.test(path)) + 1 || Infinity);
  return { walked, values, depths, isByAsn: keys.join() === "(id)autonomous_system_number" };
}

/** A database has millions of networks, so each is made only on demand. */
function forNetworks(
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

const wantedBy = ({ clients }: View): Values =>
  clients.split(";").map((part) => (part === "*" || part === "" ? undefined : part));

/** Knot finds a view such as `*;Prague` for some clients only, by the order of its list. */
export const hasGap = (view: View): boolean => {
  const wanted = wantedBy(view);
  return wanted.some((part, i) => part !== undefined && wanted.slice(0, i).includes(undefined));
};

/** The view that fits these values and names the most of them. */
function matcher(views: readonly View[]): (values: Values) => View | null {
  const depthOf = (wanted: Values): number => wanted.findLastIndex((part) => part !== undefined);
  const all = views.map((view) => ({ view, wanted: wantedBy(view) }));
  all.sort((a, b) => depthOf(a.wanted) - depthOf(b.wanted));
  return (values) =>
    all.findLast(({ wanted }) => values.every((value, i) => (wanted[i] ?? value) === value))
      ?.view ?? null;
}

const GRAINS = ["continent", "country", "subdivision", "city"] as const;

export function geoClients(database: GeoDatabase, views: readonly View[]): Clients {
  const { walked, values, depths } = database;
  const viewOf = matcher(views);
  if (database.isByAsn) {
    const numbered = views.filter(({ clients }) => /^\d+$/.test(clients));
    const asns = new Map(numbered.map((view) => [view, Number(view.clients)]));
    return { places: new Map([["default", viewOf([undefined])]]), networks: new Map(), asns };
  }
  const cities = new Set(walked.records.map((record) => pathOfRecord(record, "city")));
  // Countries are needed for continents too, since databases differ in where they put some.
  const finest = Math.max(0, ...depths.filter(Number.isFinite).map((depth) => Math.max(depth, 2)));
  const grains = GRAINS.slice(0, Math.min(finest, cities.size > CITIES_MAX ? 3 : 4));
  const places = new Map<string, View | null>();
  const place = (path: string, own: Values): void => {
    const depth = path.split("/").length;
    if (path === "" || places.has(path)) return;
    places.set(path, viewOf(own.map((value, i) => (depths[i]! <= depth ? value : undefined))));
  };
  for (const grain of grains) {
    // A country may be on another continent there than here, and must not speak for ours.
    const isOwn = (path: string, continent: string) => grain !== "continent" || continent === path;
    walked.records.forEach((record, i) => {
      const path = pathOfRecord(record, grain);
      if (isOwn(path, record.continent)) place(path, values[i]!);
    });
  }
  // Places that the database does not have yet.
  const byCodes = (...codes: string[]): Values => depths.map((depth) => codes[depth - 1]);
  for (const code of grains.length > 0 ? continents.keys() : []) place(code, byCodes(code));
  for (const [code, { continent }] of grains.length > 1 ? countries : []) {
    const isNamed = views.some((view) => wantedBy(view)[depths.indexOf(2)] === code);
    if (isNamed) place(`${continent}/${code}`, byCodes(continent, code));
  }
  const found = values.map(viewOf);
  const placed = walked.records.map((record) =>
    grains.length > 0 ? (places.get(pathOfRecord(record, grains.at(-1)!)) ?? null) : null,
  );
  const networks = new Map<View | null, string[]>();
  forNetworks(walked, (record, network, isPrivate) => {
    const view = found[record]!;
    // Our maps do not ask a database for private addresses.
    if (view === (isPrivate ? null : placed[record])) return;
    if (!networks.has(view)) networks.set(view, []);
    networks.get(view)!.push(printPrefix(network()));
  });
  return { places, networks };
}
