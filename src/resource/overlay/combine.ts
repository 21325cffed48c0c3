// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes a view and checks it as a whole, by the code that does so for azimuth.yaml. Only resources
 * that differ from the files are decoded, and all others stay the same objects.
 */

import { append } from "../../base/append.ts";
import { type Fault, fault, hasError, type Place, severityOf } from "../../base/faults.ts";
import { differences, groupKeys, lookUp, mapValues } from "../../base/packed-map.ts";
import { indexById, remembered } from "../../base/remembered.ts";
import { withChanges } from "../../base/sorted-list.ts";
import { apexOf, resourceOf, zoneAt, zoneChanges } from "../changes.ts";
import { checkChanged, keepPassed, type PassedChecks } from "../check/check.ts";
import { type Decoded, type DecodeOptions, decodeState } from "../decode/decode.ts";
import { byCode } from "../decode/decode-rows.ts";
import type { WrittenSteer } from "../decode/decode-zones.ts";
import { markLearningMaps } from "../learning-maps.ts";
import { type Path, type PlaceOf, pathText, valueAt } from "../place.ts";
import { reusePool } from "../reuse-pool.ts";
import { sections as allSections } from "../schema/schema.ts";
import { isPacked, packedNames, rowsOf } from "../steered-names.ts";
import type {
  DesiredState,
  PlainState,
  SteeredName,
  SteeredNames,
  Steering,
  Zone,
} from "../types.ts";
import { isMapping, type Written, type WrittenSection, writtenSections } from "../written.ts";
import { keyAt, keyOf, pathOfKey, type ResourceKey } from "./keys.ts";
import { combineNames, type ZoneNames } from "./names.ts";
import { referencesOf, type View } from "./view.ts";

export interface CombineContext
  extends Pick<DecodeOptions, "resolvePath" | "defaultCountryFile" | "learnedFolder"> {
  /** Gives policies the place of this server (src/config/site.ts). */
  readonly place: (decoded: Decoded, placeOf: PlaceOf, faults: Fault[]) => PlainState;
  readonly cache: CombineCache;
}

/** What one call of `combine` leaves for the next. Only this file looks into it. */
export class CombineCache {
  /** By resource. */
  readonly rows = new Map<string, DecodedRow>();
  readonly lists = new Map<WrittenSection, readonly Row[]>();
  /** By apex, of zones with names of the API. */
  names: ReadonlyMap<string, ZoneNames> = new Map();
  /** By apex, of zones with names of the files. */
  steers: ReadonlyMap<string, FileSteers> = new Map();
  passed: PassedChecks | null = null;
}

interface FileSteers {
  readonly names: SteeredNames;
  /** Those of them that come from the files and are checked. */
  readonly steers: readonly WrittenSteer[];
}

interface DecodedRow {
  readonly text: string;
  readonly decoded: Decoded;
  readonly faults: readonly Fault[];
}

/** An error or warning, at its path in azimuth.yaml. */
export interface Finding {
  readonly path: Path;
  readonly detail: string;
  /** It was found in one resource by itself. */
  readonly isShape: boolean;
}

export interface Combined {
  readonly view: View;
  readonly parts: Pick<DesiredState, WrittenSection>;
  /** By apex, of zones with changed names: all their steered names. */
  readonly names: ReadonlyMap<string, SteeredNames>;
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
}

type PathPlace = Place & { readonly path: Path };

const placeOf = (path: Path): PathPlace => ({ file: "", line: 0, column: 0, path });

const NOTHING_BROKEN = Object.fromEntries(
  Object.keys(allSections).map((name) => [name, new Set()]),
) as unknown as Decoded["broken"];

/** Entries of the cache beyond those in use; with more it is emptied. */
const SPARE_MAX = 1000;

/** Names of one zone and value that are checked. The others would have the same findings. */
const CHECKED_MAX = 20;

/** `edited`: keys that are checked in any case, because their warnings are wanted. */
export function combine(
  files: View,
  view: View,
  context: CombineContext,
  edited: readonly string[] = [],
): Combined {
  const combined = combineSome(files, view, context, { edited, apiMax: CHECKED_MAX });
  // Each faulty name has to be known, so that it can be suspended.
  const isOfName = ({ path }: Finding): boolean => keyAt(path)?.kind === "names";
  if (!combined.errors.some(isOfName)) return combined;
  return combineSome(files, view, context, { edited, apiMax: Number.POSITIVE_INFINITY });
}

