// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the steering resources of the configuration files with the overrides, the store's rows
 * of changes by API. The result is valid even after an edit of the files that does not fit the
 * overrides. Such an edit is not refused, because a starting server has nothing to fall back on.
 *
 *   1. A resource that the files remove or change, although an override needs it as it was, is
 *      *held*: its copy from the store is served.
 *   2. If that does not help, overrides are *suspended*: they stay in the store and do not count.
 *
 * Both end by themselves when files and overrides fit again.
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

/**
 * At most this many copies are tried in place of resources that the files have changed. Each try
 * checks the whole state.
 */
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

/** The files win for the keys in `unfit`: rows whose fields an earlier pass has found invalid beside those of the files. */
function mergeAndCheck(
  step: StoredStep,
  overrides: Overrides,
  context: CombineContext,
  unfit: ReadonlySet<string>,
): Merged {
  const { files } = step;
  const { copies } = overrides;
  const settled = mergeRows(step, overrides.rows, unfit);
  let { rows } = settled;
  const suspended = new Map<string, { row: Override; reason: string }>();
  const held = new Map<string, unknown>();
  // Validates the files with the present rows and held copies, and with the copies `alsoHeld` on
  // trial.
  const tryCombining = (alsoHeld: readonly string[] = []): Combined => {
    const allHeld = new Map([
      ...held,
      ...alsoHeld.map((rowKey) => [rowKey, copies.get(rowKey)] as const),
    ]);
    return combineView(files, withOverrides(files, rows, allHeld), context);
  };

  // Each pass holds further copies or suspends further rows, until no error is left.
  let triesLeft = TRIES_MAX;
  for (;;) {
    const combined = tryCombining();
    const { errors, view } = combined;
    if (errors.length === 0 || rows.size + held.size === 0) {
      return { ...settled, ...combined, files, rows, suspended, held };
    }

    // Fields that are valid on each side, but not together, are a conflict too. If a mixed row
    // causes an error, the merge starts again with that row as unfit.
    const blamed = blameRows(combined, rows);
    const invalid = [...settled.mixed].filter((rowKey) => blamed.has(rowKey));
    if (invalid.length > 0) {
      const allUnfit = new Set([...unfit, ...invalid]);
      return mergeAndCheck(step, overrides, context, allUnfit);
    }

    // Hold all needed resources that the files have removed, or else one that they have changed.
    const faulty = errors.flatMap(({ path }) => resourceKeyFromPath(path) ?? []);
    const { missing, changed } = findUsefulCopies(faulty, view, rows, held, copies);
    // Each call of `helps` uses up one try.
    const helps = (rowKey: string): boolean =>
      triesLeft-- > 0 && tryCombining([rowKey]).errors.length < errors.length;
    const toHold = missing.length > 0 ? missing : [changed.find(helps) ?? []].flat();
    for (const rowKey of toHold) held.set(rowKey, copies.get(rowKey));
    if (toHold.length > 0) continue;

    for (const [rowKey, reason] of blamed)
      suspended.set(rowKey, { row: rows.get(rowKey)!, reason });
    rows = rows.with(blamed.keys().map((rowKey) => [rowKey, undefined]));
    // The rows that are left may need other copies, or none.
    held.clear();
  }
}

/**
 * Lists the keys of the copies that may repair faulty overrides: those that `view` lacks
 * (`missing`), and those that differ from it (`changed`).
 */
function findUsefulCopies(
  faulty: readonly ResourceKey[],
  view: View,
  rows: Merged["rows"],
  held: Merged["held"],
  copies: Overrides["copies"],
) {
  // Only a resource that comes from the store can be repaired by a copy. The dependencies come in
  // levels, the nearest first.
  const fromStore = faulty.filter(
    (key) => rows.has(keyText(key)) || held.has(keyText(toWholeResourceKey(key))),
  );
  const candidates = listResourceDependencies(view, fromStore)
    .flatMap((level) => level.map(keyText).sort())
    .filter((rowKey) => copies.has(rowKey) && !held.has(rowKey) && !rows.has(rowKey));

  const readInView = (rowKey: string): string =>
    canonicalText(findValueInView(view, resourceKeyFromText(rowKey)));
  return {
    missing: candidates.filter((rowKey) => readInView(rowKey) === ""),
    changed: candidates.filter(
      (rowKey) => readInView(rowKey) !== canonicalText(copies.get(rowKey)),
    ),
  };
}

/**
 * Finds the rows that are nearest to each error, and maps their keys to the text of that error.
 * Example: for an error in a steered name, it takes the name's own row, or else the row of its
 * policy, or else the rows of that policy's pools. If no error leads to any row, all rows are
 * blamed.
 */
