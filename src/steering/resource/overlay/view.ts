// SPDX-License-Identifier: Apache-2.0
/**
 * A *view* holds the steering resources in their written form, as in azimuth.yaml and not yet
 * decoded. It shows either the files alone, or the files with the changes by API (overrides, see
 * keys.ts) on top. This file builds views, and reads values and references from them.
 */

import { createValueMapper, type PackedMap } from "../../../base/common/packed-map.ts";
import { getOrCompute, remembered } from "../../../base/common/remembered.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { type MapChange, SortedMap } from "../../../base/common/sorted-map.ts";
import { policyIdFromEntry } from "../chain.ts";
import { findResource, findZoneByApex } from "../changes.ts";
import { valueAt } from "../place.ts";
import { findSteeredRows } from "../steered-names.ts";
import type { DesiredState, Steering, WrittenRow, Zone } from "../types.ts";
import {
  canonicalText,
  isMapping,
  type Written,
  type WrittenSection,
  writtenSections,
} from "../written.ts";
import {
  keyText,
  type Override,
  type ResourceKey,
  resourceKeyFromText,
  toWholeResourceKey,
} from "./keys.ts";
import { RowMap } from "./row-map.ts";

/**
 * The values of each section, by id. Pools include their endpoints. A value that is not overridden
 * is the same object as in the files.
 */
export type Sections = Readonly<Record<WrittenSection, SortedMap<unknown>>>;

export interface View {
  /** The state of the files, without overrides. Its steered names apply unless `names` has them. */
  readonly state: DesiredState;
  /** The zones of `state` that have steered names, in their order. */
  readonly steeredZones: readonly Zone[];
  readonly sections: Sections;
  /**
   * The overridden steered names, by `keyText`; null for a deleted one. `names.names` has them by
   * apex, each zone as a packed map by owner.
   */
  readonly names: RowMap<unknown>;
}

const parsedRows = new WeakMap<WrittenRow, unknown>();
const parsedLists = new WeakMap<readonly WrittenRow[], Sections>();

/**
 * Builds the view of the files alone. A caller that knows `steeredZones` saves a pass over all
 * zones.
 */
export function viewOfFiles(
  state: DesiredState,
  steeredZones: readonly Zone[] = [...state.zones].filter(({ steered }) => steered.length > 0),
): View {
  const { written = [] } = state;
  const sections = parsedLists.get(written) ?? parseSections(written);
  parsedLists.set(written, sections);
  return { state, steeredZones, sections, names: new RowMap() };
}

function parseSections(written: readonly WrittenRow[]): Sections {
  const values = written.map((row) => {
    const [kind, id] = row.id.split("/") as [WrittenSection, string];
    return { kind, id, value: getOrCompute(parsedRows, row, () => JSON.parse(row.text)) };
  });
  return withValues(NO_SECTIONS, values);
}

export const NO_SECTIONS = Object.fromEntries(
  writtenSections.map((name) => [name, new SortedMap()]),
) as Sections;

interface SectionValue {
  readonly kind: WrittenSection;
  readonly id: string;
  /** Null removes the resource. */
  readonly value: unknown;
}

/** An unchanged section stays the same object, so that caches derived from it stay valid. */
export function withValues(sections: Sections, values: readonly SectionValue[]): Sections {
  const next = { ...sections };
  for (const [kind, sectionValues] of Map.groupBy(values, ({ kind }) => kind))
    next[kind] = sections[kind].with(
      sectionValues.map(({ id, value }) => [id, value ?? undefined]),
    );
  return next;
}

/**
 * The result of a call of `withOverrides`, with the overrides and the held keys that it was made
 * from.
 */
interface Overridden extends Pick<View, "sections" | "names"> {
  readonly rows: RowMap<Override>;
  readonly heldKeys: readonly string[];
}

/** For the sections of the files, the last view with overrides. The next one is derived from it. */
const lastViews = new WeakMap<Sections, Overridden>();

/** Turns a zone's packed map of overrides into one of their values. */
const listValues = createValueMapper(({ value }: Override) => value);

/**
 * Puts overrides on top of the files. `held` has saved copies of whole resources, by `keyText`,
 * which are used in place of both the files and the overrides. Only the differences from the last
 * call are applied.
 */
