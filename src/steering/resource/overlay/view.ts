// SPDX-License-Identifier: Apache-2.0
/** The steering resources in their written form: those of the files, or with overrides on top. */

import { createValueMapper, type PackedMap } from "../../../base/common/packed-map.ts";
import { getOrCompute, remembered } from "../../../base/common/remembered.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { type MapChange, SortedMap } from "../../../base/common/sorted-map.ts";
import { namedPolicy } from "../chain.ts";
import { resourceOf, zoneAt } from "../changes.ts";
import { valueAt } from "../place.ts";
import { namesAt } from "../steered-names.ts";
import type { DesiredState, Steering, WrittenRow, Zone } from "../types.ts";
import {
  canonicalText,
  isMapping,
  type Written,
  type WrittenSection,
  writtenSections,
} from "../written.ts";
import { keyOf, keyText, type Override, type ResourceKey, wholeOf } from "./keys.ts";
import { RowMap } from "./row-map.ts";

/** By id. Pools are whole. A value that is as in the files is the same object. */
export type Sections = Readonly<Record<WrittenSection, SortedMap<unknown>>>;

export interface View {
  /** Without overrides. Its steered names count unless `names` has them. */
  readonly state: DesiredState;
  /** Those of its zones that have steered names, in their order. */
  readonly steeredZones: readonly Zone[];
  readonly sections: Sections;
  /** By `keyText`; null for a deleted one. */
  readonly names: RowMap<unknown>;
}

const parsedRows = new WeakMap<WrittenRow, unknown>();
const parsedLists = new WeakMap<readonly WrittenRow[], Sections>();

/** What the files say. A caller that knows `steeredZones` saves a pass over all zones. */
export function viewOfFiles(
  state: DesiredState,
  steeredZones: readonly Zone[] = [...state.zones].filter(({ steered }) => steered.length > 0),
): View {
  const { written = [] } = state;
  const sections = parsedLists.get(written) ?? parse(written);
  parsedLists.set(written, sections);
  return { state, steeredZones, sections, names: new RowMap() };
}