interface Checked {
  readonly edited: readonly string[];
  /** For names of the API, as CHECKED_MAX. */
  readonly apiMax: number;
}

function combineSome(files: View, view: View, context: CombineContext, checked: Checked): Combined {
  const { cache } = context;
  const shapes: Fault[] = [];
  let used = 0;
  const decode = (key: string, raw: Written): Decoded => {
    const row = decodeCached(files.state, key, raw, context);
    shapes.push(...row.faults);
    used += 1;
    return row.decoded;
  };
  const parts = listSections(files, view, decode, context);
  const found: Fault[] = [];
  const { steers, names } = namesOf(view, context, checked, { shapes, found });
  if (cache.rows.size > used + SPARE_MAX) cache.rows.clear();
  let state: PlainState = { ...files.state, ...parts, zones: [] };
  if (!hasError(shapes)) {
    const decoded = { state, broken: NOTHING_BROKEN, steers };
    const raw = writtenSections.map((name) => [name, toMapping(view.sections[name])]);
    cache.passed = keepPassed(cache.passed, state);
    const faults = checkChanged(decoded, Object.fromEntries(raw), placeOf, cache.passed);
    // Resources are made one by one, and are unused in between.
    for (const one of faults) if (one.key !== "CONFIG_UNUSED") found.push(one);
    state = context.place(decoded, placeOf, found);
  }
  const of = (severity: string): Finding[] =>
    [shapes, found].flatMap((faults) =>
      faults
        .filter((one) => severityOf(one) === severity)
        .map(({ place, detail }) => {
          return { path: (place as PathPlace).path, detail, isShape: faults === shapes };
        }),
    );
  const placed = { ...parts, policies: state.policies };
  return { view, parts: placed, names, errors: of("error"), warnings: of("warning") };
}

const toMapping = remembered((section: ReadonlyMap<string, unknown>) =>
  Object.fromEntries(section),
);

/** An earlier call of `withCombined`. */
export interface Earlier {
  readonly state: DesiredState;
  readonly names: Combined["names"];
  readonly result: DesiredState;
}

/**
 * The state with what was combined. `state` may have other zones than the files had then. With `earlier`
 * the list of zones is derived from that result, so its readers find the changes without a comparison.
 */
export function withCombined(
  state: DesiredState,
  { parts, names }: Combined,
  earlier: Earlier = { state, names, result: state },
): DesiredState {
  const { removed, put: others } = zoneChanges(earlier.state, state);
  const apexes = new Set([...others.map(apexOf), ...earlier.names.keys(), ...names.keys()]);
  const put = [...apexes].flatMap((apex) => {
    const [zone, steered] = [zoneAt(state, apex), names.get(apex)];
    return zone === undefined ? [] : [steered === undefined ? zone : withSteered(zone, steered)];
  });
  return { ...state, ...parts, zones: withChanges(earlier.result.zones, { removed, put }, apexOf) };
}

const steeredZones = new WeakMap<Zone, Zone>();

/** The same object while the names are the same, so that the zone counts as unchanged. */
function withSteered(zone: Zone, steered: SteeredNames): Zone {
  const known = steeredZones.get(zone);
  const next = known?.steered === steered ? known : { ...zone, steered };
  steeredZones.set(zone, next);
  return next;
}

type Decode = (key: string, raw: Written) => Decoded;

function decodeCached(
  { maps, pools }: DesiredState,
  key: string,
  raw: Written,
  context: CombineContext,
): DecodedRow {
  const soleMap = maps.length === 1 ? maps[0]!.id : "";
  const text = JSON.stringify([soleMap, raw]);
  const known = context.cache.rows.get(key);
  if (known?.text === text) return known;
  const { resolvePath, learnedFolder } = context;
  const defaultCountryFile = "maps" in raw ? context.defaultCountryFile : "";
  const options = { resolvePath, learnedFolder, defaultCountryFile, soleMap, placeOf };
  const { decoded, faults } = decodeState(raw, { ...options, foundZones: [], zonesFolder: "" });
  const earlier = known?.decoded.state.pools ?? pools;
  const reused = decoded.state.pools.map((pool) => reusePool(pool, resourceOf(earlier, pool.id)));
  const row = { text, faults, decoded: { ...decoded, state: { ...decoded.state, pools: reused } } };
  context.cache.rows.set(key, row);
  return row;
}

