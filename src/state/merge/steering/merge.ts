// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the steering of the files with the rows of the store, the overrides. The result must be valid even if an edit of
 * the files does not fit them. Such an edit is not refused, because a starting server has nothing to fall back on.
 *
 *   1. If the files remove or change a resource that a row needs as it was, its copy from the store is served: it is *held*.
 *      Example: the API has added a policy, and the files remove its pool. The pool stays.
 *   2. If that does not help, rows are *suspended*: they stay in the store and do not count.
 *
 * Both end by themselves when files and rows fit again.
 *
 * Invariant
 *   always-valid  The result has no errors, and depends neither on earlier states nor on the order of rows.
 */
import type { PackedMap, Page } from "../../../base/common/packed-map.ts";
import { remembered } from "../../../base/common/remembered.ts";
import { createPageSearch } from "../../../base/common/sorted-list.ts";
import type { Entry } from "../../../base/common/sorted-map.ts";
import { findResource } from "../../../steering/resource/changes.ts";
import {
  type CombineContext,
  type Combined,
  combineView,
} from "../../../steering/resource/overlay/combine.ts";
import {
  keyText,
  type Override,
  type Overrides,
  type ResourceKey,
  resourceKeyFromPath,
  resourceKeyFromText,
  resourceText,
  toWholeResourceKey,
} from "../../../steering/resource/overlay/keys.ts";
import { lacksLoad } from "../../../steering/resource/overlay/lists.ts";
import {
  findValueInView,
  listResourceDependencies,
  listResourceReferences,
  type Sections,
  type View,
  withOverrides,
} from "../../../steering/resource/overlay/view.ts";
import type { Policy } from "../../../steering/resource/types.ts";
import {
  BUILTIN_MAP,
  canonicalText,
  isMapping,
  type WrittenSection,
} from "../../../steering/resource/written.ts";
import type { StoreReader } from "../../store/reader.ts";
import { planSteeringWrites } from "../../store/steering-rows.ts";
import type { Put } from "../../store/transaction.ts";
import {
  type MergedRows,
  mergeRows,
  readSteeringStep,
  type StoredOverrides,
  type StoredStep,
} from "./merge-rows.ts";

/** The served resources with their errors, and the rows as they apply to these files. */
export interface Merged extends Combined, MergedRows {
  readonly files: View;
  /** The suspended rows, by key. `rows` has only the others. */
  readonly suspended: ReadonlyMap<string, { readonly row: Override; readonly reason: string }>;
  /** The held copies, which are served instead of the files' resources, by key. */
  readonly held: ReadonlyMap<string, unknown>;
}

/** The most copies that are tried in place of resources that the files have changed. Each try checks the whole state. */
const TRIES_MAX = 16;

/** `reader` has the past of the rows. Without it they are taken to be for these files, or for an edit of them. */
export function mergeSteering(
  files: View,
  overrides: StoredOverrides,
  context: CombineContext,
  reader: StoreReader | null = null,
): Merged {
  return mergeAndCheck(readSteeringStep(files, overrides, reader), overrides, context, new Set());
}

/** Returns the writes that store a merge. `edited` are the rows of a request, and `next` is the merge with them. */
export function planMergeWrites(
  stored: Overrides,
  merged: Merged,
  edited: ReadonlyMap<string, Override | null> = new Map(),
  next: Merged = merged,
): Put[] {
  const rows = new Map([...merged.updates, ...edited]);
  const writes = planSteeringWrites(stored, rows, listWantedCopies(next));
  return [...writes, ...merged.pastWrites, ...(writes.length > 0 ? merged.firstWrites : [])];
}