function parse(written: readonly WrittenRow[]): Sections {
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

/** A section stays the same object while its resources do, so that what is derived from it is kept. */
export function withValues(sections: Sections, values: readonly SectionValue[]): Sections {
  const next = { ...sections };
  for (const [kind, own] of Map.groupBy(values, ({ kind }) => kind))
    next[kind] = sections[kind].with(own.map(({ id, value }) => [id, value ?? undefined]));
  return next;
}

interface Overridden extends Pick<View, "sections" | "names"> {
  readonly rows: RowMap<Override>;
  readonly heldKeys: readonly string[];
}

/** By the sections of the files: the last view of them, from which the next one is derived. */
const lastViews = new WeakMap<Sections, Overridden>();

const listValues = createValueMapper(({ value }: Override) => value);

/** `held`: whole resources that stand for those of the files and for the rows. */
export function withOverrides(
  files: View,
  given: ReadonlyMap<string, Override>,
  held: ReadonlyMap<string, unknown>,
): View {
  const rows = RowMap.from(given);
  const last: Overridden = lastViews.get(files.sections) ?? {
    rows: new RowMap(),
    heldKeys: [],
    sections: files.sections,
    names: new RowMap(),
  };

  const changed = rows.others.changesSince(last.rows.others).map(([text]) => text);
  const heldKeys = [...held.keys()];
  const touched = [...changed, ...last.heldKeys, ...heldKeys].map((text) => wholeOf(keyOf(text)));
  const values = Array.from(new Set(touched.map(keyText)), (text) => {
    const { kind, id } = keyOf(text);
    const value = held.get(text) ?? findOverriddenValue(files, rows, keyOf(text));
    return { kind: kind as WrittenSection, id, value };
  });
  const sections = withValues(last.sections, values);

  const zones = rows.names
    .changesSince(last.rows.names)
    .map(([apex, pages]): MapChange<PackedMap<unknown>> => [apex, pages && listValues(pages)]);
  const names = new RowMap(new SortedMap(), last.names.names.with(zones));

  lastViews.set(files.sections, { rows, heldKeys, sections, names });
  return { ...files, sections, names };
}

/** Of a whole resource; null if there is none. */
function findOverriddenValue(files: View, { others }: RowMap<Override>, key: ResourceKey): unknown {
  const row = others.get(keyText(key));
  const inFiles = valueIn(files, key);
  const value = row === undefined ? inFiles : row.value;
  if (key.kind !== "pools" || !isMapping(value)) return value;

  const own = others.entriesBelow(keyText({ kind: "endpoints", parent: key.id, id: "" }));
  const changes = Array.from(own, ([text, { value }]) => [keyOf(text).id, value] as const);
  return row === undefined && changes.length === 0 ? value : withEndpoints(value, inFiles, changes);
}

const lastPools = new WeakMap<Written, { readonly inputs: unknown; readonly pool: Written }>();

/** The same object for the same input: the text and the references of a large pool are kept by it. */
function withEndpoints(
  settings: Written,
  inFiles: unknown,
  changes: readonly (readonly [id: string, value: unknown])[],
): Written {
  const inputs = [inFiles, changes];
  const last = lastPools.get(settings);
  if (last !== undefined && sameValue(last.inputs, inputs)) return last.pool;

  const endpoints = endpointsOf(inFiles);
  for (const [id, value] of changes) putValue(endpoints, id, value);
  const pool = { ...settings, endpoints: Object.fromEntries(endpoints) };
  lastPools.set(settings, { inputs, pool });
  return pool;
}

export function putValue(values: Map<string, unknown>, id: string, value: unknown): void {
  if (value === null) values.delete(id);
  else values.set(id, value);
}

export function endpointsOf(pool: unknown): Map<string, unknown> {
  return new Map(Object.entries(valueAt(pool, ["endpoints"]) ?? {}));
}

/** A pool without its endpoints. */
export function settingsOf(pool: unknown): unknown {
  if (!isMapping(pool)) return pool;
  const { endpoints: _endpoints, ...settings } = pool;
  return settings;
}

/** As much of a view as single values need. */
export interface Values extends Pick<View, "state" | "sections"> {
  readonly names: Pick<View["names"], "get">;
}

/** Null if there is no such resource. */
export function valueIn({ state, sections, names }: Values, key: ResourceKey): unknown {
  const { kind, parent, id } = key;
  if (kind === "endpoints") return valueAt(sections.pools.get(parent), ["endpoints", id]) ?? null;
  if (kind !== "names") return sections[kind].get(id) ?? null;
  const changed = names.get(keyText(key));
  if (changed !== undefined) return changed;
  return writtenName(namesAt(zoneAt(state, parent)?.steered ?? [], id));
}

/** The value of one owner: a mapping, or a list of them if its types have different policies. */
export function writtenName(steered: Steering): Written | readonly Written[] | null {
  const rows = steered.map(({ policy, types }) =>
    types.join() === "A,AAAA" ? { policy } : { policy, types },
  );
  return rows.length > 1 ? rows : (rows[0] ?? null);
}

/**
 * What the files say of a resource that is changed to `value`. An edit of an endpoint is no change of
 * its pool, unless the pool was deleted.
 */
export function baseOf(files: View, key: ResourceKey, value: unknown): string {
  const written = valueIn(files, key);
  return canonicalText(key.kind === "pools" && value !== null ? settingsOf(written) : written);
}

const listPops = remembered((pool: Written): readonly unknown[] => [
  ...new Set(
    endpointsOf(pool)
      .values()
      .map((endpoint) => valueAt(endpoint, ["pop"])),
  ),
]);

/** The resources that a value names, and the endpoints of a pool. */
export function referencesOf(
  view: { readonly state: Pick<DesiredState, "policies"> },
  key: ResourceKey,
  value: unknown,
): ResourceKey[] {
  const named = (kind: ResourceKey["kind"], ids: unknown): ResourceKey[] =>
    [ids].flat(2).flatMap((id) => (typeof id === "string" ? { kind, parent: "", id } : []));
  const at = (name: string): unknown => valueAt(value, [name]);
  const inRows = (rows: unknown, name: string): unknown[] =>
    Object.values(rows ?? {}).map((row) => valueAt(row, [name]));
  switch (key.kind) {
    case "names":
      return named("policies", inRows([value].flat(), "policy"));
    case "endpoints":
      return named("pops", at("pop"));
    case "pools":
      return [
        ...named("probes", at("probes")),
        ...named("pops", isMapping(value) ? listPops(value) : []),
      ];
    case "maps":
      // A location that is a path names no POP, and is found nowhere.
      return [
        ...named("pops", [inRows(at("networks"), "location"), inRows(at("asns"), "location")]),
        ...named("pools", valueAt(value, ["reachability", "pools"])),
      ];
    case "policies": {
      const short = ["pool", "pools", "shares", "overflow"].map(at);
      const steps = [...Object.values(at("match") ?? {}), ...short].flat();
      const lists = steps.map((step) => (isMapping(step) ? Object.keys(step) : step));
      const entries = named("pools", lists).map((one): ResourceKey => {
        const policy = namedPolicy(one.id);
        return policy === null ? one : { kind: "policies", parent: "", id: policy };
      });
      const map = at("map") ?? resourceOf(view.state.policies, key.id)?.map;
      return [...named("maps", map), ...entries];
    }
    default:
      return [];
  }
}

/** All that these resources depend on, by distance from them. */
export function dependenciesOf(view: View, first: readonly ResourceKey[]): ResourceKey[][] {
  const seen = new Set<string>();
  const isNew = (key: ResourceKey): boolean => seen.size < seen.add(keyText(key)).size;
  const levels: ResourceKey[][] = [];
  for (let level = first; level.length > 0; level = levels.at(-1)!) {
    levels.push(level.flatMap((key) => referencesOf(view, key, valueIn(view, key))).filter(isNew));
  }
  return levels;
}
