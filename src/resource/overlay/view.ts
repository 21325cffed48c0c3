// SPDX-License-Identifier: Apache-2.0
/** The steering resources in their written form: those of the files, or with overrides on top. */

import { getOrCompute, remembered } from "../../base/remembered.ts";
import { sameValue } from "../../base/same-value.ts";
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
import { keyOf, keyText, type Override, type ResourceKey } from "./keys.ts";
import { RowMap } from "./row-map.ts";

/** By id. Pools are whole. A value that is as in the files is the same object. */
export type Sections = Readonly<Record<WrittenSection, ReadonlyMap<string, unknown>>>;

export interface View {
  /** Without overrides. Its steered names count unless `names` has them. */
  readonly state: DesiredState;
  /** Those of its zones that have steered names. */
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
  const sections = copySections(null);
  for (const row of written) {
    const [section, id] = row.id.split("/") as [WrittenSection, string];
    if (!parsedRows.has(row)) parsedRows.set(row, JSON.parse(row.text));
    sections[section].set(id, parsedRows.get(row));
  }
  return sections;
}

export function copySections(from: Sections | null): Record<WrittenSection, Map<string, unknown>> {
  const entries = writtenSections.map((name) => [name, new Map(from?.[name])]);
  return Object.fromEntries(entries);
}

/** `held`: whole resources that stand for those of the files and for the rows. */
export function withOverrides(
  files: View,
  rows: ReadonlyMap<string, Override>,
  held: ReadonlyMap<string, unknown>,
): View {
  const sections = copySections(files.sections);
  const all = RowMap.from(rows);
  const names = all.mapNames(({ value }) => value);
  const endpoints = new Map<string, [id: string, value: unknown][]>();
  const changesIn = (pool: string) => getOrCompute(endpoints, pool, () => []);
  for (const [text, { value }] of all.others) {
    const { kind, parent, id } = keyOf(text);
    if (kind === "endpoints") changesIn(parent).push([id, value]);
    else putValue(sections[kind as WrittenSection], id, value);
    if (kind === "pools") changesIn(id);
  }
  for (const [id, changes] of endpoints) {
    const pool = sections.pools.get(id);
    if (isMapping(pool))
      sections.pools.set(id, withEndpoints(pool, files.sections.pools.get(id), changes));
  }
  for (const [text, value] of held) {
    const { kind, id } = keyOf(text);
    sections[kind as WrittenSection].set(id, value);
  }
  return { ...files, sections: reuseSections(files.sections, sections), names };
}

/** By the sections of the files. */
const lastSections = new WeakMap<Sections, Sections>();

/** A section stays the same object while its resources do, so that what is derived from it is kept. */
function reuseSections(files: Sections, sections: Sections): Sections {
  const last = lastSections.get(files) ?? files;
  const reused = { ...sections };
  for (const name of writtenSections) {
    const [old, next] = [last[name], sections[name]];
    const [ids, values] = [old.keys(), old.values()];
    let isSame = old.size === next.size;
    next.forEach((value, id) => {
      isSame &&= id === ids.next().value && value === values.next().value;
    });
    if (isSame) reused[name] = old;
  }
  lastSections.set(files, reused);
  return reused;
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
export function referencesOf(view: View, key: ResourceKey, value: unknown): ResourceKey[] {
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