export function withOverrides(
  files: View,
  overrides: ReadonlyMap<string, Override>,
  held: ReadonlyMap<string, unknown>,
): View {
  const rows = RowMap.from(overrides);
  const last: Overridden = lastViews.get(files.sections) ?? {
    rows: new RowMap(),
    heldKeys: [],
    sections: files.sections,
    names: new RowMap(),
  };

  // `others` are the overrides of everything but steered names. A resource is looked up again if
  // its override changed, or if it is or was held. A changed endpoint touches its whole pool.
  const changed = rows.others.changesSince(last.rows.others).map(([text]) => text);
  const heldKeys = [...held.keys()];
  const touched = [...changed, ...last.heldKeys, ...heldKeys].map((text) =>
    toWholeResourceKey(resourceKeyFromText(text)),
  );
  const values = Array.from(new Set(touched.map(keyText)), (text) => {
    const { kind, id } = resourceKeyFromText(text);
    const value = held.get(text) ?? findOverriddenValue(files, rows, resourceKeyFromText(text));
    return { kind: kind as WrittenSection, id, value };
  });
  const sections = withValues(last.sections, values);

  // Then the steered names, for each zone whose overrides changed. `pages` is undefined if none is
  // left.
  const zones = rows.names
    .changesSince(last.rows.names)
    .map(([apex, pages]): MapChange<PackedMap<unknown>> => [apex, pages && listValues(pages)]);
  const names = new RowMap(new SortedMap(), last.names.names.with(zones));

  lastViews.set(files.sections, { rows, heldKeys, sections, names });
  return { ...files, sections, names };
}

/**
 * Returns the value of a resource with its overrides; for a pool, including those of its endpoints.
 * Null if it does not exist.
 */
function findOverriddenValue(files: View, { others }: RowMap<Override>, key: ResourceKey): unknown {
  const row = others.get(keyText(key));
  const inFiles = findValueInView(files, key);
  const value = row === undefined ? inFiles : row.value;
  if (key.kind !== "pools" || !isMapping(value)) return value;

  // The key with an empty id is the common prefix of the pool's endpoints.
  const endpointRows = others.entriesBelow(keyText({ kind: "endpoints", parent: key.id, id: "" }));
  const changes = Array.from(
    endpointRows,
    ([text, { value }]) => [resourceKeyFromText(text).id, value] as const,
  );
  return row === undefined && changes.length === 0 ? value : withEndpoints(value, inFiles, changes);
}

const lastPools = new WeakMap<Written, { readonly inputs: unknown; readonly pool: Written }>();

/**
 * Builds a pool from its `settings` and the endpoints of `inFiles`, the pool in the files, with
 * `changes` applied. Returns the same object for the same input, because the text and the
 * references of a large pool are cached by its identity.
 */
function withEndpoints(
  settings: Written,
  inFiles: unknown,
  changes: readonly (readonly [id: string, value: unknown])[],
): Written {
  const inputs = [inFiles, changes];
  const last = lastPools.get(settings);
  if (last !== undefined && sameValue(last.inputs, inputs)) return last.pool;

  const endpoints = readWrittenEndpoints(inFiles);
  for (const [id, value] of changes) putValue(endpoints, id, value);
  const pool = { ...settings, endpoints: Object.fromEntries(endpoints) };
  lastPools.set(settings, { inputs, pool });
  return pool;
}

export function putValue(values: Map<string, unknown>, id: string, value: unknown): void {
  if (value === null) values.delete(id);
  else values.set(id, value);
}

export function readWrittenEndpoints(pool: unknown): Map<string, unknown> {
  return new Map(Object.entries(valueAt(pool, ["endpoints"]) ?? {}));
}

/** A pool without its endpoints. */
export function omitPoolEndpoints(pool: unknown): unknown {
  if (!isMapping(pool)) return pool;
  const { endpoints: _endpoints, ...settings } = pool;
  return settings;
}

/** The part of a view that is needed to read single values. */
export interface Values extends Pick<View, "state" | "sections"> {
  readonly names: Pick<View["names"], "get">;
}

/** Null if there is no such resource. */
export function findValueInView({ state, sections, names }: Values, key: ResourceKey): unknown {
  const { kind, parent, id } = key;
  if (kind === "endpoints") return valueAt(sections.pools.get(parent), ["endpoints", id]) ?? null;
  if (kind !== "names") return sections[kind].get(id) ?? null;

  const changed = names.get(keyText(key));
  if (changed !== undefined) return changed;
  return writtenName(findSteeredRows(findZoneByApex(state, parent)?.steered ?? [], id));
}