interface Row {
  readonly id: string;
}

/** The list of the last call, if it has the same resources: its readers then see at once that nothing has changed. */
function keepList({ cache }: CombineContext, name: WrittenSection, list: readonly Row[]) {
  const { lists } = cache;
  const last = lists.get(name);
  if (last?.length === list.length && list.every((row, i) => row === last[i])) return last;

  lists.set(name, list);
  return list;
}

function listSections(
  files: View,
  view: View,
  decode: Decode,
  context: CombineContext,
): Combined["parts"] {
  const entries = writtenSections.map((name) => [name, listOf(name, files, view, decode)]);
  const lists: Combined["parts"] = Object.fromEntries(entries);
  const marked = { ...lists, maps: markLearningMaps(lists.maps, lists.policies) };

  const kept = writtenSections.map((name) => [name, keepList(context, name, marked[name])]);
  return Object.fromEntries(kept);
}

function listOf(name: WrittenSection, files: View, view: View, decode: Decode): readonly Row[] {
  const before: readonly Row[] = files.state[name];
  const arePopsSame = name !== "pools" || areRecordsSame(files, view);
  if (view.sections[name] === files.sections[name] && arePopsSame) return before;

  const byId = indexById(before);
  const list = [...view.sections[name]].flatMap(([id, value]) => {
    const isSame = value === files.sections[name].get(id) && arePopsSame;
    if (isSame) return byId.get(id) ?? [];
    const raw = name === "pools" ? rawPool(view, id, value) : { [name]: { [id]: value } };
    return decode(`${name} ${id}`, raw).state[name] as readonly Row[];
  });
  const isSame = list.length === before.length && list.every((row, i) => row === before[i]);
  return isSame ? before : list.sort((a, b) => byCode(a.id, b.id));
}

/** Endpoints have the records of their POPs. */
function areRecordsSame(files: View, view: View): boolean {
  return [...view.sections.pops].every(
    ([id, pop]) => valueAt(pop, ["records"]) === valueAt(files.sections.pops.get(id), ["records"]),
  );
}

/** A source of load that the files have removed is left out: the pool serves on without it. */
function rawPool(view: View, id: string, value: unknown): Written {
  const named = referencesOf(view, { kind: "pools", parent: "", id }, value)
    .filter(({ kind }) => kind === "pops")
    .map((pop) => [pop.id, view.sections.pops.get(pop.id)] as const);
  // A discovered endpoint may be at any POP.
  const possible = valueAt(value, ["discover"]) === undefined ? named : [...view.sections.pops];
  const pops = possible.filter(([, pop]) => valueAt(pop, ["records"]) !== undefined);
  const pool = isMapping(value) && lacksLoad(view, value) ? { ...value, load: undefined } : value;
  return { pools: { [id]: pool }, pops: Object.fromEntries(pops) };
}

export function lacksLoad({ state }: View, pool: unknown): boolean {
  const load = valueAt(pool, ["load"]);
  return typeof load === "string" && resourceOf(state.loads ?? [], load) === undefined;
}

function rawName({ parent, id }: ResourceKey, value: unknown): Written {
  return { zones: { [parent]: { file: "-", steer: { [id]: value } } } };
}

function decodeRawName(key: ResourceKey, value: unknown): ReturnType<typeof decodeState> {
  const paths = { resolvePath: String, defaultCountryFile: "", learnedFolder: "", zonesFolder: "" };
  return decodeState(rawName(key, value), { ...paths, placeOf, foundZones: [] });
}

/** Nothing if the value has errors. */
export function decodeName(key: ResourceKey, value: unknown): readonly SteeredName[] {
  const { decoded, faults } = decodeRawName(key, value);
  return hasError(faults) ? [] : decoded.steers.map(({ steered }) => steered);
}

/** The value of a name as if the root had it. */
interface DecodedName {
  readonly steers: readonly WrittenSteer[];
  readonly hasFaults: boolean;
  readonly steering: Steering;
}