/** The files win for the keys in `overridden`. */
function mergeAndCheck(
  step: StoredStep,
  overrides: Overrides,
  context: CombineContext,
  overridden: ReadonlySet<string>,
): Merged {
  const { files } = step;
  const { copies } = overrides;
  const merged = mergeRows(step, overrides.rows, overridden);
  let { rows } = merged;
  const suspended = new Map<string, { row: Override; reason: string }>();
  const held = new Map<string, unknown>();
  const combineWith = (heldCopies: Merged["held"]): Combined =>
    combineView(files, withOverrides(files, rows, heldCopies), context);

  // Chooses all needed resources that the files have removed, or else one that they have changed.
  let triesLeft = TRIES_MAX;
  const chooseCopies = (combined: Combined): string[] => {
    const { missing, changed } = findUsefulCopies(combined, rows, held, copies);
    if (missing.length > 0) return missing;

    for (const rowKey of changed.slice(0, triesLeft)) {
      triesLeft -= 1;
      const trial = combineWith(new Map(held).set(rowKey, copies.get(rowKey)));
      if (trial.errors.length < combined.errors.length) return [rowKey];
    }
    return [];
  };

  // Each pass holds further copies or suspends further rows, until no error is left.
  for (;;) {
    const combined = combineWith(new Map(held));
    const isDone = combined.errors.length === 0 || rows.size + held.size === 0;
    if (isDone) return { ...merged, ...combined, files, rows, suspended, held };

    // Fields that are valid on each side, but not together, are a conflict too. The merge starts again, and the files win it.
    const errorByRow = findRowsAtFault(combined, rows);
    const invalid = [...merged.mixed].filter((rowKey) => errorByRow.has(rowKey));
    if (invalid.length > 0)
      return mergeAndCheck(step, overrides, context, new Set([...overridden, ...invalid]));

    const toHold = chooseCopies(combined);
    for (const rowKey of toHold) held.set(rowKey, copies.get(rowKey));
    if (toHold.length > 0) continue;

    for (const [rowKey, reason] of errorByRow)
      suspended.set(rowKey, { row: rows.get(rowKey)!, reason });
    rows = rows.with(errorByRow.keys().map((rowKey) => [rowKey, undefined]));
    // The rows that are left may need other copies, or none.
    held.clear();
  }
}

/** Lists the keys of the copies that may repair the errors: those that `view` lacks, and those that differ from it. */
function findUsefulCopies(
  { errors, view }: Combined,
  rows: Merged["rows"],
  held: Merged["held"],
  copies: Overrides["copies"],
) {
  const faulty = errors.map(({ path }) => resourceKeyFromPath(path)).filter((key) => key !== null);
  // Only a resource that comes from the store can be repaired by a copy. The dependencies come in levels, the nearest first.
  const fromStore = faulty.filter(
    (key) => rows.has(keyText(key)) || held.has(keyText(toWholeResourceKey(key))),
  );
  const candidates = listResourceDependencies(view, fromStore)
    .flatMap((level) => level.map(keyText).sort())
    .filter((rowKey) => copies.has(rowKey) && !held.has(rowKey) && !rows.has(rowKey));

  const readInView = (rowKey: string): string =>
    canonicalText(findValueInView(view, resourceKeyFromText(rowKey)));
  const isMissing = (rowKey: string) => readInView(rowKey) === "";
  const isChanged = (rowKey: string) => readInView(rowKey) !== canonicalText(copies.get(rowKey));
  return { missing: candidates.filter(isMissing), changed: candidates.filter(isChanged) };
}

/**
 * Maps the keys of the rows that are nearest to each error to its text. Example: for an error in a steered name, it takes the
 * name's own row, or else the row of its policy, or else those of that policy's pools. If no error leads to a row, it takes all.
 */
function findRowsAtFault({ errors, view }: Combined, rows: Merged["rows"]): Map<string, string> {
  // `rows.others` has all rows but those of steered names. The rows of endpoints are grouped with their pool.
  const rowKeysByResource = Map.groupBy(rows.others.keys(), (rowKey) =>
    keyText(toWholeResourceKey(resourceKeyFromText(rowKey))),
  );
  const findRows = (key: ResourceKey): readonly string[] =>
    rowKeysByResource.get(keyText(key)) ?? (rows.has(keyText(key)) ? [keyText(key)] : []);

  const errorByRow = new Map<string, string>();
  for (const { path, detail } of errors) {
    const key = resourceKeyFromPath(path);
    const levels = key === null ? [] : [[key], ...listResourceDependencies(view, [key])];
    const nearest = levels.map((level) => level.flatMap(findRows)).find(({ length }) => length > 0);
    for (const rowKey of nearest ?? []) {
      // The first error in the alphabet is kept, so their order does not matter. "\uffff" sorts after any text.
      if (detail < (errorByRow.get(rowKey) ?? "\uffff")) errorByRow.set(rowKey, detail);
    }
  }
  if (errorByRow.size > 0) return errorByRow;

  const [first] = errors.map(({ detail }) => detail).sort();
  return new Map([...rows.keys()].map((rowKey) => [rowKey, first!]));
}

