// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes a view and checks it as a whole, by the code that does so for azimuth.yaml. Only resources
 * that differ from the files are decoded, and all others stay the same objects.
 */
import { type Fault, fault, hasError, type Place, severityOf } from "../../base/faults.ts";
import { withChanges } from "../../base/sorted-list.ts";
import { apexOf, resourceOf, zoneAt, zoneChanges } from "../changes.ts";
import { checkState } from "../check.ts";
import { type Decoded, type DecodeOptions, decodeState } from "../decode.ts";
import { byCode } from "../decode-rows.ts";
import type { WrittenSteer } from "../decode-zones.ts";
import { type Path, type PlaceOf, pathText, valueAt } from "../place.ts";
import { sections as allSections } from "../schema.ts";
import type { DesiredState, PlainState, SteeredName, Zone } from "../types.ts";
import { isMapping, type Written, type WrittenSection, writtenSections } from "../written.ts";
import { keyOf, pathOfKey, type ResourceKey } from "./keys.ts";
import { referencesOf, type View } from "./view.ts";

export interface CombineContext
  extends Pick<DecodeOptions, "resolvePath" | "defaultCountryFile" | "learnedFolder"> {
  /** Gives policies the place of this server (src/config/site.ts). */
  readonly place: (decoded: Decoded, placeOf: PlaceOf, faults: Fault[]) => PlainState;
  /** What was decoded before, by resource. Only this file uses it. */
  readonly cache: Map<string, DecodedRow>;
}

export interface DecodedRow {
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
  readonly names: ReadonlyMap<string, readonly SteeredName[]>;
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

export function combine(files: View, view: View, context: CombineContext): Combined {
  const shapes: Fault[] = [];
  let used = 0;
  const decode = (key: string, raw: Written): Decoded => {
    const row = decodeCached(files.state, key, raw, context);
    shapes.push(...row.faults);
    used += 1;
    return row.decoded;
  };
  const entries = writtenSections.map((name) => [name, listOf(name, files, view, decode)]);
  const parts = Object.fromEntries(entries) as Combined["parts"];
  const found: Fault[] = [];
  const { steers, names } = namesOf(view, decode, found);
  if (context.cache.size > used + SPARE_MAX) context.cache.clear();
  let state: PlainState = { ...files.state, ...parts, zones: [] };
  if (!hasError(shapes)) {
    const decoded = { state, broken: NOTHING_BROKEN, steers };
    const raw = writtenSections.map((name) => [name, Object.fromEntries(view.sections[name])]);
    // Resources are made one by one, and are unused in between.
    const faults = checkState(decoded, Object.fromEntries(raw), placeOf);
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
    return zone === undefined ? [] : [steered === undefined ? zone : withNames(zone, steered)];
  });
  return { ...state, ...parts, zones: withChanges(earlier.result.zones, { removed, put }, apexOf) };
}

const steeredZones = new WeakMap<Zone, Zone>();

/** The same object while the names are the same, so that the zone counts as unchanged. */
function withNames(zone: Zone, steered: readonly SteeredName[]): Zone {
  const known = steeredZones.get(zone);
  const isSame = (names: readonly SteeredName[]): boolean =>
    names.length === steered.length && names.every((one, i) => one === steered[i]);
  const next = known !== undefined && isSame(known.steered) ? known : { ...zone, steered };
  steeredZones.set(zone, next);
  return next;
}

type Decode = (key: string, raw: Written) => Decoded;

function decodeCached(
  { maps }: DesiredState,
  key: string,
  raw: Written,
  context: CombineContext,
): DecodedRow {
  const soleMap = maps.length === 1 ? maps[0]!.id : "";
  const text = JSON.stringify([soleMap, raw]);
  const known = context.cache.get(key);
  if (known?.text === text) return known;
  const { resolvePath, learnedFolder } = context;
  const defaultCountryFile = "maps" in raw ? context.defaultCountryFile : "";
  const options = { resolvePath, learnedFolder, defaultCountryFile, soleMap, placeOf };
  const row = { text, ...decodeState(raw, { ...options, foundZones: [], zonesFolder: "" }) };
  context.cache.set(key, row);
  return row;
}

interface Row {
  readonly id: string;
}

function listOf(name: WrittenSection, files: View, view: View, decode: Decode): readonly Row[] {
  const before: readonly Row[] = files.state[name];
  const arePopsSame = areRecordsSame(files, view);
  const list = [...view.sections[name]].flatMap(([id, value]) => {
    const isSame = value === files.sections[name].get(id) && (name !== "pools" || arePopsSame);
    if (isSame) return resourceOf(before, id) ?? [];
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
  const pops = referencesOf(view, { kind: "pools", parent: "", id }, value)
    .filter(({ kind }) => kind === "pops")
    .map((pop) => [pop.id, view.sections.pops.get(pop.id)] as const)
    .filter(([, pop]) => valueAt(pop, ["records"]) !== undefined);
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

/** Nothing if the value has errors. */
export function decodeName(key: ResourceKey, value: unknown): readonly SteeredName[] {
  const paths = { resolvePath: String, defaultCountryFile: "", learnedFolder: "", zonesFolder: "" };
  const { decoded, faults } = decodeState(rawName(key, value), {
    ...paths,
    placeOf,
    foundZones: [],
  });
  return hasError(faults) ? [] : decoded.steers.map(({ steered }) => steered);
}

const markedNames = new WeakMap<SteeredName, SteeredName>();

/** The same object each time, for `withNames`. */
function markedName(name: SteeredName): SteeredName {
  if (!markedNames.has(name)) markedNames.set(name, { ...name, isFromApi: true });
  return markedNames.get(name)!;
}

function namesOf(view: View, decode: Decode, faults: Fault[]) {
  const steers: WrittenSteer[] = [];
  const changed = new Map<string, SteeredName[]>();
  for (const [text, value] of view.names) {
    const key = keyOf(text);
    const zone = zoneAt(view.state, key.parent);
    if (zone === undefined || zone.forward !== undefined) {
      const detail = `${pathText(["zones", key.parent])}: there is no such zone with records`;
      faults.push(fault("CONFIG_REFERENCE", placeOf(pathOfKey(key)), detail));
      continue;
    }
    const own = value === null ? [] : decode(text, rawName(key, value)).steers;
    steers.push(...own);
    if (!changed.has(key.parent)) changed.set(key.parent, []);
    changed.get(key.parent)!.push(...own.map(({ steered }) => markedName(steered)));
  }
  for (const { apex, steered: all } of view.steeredZones) {
    for (const steered of all) {
      if (view.names.has(`names ${apex} ${steered.owner}`)) continue;
      const policyPath = ["zones", apex, "steer", steered.owner];
      const typesPath = steered.types.join() === "A,AAAA" ? null : [...policyPath, "types"];
      steers.push({ zone: apex, steered, policyPath, typesPath });
      changed.get(apex)?.push(steered);
    }
  }
  for (const list of changed.values()) list.sort((a, b) => byCode(a.owner, b.owner));
  return { steers, names: changed };
}
