// SPDX-License-Identifier: Apache-2.0
/**
 * The steered names of all zones of a view, and those of them that have to be checked.
 *
 * Only the zones that differ from the last view are combined again. A name is checked only until its way of using its
 * policy has passed, so a new name visits no other zone, and in its own zone only its page. With chains of policies or
 * endpoints that are host names, each check still gets all zones (`needsAllSteers`).
 */

import { append } from "../../../base/common/append.ts";
import { type Fault, fault, hasError } from "../../../base/common/faults.ts";
import {
  createValueMapper,
  differences,
  groupKeys,
  lookUp,
  type PackedMap,
} from "../../../base/common/packed-map.ts";
import {
  changesOf,
  findRow,
  type SortedList,
  withChanges,
} from "../../../base/common/sorted-list.ts";
import { SortedMap } from "../../../base/common/sorted-map.ts";
import { apexOf, zoneAt, zoneChanges } from "../changes.ts";
import { hasSteerPassed, type PassedChecks } from "../check/check.ts";
import { decodeState } from "../decode/decode.ts";
import type { WrittenSteer } from "../decode/decode-zones.ts";
import { type Path, pathText } from "../place.ts";
import { isPacked, packedNames, rowsOf } from "../steered-names.ts";
import type { SteeredName, SteeredNames, Steering, Zone } from "../types.ts";
import type { Written } from "../written.ts";
import { keyOf, pathOfKey, placeAtPath, type ResourceKey } from "./keys.ts";
import { combineNames, type ZoneNames } from "./names.ts";
import type { View } from "./view.ts";

/** Names of one zone and value that are checked. The others would have the same findings. */
export const CHECKED_MAX = 20;

export interface Checked {
  /** Keys that are checked in any case, because their warnings are wanted. */
  readonly edited: readonly string[];
  /** For names of the API, as CHECKED_MAX. */
  readonly apiMax: number;
}

export interface DueNames {
  readonly steers: readonly WrittenSteer[];
  /** Of single names by themselves. */
  readonly shapes: readonly Fault[];
  /** Of names without a zone. */
  readonly faults: readonly Fault[];
}

interface FileSteers {
  readonly names: SteeredNames;
  /** Those of them that come from the files and are checked. */
  readonly steers: readonly WrittenSteer[];
}

export class NameCombiner {
  /** By apex, of zones with names of the API: all their steered names. */
  names = new SortedMap<SteeredNames>();
  /** These zones and those with names of the files, each with all its names. */
  zones: SortedList<Zone> = [];

  #view: View | null = null;
  /** By apex, of zones with names of the API. */
  readonly #combined = new Map<string, ZoneNames>();
  /** By apex, of zones with names of the files. */
  readonly #fileSteers = new Map<string, FileSteers>();
  /** The apexes of the zones that may have names which have not passed. */
  #due = new Set<string>();
  /** `PassedChecks.names` for which `#due` holds. */
  #passed: object | null = null;

