// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the sections of a view (view.ts: the files plus the changes by API) to the sorted lists
 * of a state. Only resources that differ from the last view are decoded; all others stay the same
 * objects.
 */

import type { Fault } from "../../../base/common/faults.ts";
import { arrayWithChanges } from "../../../base/common/sorted-list.ts";
import { SortedMap } from "../../../base/common/sorted-map.ts";
import { findResource } from "../changes.ts";
import { type Decoded, type DecodeOptions, decodeState } from "../decode/decode.ts";
import { markLearningMaps } from "../learning-maps.ts";
import { valueAt } from "../place.ts";
import { reusePool } from "../reuse-pool.ts";
import type { DesiredState } from "../types.ts";
import { isMapping, type Written, type WrittenSection, writtenSections } from "../written.ts";
import { placeAtPath } from "./keys.ts";
import { listResourceReferences, type View } from "./view.ts";

export type Lists = Pick<DesiredState, WrittenSection>;

export type ListOptions = Pick<
  DecodeOptions,
  "resolvePath" | "defaultCountryFile" | "learnedFolder"
>;

interface Row {
  readonly id: string;
}

/** One section, decoded. */
interface DecodedSection {
  /** Everything else that its rows depend on. If one of these changes, the section is rebuilt. */
  readonly inputs: readonly unknown[];
  /** The written values, by id, from which `list` was decoded. */
  readonly section: SortedMap<unknown>;
  readonly list: readonly Row[];
  /** The faults of each row that has any, by id. */
  readonly faults: SortedMap<readonly Fault[]>;
}

interface DecodedRow {
  /** The input as JSON. The cached row is valid while the text is the same. */
  readonly text: string;
  readonly decoded: Decoded;
  readonly faults: readonly Fault[];
}

/** The cache of decoded rows is cleared when it has this many more rows than are in use. */
const SPARE_MAX = 1000;

export class ListDecoder {
  readonly #sections = new Map<WrittenSection, DecodedSection>();
  /** The lists that were returned last. */
  readonly #lists = new Map<WrittenSection, readonly Row[]>();
  /**
   * Caches decoded rows by resource, so that a row stays the same object when it is read from the
   * store again, or the files change.
   */
  readonly #rows = new Map<string, DecodedRow>();