function blameRows({ errors, view }: Combined, rows: Merged["rows"]): ReadonlyMap<string, string> {
  // `rows.others` has all rows but those of steered names. The rows of endpoints are grouped with
  // their pool.
  const rowKeysByResource = Map.groupBy(rows.others.keys(), (rowKey) =>
    keyText(toWholeResourceKey(resourceKeyFromText(rowKey))),
  );
  const findRows = (key: ResourceKey): readonly string[] =>
    rowKeysByResource.get(keyText(key)) ?? (rows.has(keyText(key)) ? [keyText(key)] : []);

  const blamed = new Map<string, string>();
  for (const { path, detail } of errors) {
    const key = resourceKeyFromPath(path);
    const levels = key === null ? [] : [[key], ...listResourceDependencies(view, [key])];
    const nearest = levels.map((level) => level.flatMap(findRows)).find(({ length }) => length > 0);
    for (const rowKey of nearest ?? []) {
      // Of several errors, the alphabetically first is kept, so that the result does not depend on
      // their order (always-valid). "\uffff" sorts after any text.
      if (detail < (blamed.get(rowKey) ?? "\uffff")) blamed.set(rowKey, detail);
    }
  }
  if (blamed.size > 0) return blamed;

  const [first] = errors.map(({ detail }) => detail).sort();
  return new Map([...rows.keys()].map((rowKey) => [rowKey, first!]));
}

/**
 * Returns the copies that the store should keep: one of each resource of the files that a row
 * needs, directly or through others.
 */
export function listWantedCopies({
  files,
  view,
  rows,
  held,
}: Pick<Merged, "files" | "view" | "rows" | "held">): Overrides["copies"] {
  // The cached search knows no held copies, so it serves only if there are none.
  const search =
    held.size === 0
      ? findReferenceSearch(files.sections)(files.state.policies)
      : createReferenceSearch(files.sections, files.state.policies, held);
  const direct = search(rows);

  const copies = new Map<string, unknown>();
  for (const key of [direct, ...listResourceDependencies(view, direct)].flat()) {
    const isFromFiles = findValueInView(files, key) !== null || held.has(keyText(key));
    if (!isFromFiles) continue;

    const value = findValueInView(view, key);
    // A policy may leave out `map` if the files have only one. Its copy must name the map, since
    // the files may remove that map too.
    const map = key.kind === "policies" && findResource(files.state.policies, key.id)?.map;
    copies.set(keyText(key), map && isMapping(value) ? { map, ...value } : value);
  }
  return copies;
}

/**
 * Caches the search for each pair of sections and policies. `remembered` caches a function by its
 * argument.
 */
const findReferenceSearch = remembered((sections: Sections) =>
  remembered((policies: readonly Policy[]) => createReferenceSearch(sections, policies, new Map())),
);

/**
 * Creates a function that lists the resources of the files, and the held ones, that rows refer to.
 * Any other resource is a row itself, so its references are found there. Pages of rows that were
 * already searched are not read again.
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

  // Rows are kept in pages: steered names by zone in `names`, and all other kinds in `others`. The
  // result for each page is cached.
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

  return ({ others, names }) =>
    Array.from(
      new Set([...searchOthers(others.list), ...searchZones(names.list)]),
      resourceKeyFromText,
    );
}

/** One message for each change by API that the files override. */
export const listOverridden = (merged: Merged | null | undefined): string[] =>
  [...(merged?.conflicts.values() ?? [])].sort();

/** Returns one message for each way in which files and overrides do not fit. */
export function describeSteeringConflicts({
  files,
  view,
  held,
  suspended,
}: Merged): readonly string[] {
  const heldKeys = [...held.keys()].map(resourceKeyFromText);
  // Files without `maps` imply the built-in map. When the operator adds a first map, the built-in
  // one disappears and may be held. That is not reported, since the operator has removed nothing.
  const wasImplied = (key: ResourceKey): boolean =>
    key.kind === "maps" &&
    key.id === BUILTIN_MAP.id &&
    findValueInView(files, key) === null &&
    canonicalText(held.get(keyText(key))) === canonicalText(BUILTIN_MAP.value);

  const heldLines = heldKeys
    .filter((key) => !wasImplied(key))
    .map((key) => {
      const change = findValueInView(files, key) === null ? "remove" : "change";
      return `${resourceText(key)} stays as it was: the files ${change} it, but a change by API needs it`;
    });
  // The deletion of a pool speaks for those of its endpoints.
  const isOfDeletedPool = (key: ResourceKey): boolean =>
    key.kind === "endpoints" && suspended.get(keyText(toWholeResourceKey(key)))?.row.value === null;
  const suspendedLines = [...suspended]
    .filter(([text]) => !isOfDeletedPool(resourceKeyFromText(text)))
    .map(
      ([text, { reason }]) =>
        `the change of ${resourceText(resourceKeyFromText(text))} by API is not served: ${reason}`,
    );
  const loadLines = [...view.sections.pools]
    .filter(([, pool]) => lacksLoad(view, pool))
    .map(
      ([id]) =>
        `pool ${id} is served without load data, because the files no longer define its load`,
    );
  return [...heldLines, ...suspendedLines, ...loadLines].sort();
}
