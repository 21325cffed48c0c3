// SPDX-License-Identifier: Apache-2.0
/**
 * For each zone of a view (view.ts), combines the steered names of the files with those changed by
 * API. It also lists the names that are *due*: those that still have to be validated.
 *
 * Only the zones that differ from the last view are combined again. Names that use the same policy
 * for the same types pass or fail together, so a name is checked only until that use has passed. A
 * new name therefore touches no other zone, and in its own zone only its *page*: a packed map is a
 * list of pages, each with some hundred names. With chains of policies or endpoints that are host
 * names, each check still gets all zones (`needsAllSteers`).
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
  diffSortedLists,
  findRow,
  type SortedList,
  withChanges,
} from "../../../base/common/sorted-list.ts";
import { SortedMap } from "../../../base/common/sorted-map.ts";
import { apexOf, diffZones, findZoneByApex } from "../changes.ts";
import { hasSteerPassed, type PassedChecks } from "../check/check.ts";
import { decodeState } from "../decode/decode.ts";
import type { WrittenSteer } from "../decode/decode-steers.ts";
import { type Path, pathText } from "../place.ts";
import { isPacked, steeringToRows, toPackedNames } from "../steered-names.ts";
import type { SteeredName, SteeredNames, Steering, Zone } from "../types.ts";
import type { Written } from "../written.ts";
import { pathOfKey, placeAtPath, type ResourceKey, resourceKeyFromText } from "./keys.ts";
import { combineNames, type ZoneNames } from "./names.ts";
import type { View } from "./view.ts";

/**
 * Of the names of a zone that have the same value, only this many are checked. The others would
 * have the same findings.
 */
export const CHECKED_MAX = 20;

export interface NameCheckScope {
  /** Keys of resources that are always checked, because the caller wants their warnings. */
  readonly edited: readonly string[];
  /** The limit that replaces CHECKED_MAX for names from the API. */
  readonly apiMax: number;
}

export interface DueNames {
  /** The names to check, each with its paths in the configuration. */
  readonly steers: readonly WrittenSteer[];
  /** Faults that decoding has found in single names. */
  readonly shapes: readonly Fault[];
  /** Faults of names whose zone does not exist. */
  readonly faults: readonly Fault[];
}

/** `DueNames` while they are collected. */
interface DueLists {
  readonly steers: WrittenSteer[];
  readonly shapes: Fault[];
  readonly faults: Fault[];
}

interface FileSteers {
  /** All names of the zone when the sample was made. */
  readonly names: SteeredNames;
  /** The sample of these names that is checked. It has only names from the files. */
  readonly steers: readonly WrittenSteer[];
}

export class NameCombiner {
  /** All steered names of each zone that has names from the API, by apex. */
  names = new SortedMap<SteeredNames>();
  /** All zones with steered names, from the API or the files, each with all its names. */
  zones: SortedList<Zone> = [];

  #view: View | null = null;
  /** The combined names of each zone that has names from the API, by apex. */
  readonly #combined = new Map<string, ZoneNames>();
  /** The names to check of each zone that has names in the files, by apex. */
  readonly #fileSteers = new Map<string, FileSteers>();
  /** The apexes of the zones that may have names which have not passed. */
  #due = new Set<string>();
  /** The `PassedChecks.names` for which `#due` is valid. */
  #passed: object | null = null;