  /** `faults` has only those that are found in single resources. */
  decode(files: View, view: View, options: ListOptions): { lists: Lists; faults: Fault[] } {
    for (const name of writtenSections)
      this.#sections.set(name, this.#decodeSection(name, files, view, options));

    const count = writtenSections.reduce((sum, name) => sum + view.sections[name].size, 0);
    if (this.#rows.size > count + SPARE_MAX) this.#rows.clear();

    const sections = [...this.#sections];
    const plain = Object.fromEntries(sections.map(([name, { list }]) => [name, list])) as Lists;
    // Marks the maps that learning policies use. It needs both lists, so it follows the decoding.
    const marked = { ...plain, maps: markLearningMaps(plain.maps, plain.policies) };
    const kept = writtenSections.map((name) => [name, this.#reuseList(name, marked[name], files)]);
    return {
      lists: Object.fromEntries(kept),
      faults: sections.flatMap(([, { faults }]) => [...faults.values()].flat()),
    };
  }

  /**
   * Returns an earlier list with the same items, if there is one, so that readers see by identity
   * that nothing has changed.
   */
  #reuseList(name: WrittenSection, list: readonly Row[], files: View): readonly Row[] {
    const candidates = [this.#lists.get(name) ?? [], files.state[name]];
    const kept = candidates.find((other) => hasSameItems(other, list)) ?? list;
    this.#lists.set(name, kept);
    return kept;
  }

  /**
   * Decodes one section by patching its last result with the rows that differ. If there is no
   * usable last result, it starts from the decoded list of the files, or from an empty list if the
   * files' pools cannot be used.
   */
  #decodeSection(
    name: WrittenSection,
    files: View,
    view: View,
    options: ListOptions,
  ): DecodedSection {
    const fileRows: readonly Row[] = files.state[name];
    const poolInputs = [view.sections.pops, files.sections.pops, view.state.loads];
    const inputs = [fileRows, files.sections[name], findSoleMap(files.state)];
    const allInputs = name === "pools" ? [...inputs, ...poolInputs] : inputs;
    const canUseFiles = name !== "pools" || areRecordsSame(files, view);

    let last = this.#sections.get(name);
    if (last === undefined || !hasSameItems(last.inputs, allInputs)) {
      const [section, list] = canUseFiles
        ? [files.sections[name], fileRows]
        : [new SortedMap(), []];
      last = { inputs: allInputs, section, list, faults: new SortedMap() };
    }

    const section = view.sections[name];
    const changes = section.changesSince(last.section);
    const put: Row[] = [];
    // Changes to the faults, by id. Undefined clears those of a row.
    const faults = new Map<string, readonly Fault[] | undefined>();
    for (const [id, value] of changes) {
      faults.set(id, undefined);
      // An undefined value means that the row was removed. A value that is the files' own is
      // already decoded.
      if (value === undefined) continue;
      if (canUseFiles && value === files.sections[name].get(id)) {
        put.push(findResource(fileRows, id)!);
        continue;
      }

      const raw = name === "pools" ? buildPoolInput(view, id, value) : { [name]: { [id]: value } };
      const row = this.#decodeRow(files.state, `${name} ${id}`, raw, options);
      put.push(...row.decoded.state[name]);
      if (row.faults.length > 0) faults.set(id, row.faults);
    }

    // Every changed id is removed, and those that still exist are put back.
    const removed = changes.map(([id]) => id);
    const list = arrayWithChanges(last.list, { removed, put }, ({ id }) => id);
    return { inputs: allInputs, section, list, faults: last.faults.with(faults) };
  }

  /** Decodes one resource, given as a small configuration `raw`, or returns the cached result. */
  #decodeRow(files: DesiredState, key: string, raw: Written, options: ListOptions): DecodedRow {
    const soleMap = findSoleMap(files);
    const text = JSON.stringify([soleMap, raw]);
    const cached = this.#rows.get(key);
    if (cached?.text === text) return cached;

    const { resolvePath, learnedFolder } = options;
    const defaultCountryFile = "maps" in raw ? options.defaultCountryFile : "";
    const paths = { resolvePath, learnedFolder, defaultCountryFile, zonesFolder: "" };
    const { decoded, faults } = decodeState(raw, {
      ...paths,
      soleMap,
      placeOf: placeAtPath,
      foundZones: [],
    });

    // Reuses the unchanged parts of the pool's earlier version, so that they keep their identity.
    const earlier = cached?.decoded.state.pools ?? files.pools;
    const pools = decoded.state.pools.map((pool) =>
      reusePool(pool, findResource(earlier, pool.id)),
    );
    const row = { text, faults, decoded: { ...decoded, state: { ...decoded.state, pools } } };
    this.#rows.set(key, row);
    return row;
  }
}

const findSoleMap = ({ maps }: DesiredState): string => (maps.length === 1 ? maps[0]!.id : "");

function hasSameItems(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a === b || (a.length === b.length && a.every((item, i) => item === b[i]));
}

/**
 * Whether the POPs have the same records as in the files. If not, pools must be decoded again,
 * because endpoints inherit them.
 */
function areRecordsSame(files: View, view: View): boolean {
  return [...view.sections.pops].every(
    ([id, pop]) => valueAt(pop, ["records"]) === valueAt(files.sections.pops.get(id), ["records"]),
  );
}

/**
 * Builds the input for decoding one pool: the pool, and its POPs that have records. A `load` that
 * the files have removed is dropped, so that the pool keeps serving.
 */
function buildPoolInput(view: View, id: string, value: unknown): Written {
  const referencedPops = listResourceReferences(view, { kind: "pools", parent: "", id }, value)
    .filter(({ kind }) => kind === "pops")
    .map((pop) => [pop.id, view.sections.pops.get(pop.id)] as const);
  // A discovered endpoint may be at any POP.
  const possible =
    valueAt(value, ["discover"]) === undefined ? referencedPops : [...view.sections.pops];
  const pops = possible.filter(([, pop]) => valueAt(pop, ["records"]) !== undefined);
  const pool = isMapping(value) && lacksLoad(view, value) ? { ...value, load: undefined } : value;
  return { pools: { [id]: pool }, pops: Object.fromEntries(pops) };
}

/** Whether the pool names a `load` that the files do not define. */
export function lacksLoad({ state }: View, pool: unknown): boolean {
  const load = valueAt(pool, ["load"]);
  return typeof load === "string" && findResource(state.loads ?? [], load) === undefined;
}