const DELETED: DecodedName = { steers: [], hasFaults: false, steering: [] };
const ROOT_KEY: ResourceKey = { kind: "names", parent: ".", id: "." };
const decodedNames = new WeakMap<object, DecodedName>();

function decodeValue(value: unknown): DecodedName {
  if (value === null) return DELETED;
  const known = decodedNames.get(value as object);
  if (known !== undefined) return known;
  const { decoded, faults } = decodeRawName(ROOT_KEY, value);
  const steering = decoded.steers.map(({ steered: { types, policy } }) => {
    return { types, policy, isFromApi: true } as const;
  });
  const name = { steers: decoded.steers, hasFaults: faults.length > 0, steering };
  if (typeof value === "object") decodedNames.set(value, name);
  return name;
}

function namesOf(
  view: View,
  { cache }: CombineContext,
  { edited, apiMax }: Checked,
  { shapes, found }: { readonly shapes: Fault[]; readonly found: Fault[] },
) {
  const steers: WrittenSteer[] = [];
  const zones = new Map<string, ZoneNames>();
  const editedIn = Map.groupBy(edited.map(keyOf), ({ kind, parent }) => kind === "names" && parent);
  for (const [parent, written] of view.names.names) {
    const zone = zoneAt(view.state, parent);
    const own = (editedIn.get(parent) ?? []).map(({ id }) => id);
    const listed = groupKeys(written, apiMax).flatMap(({ keys }) => keys);
    for (const id of new Set([...listed, ...own].sort())) {
      const [key, value] = [{ kind: "names", parent, id } as const, lookUp(written, id)];
      if (value === undefined) continue;
      if (zone === undefined || zone.forward !== undefined) {
        const detail = `${pathText(["zones", parent])}: this zone does not exist, or is forwarded`;
        found.push(fault("CONFIG_REFERENCE", placeOf(pathOfKey(key)), detail));
      } else append(steers, steersOf(key, value, shapes));
    }
    if (zone === undefined || zone.forward !== undefined) continue;
    const api = mapValues(written, (value) => decodeValue(value).steering);
    zones.set(parent, combineNames(zone.steered, api, cache.names.get(parent)));
  }

  cache.names = zones;
  cache.steers = new Map(
    view.steeredZones.map(({ apex, steered }) => [
      apex,
      updateFileSteers(apex, zones.get(apex)?.steered ?? steered, cache.steers.get(apex)),
    ]),
  );
  for (const ofZone of cache.steers.values()) append(steers, ofZone.steers);
  return { steers, names: new Map([...zones].map(([apex, { steered }]) => [apex, steered])) };
}

function steersOf(key: ResourceKey, value: unknown, shapes: Fault[]): readonly WrittenSteer[] {
  const { steers, hasFaults } = decodeValue(value);
  if (hasFaults) {
    const { decoded, faults } = decodeRawName(key, value);
    append(shapes, faults);
    return decoded.steers;
  }
  const own = pathOfKey(key);
  const moved = (path: Path): Path => [...own, ...path.slice(own.length)];
  return steers.map(({ steered, policyPath, typesPath }) => ({
    zone: key.parent,
    steered: { ...steered, owner: key.id },
    policyPath: moved(policyPath),
    typesPath: typesPath && moved(typesPath),
  }));
}

function updateFileSteers(
  apex: string,
  names: SteeredNames,
  last: FileSteers | undefined,
): FileSteers {
  if (last?.names === names) return last;

  const isKept =
    last !== undefined &&
    differences(packedNames(last.names), packedNames(names)).every(([, was = [], is = []]) =>
      [...was, ...is].every(({ isFromApi }) => isFromApi),
    );
  return { names, steers: isKept ? last.steers : steersOfFiles(apex, names) };
}

function steersOfFiles(apex: string, names: SteeredNames): readonly WrittenSteer[] {
  const rows = isPacked(names)
    ? groupKeys(names, CHECKED_MAX).flatMap(({ value, keys }) =>
        keys.flatMap((owner) => rowsOf(owner, value)),
      )
    : names;
  return rows
    .filter(({ isFromApi }) => !isFromApi)
    .map((steered) => {
      const policyPath = ["zones", apex, "steer", steered.owner];
      const typesPath = steered.types.join() === "A,AAAA" ? null : [...policyPath, "types"];
      return { zone: apex, steered, policyPath, typesPath };
    });
}