/** Returns the copies that the store should keep: one of each resource of the files that a row needs, even indirectly. */
export function listWantedCopies(
  merged: Pick<Merged, "files" | "view" | "rows" | "held">,
): Overrides["copies"] {
  const { files, view, rows, held } = merged;
  // The cached search knows no held copies, so it serves only if there are none.
  const search =
    held.size === 0
      ? cachedReferenceSearch(files.sections)(files.state.policies)
      : createReferenceSearch(files.sections, files.state.policies, held);
  const direct = search(rows);

  const copies = new Map<string, unknown>();
  for (const key of [direct, ...listResourceDependencies(view, direct)].flat()) {
    const isFromFiles = findValueInView(files, key) !== null || held.has(keyText(key));
    if (!isFromFiles) continue;

    const value = findValueInView(view, key);
    // A policy may leave out the files' only map. Its copy must name it, since the files may remove that map too.
    const map = key.kind === "policies" && findResource(files.state.policies, key.id)?.map;
    copies.set(keyText(key), map && isMapping(value) ? { map, ...value } : value);
  }
  return copies;
}

const cachedReferenceSearch = remembered((sections: Sections) =>
  remembered((policies: readonly Policy[]) => createReferenceSearch(sections, policies, new Map())),
);

/**
 * Creates a function that lists the resources of the files, and the held ones, that rows refer to. Any other resource is a
 * row itself, so its references are found there. Each page of rows is searched only once.
 */
function createReferenceSearch(
  sections: Sections,
  policies: readonly Policy[],
  held: Merged["held"],
): (rows: Merged["rows"]) => ResourceKey[] {
  const isFromFiles = (key: ResourceKey): boolean =>
    sections[key.kind as WrittenSection].has(key.id) || held.has(keyText(key));
  const listReferences = (key: ResourceKey, { value }: Override): string[] =>
    listResourceReferences({ state: { policies } }, key, value).filter(isFromFiles).map(keyText);

  // Rows are kept in pages: steered names by zone in `names`, and all other kinds in `others`.
  const searchRow = remembered(([text, row]: Entry<Override>) =>
    listReferences(resourceKeyFromText(text), row),
  );
  const searchOthers = createPageSearch((rows: readonly Entry<Override>[]) => [
    ...new Set(rows.flatMap((row) => searchRow(row))),
  ]);
  const searchNames = remembered(({ values }: Page<Override>) =>
    values.flatMap((row) => listReferences({ kind: "names", parent: "", id: "" }, row)),
  );
  const searchZones = createPageSearch((zones: readonly Entry<PackedMap<Override>>[]) => [
    ...new Set(zones.flatMap(([, pages]) => pages.flatMap((page) => searchNames(page)))),
  ]);

  return ({ others, names }) => {
    const keys = new Set([...searchOthers(others.list), ...searchZones(names.list)]);
    return Array.from(keys, resourceKeyFromText);
  };
}

/** One message for each change by API that the files override. */
export const listOverridden = (merged: Merged | null | undefined): string[] =>
  [...(merged?.conflicts.values() ?? [])].sort();

/** Returns one message for each way in which files and overrides do not fit. */
export function describeSteeringConflicts(merged: Merged): readonly string[] {
  const { files, view, held, suspended } = merged;
  // Files without `maps` imply the built-in map. When the operator adds a first map, the built-in
  // one disappears and may be held. That is not reported, since the operator has removed nothing.
  const wasImplied = (key: ResourceKey): boolean =>
    key.kind === "maps" &&
    key.id === BUILTIN_MAP.id &&
    findValueInView(files, key) === null &&
    canonicalText(held.get(keyText(key))) === canonicalText(BUILTIN_MAP.value);

  const lines: string[] = [];
  for (const key of held.keys().map(resourceKeyFromText)) {
    if (wasImplied(key)) continue;
    const change = findValueInView(files, key) === null ? "remove" : "change";
    const reason = `the files ${change} it, but a change by API needs it`;
    lines.push(`${resourceText(key)} stays as it was: ${reason}`);
  }
  for (const [rowKey, { reason }] of suspended) {
    const key = resourceKeyFromText(rowKey);
    // The message about the deletion of a pool covers its endpoints.
    const pool = key.kind === "endpoints" ? suspended.get(keyText(toWholeResourceKey(key))) : null;
    if (pool?.row.value === null) continue;
    lines.push(`the change of ${resourceText(key)} by API is not served: ${reason}`);
  }
  for (const [id, pool] of view.sections.pools) {
    if (!lacksLoad(view, pool)) continue;
    lines.push(
      `pool ${id} is served without load data, because the files no longer define its load`,
    );
  }
  return lines.sort();
}