/**
 * Returns the written form of one owner: a mapping, or a list of them if its types have different
 * policies. The default types are left out. Null if the owner is not steered.
 */
export function writtenName(steered: Steering): Written | readonly Written[] | null {
  const rows = steered.map(({ policy, types }) =>
    types.join() === "A,AAAA" ? { policy } : { policy, types },
  );
  return rows.length > 1 ? rows : (rows[0] ?? null);
}

/**
 * Returns the base of an override: the canonical text that the files have for a resource that is
 * changed to `value`. A pool's base excludes its endpoints, unless the pool is deleted.
 */
export function computeOverrideBase(files: View, key: ResourceKey, value: unknown): string {
  const written = findValueInView(files, key);
  return canonicalText(
    key.kind === "pools" && value !== null ? omitPoolEndpoints(written) : written,
  );
}

/** The POPs and the probes that the endpoints of a pool name. */
const listEndpointReferences = remembered((pool: Written) => {
  const endpoints = [...readWrittenEndpoints(pool).values()];
  const listDistinct = (field: string): readonly unknown[] => [
    ...new Set(endpoints.flatMap((endpoint) => valueAt(endpoint, [field]))),
  ];
  return { pops: listDistinct("pop"), probes: listDistinct("probes") };
});

/** Lists the resources that a value refers to. For a pool, that includes those of its endpoints. */
export function listResourceReferences(
  view: { readonly state: Pick<DesiredState, "policies"> },
  key: ResourceKey,
  value: unknown,
): ResourceKey[] {
  // `ids` is an id, or lists of them up to two levels deep. Anything that is not a string is
  // ignored.
  const toKeys = (kind: ResourceKey["kind"], ids: unknown): ResourceKey[] =>
    [ids].flat(2).flatMap((id) => (typeof id === "string" ? { kind, parent: "", id } : []));
  const readField = (name: string): unknown => valueAt(value, [name]);
  // Reads one field of each row of a mapping or list.
  const readColumn = (rows: unknown, name: string): unknown[] =>
    Object.values(rows ?? {}).map((row) => valueAt(row, [name]));

  switch (key.kind) {
    case "names":
      return toKeys("policies", readColumn([value].flat(), "policy"));
    case "endpoints":
      return [...toKeys("probes", readField("probes")), ...toKeys("pops", readField("pop"))];
    case "pools": {
      const ofEndpoints = isMapping(value) ? listEndpointReferences(value) : null;
      return [
        ...toKeys("probes", [readField("probes"), ofEndpoints?.probes]),
        ...toKeys("pops", ofEndpoints?.pops),
      ];
    }
    case "maps":
      // A location may be a path instead of a POP. Its key then matches no resource, which is
      // harmless.
      return [
        ...toKeys("pops", [
          readColumn(readField("networks"), "location"),
          readColumn(readField("asns"), "location"),
        ]),
        ...toKeys("pools", valueAt(value, ["reachability", "pools"])),
      ];
    case "policies": {
      const shortForms = ["pool", "pools", "shares", "overflow"].map(readField);
      const steps = [...Object.values(readField("match") ?? {}), ...shortForms].flat();
      // A step with shares is a mapping whose keys are the entries.
      const lists = steps.map((step) => (isMapping(step) ? Object.keys(step) : step));
      const entries = toKeys("pools", lists).map((entry): ResourceKey => {
        const policy = policyIdFromEntry(entry.id);
        return policy === null ? entry : { kind: "policies", parent: "", id: policy };
      });
      // A policy that names no map keeps the one of its decoded form in the files.
      const map = readField("map") ?? findResource(view.state.policies, key.id)?.map;
      return [...toKeys("maps", map), ...entries];
    }
    default:
      return [];
  }
}

/** Lists everything that these resources depend on, in levels: direct references first. */
export function listResourceDependencies(
  view: View,
  first: readonly ResourceKey[],
): ResourceKey[][] {
  const seen = new Set<string>();
  // Adds the key to `seen`, and is true if that made the set grow.
  const addIfNew = (key: ResourceKey): boolean => seen.size < seen.add(keyText(key)).size;
  const levels: ResourceKey[][] = [];
  // Each level is the input of the next. The last level of the result is empty.
  for (let level = first; level.length > 0; level = levels.at(-1)!) {
    levels.push(
      level
        .flatMap((key) => listResourceReferences(view, key, findValueInView(view, key)))
        .filter(addIfNew),
    );
  }
  return levels;
}