  update(view: View): void {
    const apexes = listChangedZones(this.#view, view);
    this.#view = view;

    const put = apexes.flatMap((apex) => this.#updateZone(view, apex) ?? []);
    this.zones = withChanges(this.zones, { removed: apexes, put }, apexOf);
    this.names = this.names.with(apexes.map((apex) => [apex, this.#combined.get(apex)?.steered]));
  }

  /** Returns the zone with all its steered names; undefined if it has none. */
  #updateZone(view: View, apex: string): Zone | undefined {
    const zone = findZoneByApex(view.state, apex);
    // The zone's names from the API, in their written form; undefined if it has none.
    const apiNames = view.names.names.get(apex);
    if (apiNames !== undefined && canSteer(zone)) {
      const last = this.#combined.get(apex);
      this.#combined.set(apex, combineNames(zone.steered, decodeValues(apiNames), last));
    } else this.#combined.delete(apex);

    const steered = this.#combined.get(apex)?.steered;
    const fileZone = findRow(view.steeredZones, apex, apexOf);
    if (fileZone !== undefined) {
      const last = this.#fileSteers.get(apex);
      this.#fileSteers.set(apex, updateFileSteers(apex, steered ?? fileZone.steered, last));
    } else this.#fileSteers.delete(apex);

    if (apiNames !== undefined || fileZone !== undefined) this.#due.add(apex);
    if (zone !== undefined && steered !== undefined) return withSteered(zone, steered);
    // Without names from the API, the zone is returned as it is, if the files steer any of its
    // names.
    return fileZone && zone;
  }

  /**
   * Lists the names of the last view that may have findings. Without `passed` it covers all zones.
   */
  listDue({ edited, apiMax }: NameCheckScope, passed: PassedChecks | null): DueNames {
    const editedNames = edited.map(resourceKeyFromText).filter(({ kind }) => kind === "names");
    const editedByZone = Map.groupBy(editedNames, ({ parent }) => parent);
    const apexes = [...new Set([...this.#takeDueApexes(passed), ...editedByZone.keys()])].sort();

    const due: DueLists = { steers: [], shapes: [], faults: [] };
    for (const apex of apexes)
      this.#addApiNames(due, apex, editedByZone.get(apex) ?? [], apiMax, passed);
    for (const apex of apexes) this.#addFileNames(due, apex, passed);
    return due;
  }

  /** Returns the zones that may have names which have not passed, and empties `#due`. */
  #takeDueApexes(passed: PassedChecks | null): Iterable<string> {
    // `passed.names` is replaced when earlier results no longer hold. Then every zone is due.
    const isDueSetValid = passed !== null && passed.names === this.#passed;
    const apexes = isDueSetValid
      ? this.#due
      : [...this.#view!.names.names.keys(), ...this.#fileSteers.keys()];
    this.#passed = passed?.names ?? null;
    this.#due = new Set();
    return apexes;
  }

  /** Adds a zone's names from the API that are edited, or have not passed. */
  #addApiNames(
    due: DueLists,
    parent: string,
    edited: readonly ResourceKey[],
    apiMax: number,
    passed: PassedChecks | null,
  ): void {
    const view = this.#view!;
    const written = view.names.names.get(parent) ?? [];
    const hasZone = canSteer(findZoneByApex(view.state, parent));
    // The pages with a name that has not passed. If the zone is missing, all are, because each name
    // gets a fault.
    const pages = written.filter(
      (page) => !hasZone || !havePassed(passed, page, () => page.values.map(decodeValue)),
    );
    // The zone stays due, so that the next call sees whether these names have passed.
    if (pages.length > 0) this.#due.add(parent);

    // At most `apiMax` owners for each distinct value.
    const listed = groupKeys(pages, apiMax).flatMap(({ keys }) => keys);
    const editedOwners = edited.map(({ id }) => id);
    for (const id of new Set([...listed, ...editedOwners].sort())) {
      const [key, value] = [{ kind: "names", parent, id } as const, lookUp(written, id)];
      if (value === undefined) continue;
      if (hasZone) append(due.steers, buildSteers(key, value, due.shapes));
      else due.faults.push(refuseMissingZone(key));
    }
  }

  /** Adds a zone's names from the files, unless all have passed. */
  #addFileNames(due: DueLists, apex: string, passed: PassedChecks | null): void {
    const steers = this.#fileSteers.get(apex)?.steers;
    if (steers === undefined) return;
    if (havePassed(passed, steers, () => [{ steers, hasFaults: false }])) return;

    this.#due.add(apex);
    append(due.steers, steers);
  }
}

/** The apexes whose zones or names differ. */
function listChangedZones(before: View | null, view: View): string[] {
  if (before === null)
    return [...new Set([...view.names.names.keys(), ...view.steeredZones.map(apexOf)])];

  const names = view.names.names.changesSince(before.names.names).map(([apex]) => apex);
  const zones = [
    diffZones(before.state, view.state),
    diffSortedLists(before.steeredZones, view.steeredZones, apexOf),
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

/**
 * Whether all names of `group` have passed. The group is a page of names from the API, or the
 * sample of a zone's files. If they have, the group is remembered in `passed`.
 */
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

/**
 * Returns the zone with these names. It is the same object for the same names, so that the zone
 * counts as unchanged.
 */
export function withSteered(zone: Zone, steered: SteeredNames): Zone {
  const cached = steeredZones.get(zone);
  const next = cached?.steered === steered ? cached : { ...zone, steered };
  steeredZones.set(zone, next);
  return next;
}

/** Builds a configuration with only this name. The file "-" is a dummy, since a zone needs one. */
function wrapInConfig({ parent, id }: ResourceKey, value: unknown): Written {
  return { zones: { [parent]: { file: "-", steer: { [id]: value } } } };
}

function decodeRawName(key: ResourceKey, value: unknown): ReturnType<typeof decodeState> {
  const paths = { resolvePath: String, defaultCountryFile: "", learnedFolder: "", zonesFolder: "" };
  return decodeState(wrapInConfig(key, value), { ...paths, placeOf: placeAtPath, foundZones: [] });
}

/** Returns an empty list if the value has errors. */
export function decodeName(key: ResourceKey, value: unknown): readonly SteeredName[] {
  const { decoded, faults } = decodeRawName(key, value);
  return hasError(faults) ? [] : decoded.steers.map(({ steered }) => steered);
}

/**
 * The value of a steered name, decoded as if it were the root's, so that all names with that value
 * can share it.
 */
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
  const cached = decodedNames.get(value as object);
  if (cached !== undefined) return cached;

  const { decoded, faults } = decodeRawName(ROOT_KEY, value);
  const steering = decoded.steers.map(({ steered: { types, policy } }) => {
    return { types, policy, isFromApi: true } as const;
  });

  const name = { steers: decoded.steers, hasFaults: faults.length > 0, steering };
  if (typeof value === "object") decodedNames.set(value, name);
  return name;
}

/**
 * Moves the shared decoded value to this name. A value with faults is decoded again, for the right
 * paths.
 */
function buildSteers(key: ResourceKey, value: unknown, shapes: Fault[]): readonly WrittenSteer[] {
  const { steers, hasFaults } = decodeValue(value);
  if (hasFaults) {
    const { decoded, faults } = decodeRawName(key, value);
    append(shapes, faults);
    return decoded.steers;
  }

  const namePath = pathOfKey(key);
  // Replaces the path of the root's name by that of this name. Both have the same length.
  const movePath = (path: Path): Path => [...namePath, ...path.slice(namePath.length)];
  return steers.map(({ steered, policyPath, typesPath }) => ({
    zone: key.parent,
    steered: { ...steered, owner: key.id },
    policyPath: movePath(policyPath),
    typesPath: typesPath && movePath(typesPath),
  }));
}

/**
 * Returns the sample of a zone's names from the files. The last sample is kept if only names from
 * the API have changed.
 */
function updateFileSteers(
  apex: string,
  names: SteeredNames,
  last: FileSteers | undefined,
): FileSteers {
  if (last?.names === names) return last;

  const onlyApiNamesChanged =
    last !== undefined &&
    differences(toPackedNames(last.names), toPackedNames(names)).every(
      ([, oldRows = [], newRows = []]) =>
        [...oldRows, ...newRows].every(({ isFromApi }) => isFromApi),
    );
  return { names, steers: onlyApiNamesChanged ? last.steers : sampleFileSteers(apex, names) };
}

/**
 * Picks the names from the files that are checked: all of a plain list, and of a packed map at most
 * CHECKED_MAX for each way of steering.
 */
function sampleFileSteers(apex: string, names: SteeredNames): readonly WrittenSteer[] {
  const rows = isPacked(names)
    ? groupKeys(names, CHECKED_MAX).flatMap(({ value, keys }) =>
        keys.flatMap((owner) => steeringToRows(owner, value)),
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
