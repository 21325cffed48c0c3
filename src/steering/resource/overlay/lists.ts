// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the sections of a view to the lists of a state. Only resources that differ from the last view are decoded,
 * and all others stay the same objects.
 */

import type { Fault } from "../../../base/common/faults.ts";
import { arrayWithChanges } from "../../../base/common/sorted-list.ts";
import { SortedMap } from "../../../base/common/sorted-map.ts";
import { resourceOf } from "../changes.ts";
import { type Decoded, type DecodeOptions, decodeState } from "../decode/decode.ts";
import { markLearningMaps } from "../learning-maps.ts";
import { valueAt } from "../place.ts";
import { reusePool } from "../reuse-pool.ts";
import type { DesiredState } from "../types.ts";
import { isMapping, type Written, type WrittenSection, writtenSections } from "../written.ts";
import { placeAtPath } from "./keys.ts";
import { referencesOf, type View } from "./view.ts";

export type Lists = Pick<DesiredState, WrittenSection>;

export type ListOptions = Pick<
  DecodeOptions,
  "resolvePath" | "defaultCountryFile" | "learnedFolder"
>;

interface Row {
  readonly id: string;
}

/** One section, decoded. */
interface Listed {
  /** All that its rows depend on, beside their own values. */
  readonly inputs: readonly unknown[];
  readonly section: SortedMap<unknown>;
  readonly list: readonly Row[];
  /** By id, of the rows that have any. */
  readonly faults: SortedMap<readonly Fault[]>;
}

interface DecodedRow {
  readonly text: string;
  readonly decoded: Decoded;
  readonly faults: readonly Fault[];
}

/** Decoded rows that are kept beyond those in use; with more all are forgotten. */
const SPARE_MAX = 1000;

export class ListDecoder {
  readonly #listed = new Map<WrittenSection, Listed>();
  /** The last results. */
  readonly #lists = new Map<WrittenSection, readonly Row[]>();
  /** By resource. They keep a row the same object when it is read from the store again, or the files change. */
  readonly #rows = new Map<string, DecodedRow>();

  /** `faults`: those that single resources have by themselves. */
  decode(files: View, view: View, options: ListOptions): { lists: Lists; faults: Fault[] } {
    for (const name of writtenSections)
      this.#listed.set(name, this.#decodeSection(name, files, view, options));

    const count = writtenSections.reduce((sum, name) => sum + view.sections[name].size, 0);
    if (this.#rows.size > count + SPARE_MAX) this.#rows.clear();

    const listed = [...this.#listed];
    const plain = Object.fromEntries(listed.map(([name, { list }]) => [name, list])) as Lists;
    const marked = { ...plain, maps: markLearningMaps(plain.maps, plain.policies) };
    const kept = writtenSections.map((name) => [name, this.#keepList(name, marked[name], files)]);
    return {
      lists: Object.fromEntries(kept),
      faults: listed.flatMap(([, { faults }]) => [...faults.values()].flat()),
    };
  }

  /** A known list with the same resources: its readers then see at once that nothing has changed. */
  #keepList(name: WrittenSection, list: readonly Row[], files: View): readonly Row[] {
    const known = [this.#lists.get(name) ?? [], files.state[name]];
    const kept = known.find((other) => hasSameItems(other, list)) ?? list;
    this.#lists.set(name, kept);
    return kept;
  }

  #decodeSection(name: WrittenSection, files: View, view: View, options: ListOptions): Listed {
    const ofFiles: readonly Row[] = files.state[name];
    const ofPools = [view.sections.pops, files.sections.pops, view.state.loads];
    const inputs = [ofFiles, files.sections[name], findSoleMap(files.state)];
    const all = name === "pools" ? [...inputs, ...ofPools] : inputs;
    const canUseFiles = name !== "pools" || areRecordsSame(files, view);

    let last = this.#listed.get(name);
    if (last === undefined || !hasSameItems(last.inputs, all)) {
      const [section, list] = canUseFiles ? [files.sections[name], ofFiles] : [new SortedMap(), []];
      last = { inputs: all, section, list, faults: new SortedMap() };
    }

    const section = view.sections[name];
    const changes = section.changesSince(last.section);
    const put: Row[] = [];
    const faults = new Map<string, readonly Fault[] | undefined>();
    for (const [id, value] of changes) {
      faults.set(id, undefined);
      if (value === undefined) continue;
      if (canUseFiles && value === files.sections[name].get(id)) {
        put.push(resourceOf(ofFiles, id)!);
        continue;
      }

      const raw = name === "pools" ? rawPool(view, id, value) : { [name]: { [id]: value } };
      const row = this.#decodeRow(files.state, `${name} ${id}`, raw, options);
      put.push(...row.decoded.state[name]);
      if (row.faults.length > 0) faults.set(id, row.faults);
    }

    const removed = changes.map(([id]) => id);
    const list = arrayWithChanges(last.list, { removed, put }, ({ id }) => id);
    return { inputs: all, section, list, faults: last.faults.with(faults) };
  }

  #decodeRow(files: DesiredState, key: string, raw: Written, options: ListOptions): DecodedRow {
    const soleMap = findSoleMap(files);
    const text = JSON.stringify([soleMap, raw]);
    const known = this.#rows.get(key);
    if (known?.text === text) return known;

    const { resolvePath, learnedFolder } = options;
    const defaultCountryFile = "maps" in raw ? options.defaultCountryFile : "";
    const paths = { resolvePath, learnedFolder, defaultCountryFile, zonesFolder: "" };
    const { decoded, faults } = decodeState(raw, {
      ...paths,
      soleMap,
      placeOf: placeAtPath,
      foundZones: [],
    });

    const earlier = known?.decoded.state.pools ?? files.pools;
    const pools = decoded.state.pools.map((pool) => reusePool(pool, resourceOf(earlier, pool.id)));
    const row = { text, faults, decoded: { ...decoded, state: { ...decoded.state, pools } } };
    this.#rows.set(key, row);
    return row;
  }
}

const findSoleMap = ({ maps }: DesiredState): string => (maps.length === 1 ? maps[0]!.id : "");

function hasSameItems(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a === b || (a.length === b.length && a.every((item, i) => item === b[i]));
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