  update(view: View): void {
    const apexes = listChangedZones(this.#view, view);
    this.#view = view;

    const put = apexes.flatMap((apex) => this.#updateZone(view, apex) ?? []);
    this.zones = withChanges(this.zones, { removed: apexes, put }, apexOf);
    this.names = this.names.with(apexes.map((apex) => [apex, this.#combined.get(apex)?.steered]));
  }

  /** Gives the zone with all its names; undefined if it has none. */
  #updateZone(view: View, apex: string): Zone | undefined {
    const zone = zoneAt(view.state, apex);
    const written = view.names.names.get(apex);
    if (written !== undefined && canSteer(zone)) {
      const last = this.#combined.get(apex);
      this.#combined.set(apex, combineNames(zone.steered, decodeValues(written), last));
    } else this.#combined.delete(apex);

    const steered = this.#combined.get(apex)?.steered;
    const ofFiles = findRow(view.steeredZones, apex, apexOf);
    if (ofFiles !== undefined) {
      const last = this.#fileSteers.get(apex);
      this.#fileSteers.set(apex, updateFileSteers(apex, steered ?? ofFiles.steered, last));
    } else this.#fileSteers.delete(apex);

    if (written !== undefined || ofFiles !== undefined) this.#due.add(apex);
    if (zone !== undefined && steered !== undefined) return withSteered(zone, steered);
    return ofFiles && zone;
  }

  /** The names of the last view that may have findings. Without `passed` it lists all. */
  listDue({ edited, apiMax }: Checked, passed: PassedChecks | null): DueNames {
    const view = this.#view!;
    const editedNames = edited.map(keyOf).filter(({ kind }) => kind === "names");
    const editedIn = Map.groupBy(editedNames, ({ parent }) => parent);
    const isKnown = passed !== null && passed.names === this.#passed;
    const due = isKnown ? this.#due : [...view.names.names.keys(), ...this.#fileSteers.keys()];
    const apexes = [...new Set([...due, ...editedIn.keys()])].sort();
    this.#passed = passed?.names ?? null;
    this.#due = new Set();

    const steers: WrittenSteer[] = [];
    const shapes: Fault[] = [];
    const faults: Fault[] = [];
    for (const parent of apexes) {
      const written = view.names.names.get(parent) ?? [];
      const hasZone = canSteer(zoneAt(view.state, parent));
      const pages = written.filter(
        (page) => !hasZone || !havePassed(passed, page, () => page.values.map(decodeValue)),
      );
      if (pages.length > 0) this.#due.add(parent);

      const listed = groupKeys(pages, apiMax).flatMap(({ keys }) => keys);
      const own = (editedIn.get(parent) ?? []).map(({ id }) => id);
      for (const id of new Set([...listed, ...own].sort())) {
        const [key, value] = [{ kind: "names", parent, id } as const, lookUp(written, id)];
        if (value === undefined) continue;
        if (hasZone) append(steers, steersOf(key, value, shapes));
        else faults.push(refuseMissingZone(key));
      }
    }

    for (const apex of apexes) {
      const own = this.#fileSteers.get(apex)?.steers;
      if (own === undefined || havePassed(passed, own, () => [{ steers: own, hasFaults: false }]))
        continue;
      this.#due.add(apex);
      append(steers, own);
    }
    return { steers, shapes, faults };
  }
}

/** The apexes whose zones or names differ. */
function listChangedZones(before: View | null, view: View): string[] {
  if (before === null)
    return [...new Set([...view.names.names.keys(), ...view.steeredZones.map(apexOf)])];

  const names = view.names.names.changesSince(before.names.names).map(([apex]) => apex);
  const zones = [
    zoneChanges(before.state, view.state),
    changesOf(before.steeredZones, view.steeredZones, apexOf),
  ].flatMap(({ removed, put }) => [...removed, ...put.map(apexOf)]);
  // After a reload all zones may be new objects, and most of them have no steered names.
  const isSteered = (apex: string): boolean =>
    view.names.names.has(apex) ||
    [before, view].some(({ steeredZones }) => findRow(steeredZones, apex, apexOf));
  return [...new Set([...names, ...zones.filter(isSteered)])];
}

const canSteer = (zone: Zone | undefined): zone is Zone =>
  zone !== undefined && zone.forward === undefined;

function refuseMissingZone(key: ResourceKey): Fault {
  const detail = `${pathText(["zones", key.parent])}: this zone does not exist, or is forwarded`;
  return fault("CONFIG_REFERENCE", placeAtPath(pathOfKey(key)), detail);
}

/** Whether all names of `group` have passed. If so, that is noted for the next call. */
function havePassed(
  passed: PassedChecks | null,
  group: object,
  listNames: () => readonly Pick<DecodedName, "steers" | "hasFaults">[],
): boolean {
  if (passed === null) return false;
  if (passed.names.has(group)) return true;

  const isClean = listNames().every(
    ({ steers, hasFaults }) => !hasFaults && steers.every((steer) => hasSteerPassed(passed, steer)),
  );
  if (isClean) passed.names.add(group);
  return isClean;
}

const decodeValues: (written: PackedMap<unknown>) => PackedMap<Steering> = createValueMapper(
  (value) => decodeValue(value).steering,
);

const steeredZones = new WeakMap<Zone, Zone>();

/** The same object while the names are the same, so that the zone counts as unchanged. */
export function withSteered(zone: Zone, steered: SteeredNames): Zone {
  const known = steeredZones.get(zone);
  const next = known?.steered === steered ? known : { ...zone, steered };
  steeredZones.set(zone, next);
  return next;
}

function rawName({ parent, id }: ResourceKey, value: unknown): Written {
  return { zones: { [parent]: { file: "-", steer: { [id]: value } } } };
}

function decodeRawName(key: ResourceKey, value: unknown): ReturnType<typeof decodeState> {
  const paths = { resolvePath: String, defaultCountryFile: "", learnedFolder: "", zonesFolder: "" };
  return decodeState(rawName(key, value), { ...paths, placeOf: placeAtPath, foundZones: [] });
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
