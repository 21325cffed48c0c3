// SPDX-License-Identifier: Apache-2.0
/**
 * Combines files and overrides to a valid state, also after an edit of the files that does not fit
 * the overrides. Such an edit is not refused, because a server that starts has nothing to fall back on.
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
import { resourceOf } from "../../../steering/resource/changes.ts";
import {
  type CombineContext,
  type Combined,
  combine,
} from "../../../steering/resource/overlay/combine.ts";
import {
  keyAt,
  keyOf,
  keyText,
  type Override,
  type Overrides,
  type ResourceKey,
  resourceText,
  wholeOf,
} from "../../../steering/resource/overlay/keys.ts";
import { lacksLoad } from "../../../steering/resource/overlay/lists.ts";
import {
  dependenciesOf,
  referencesOf,
  type Sections,
  type View,
  valueIn,
  withOverrides,
} from "../../../steering/resource/overlay/view.ts";
import type { Policy } from "../../../steering/resource/types.ts";
import {
  BUILTIN_MAP,
  canonicalText,
  isMapping,
  type WrittenSection,
} from "../../../steering/resource/written.ts";
import { type Settled, settle } from "./settle.ts";

export interface Merged extends Combined, Settled {
  readonly files: View;
  /** By key. `rows` has only the others. */
  readonly suspended: ReadonlyMap<string, { readonly row: Override; readonly reason: string }>;
  /** By key: the copies that are served. */
  readonly held: ReadonlyMap<string, unknown>;
}

/** So many copies are tried in the place of resources that the files have changed. Each try checks the whole state. */
const TRIES_MAX = 16;

/** `revision`: that of the files in a cluster. `unfit`: mixed rows that an earlier pass has found invalid. */
export function merge(
  files: View,
  overrides: Overrides,
  revision: number | undefined,
  context: CombineContext,
  unfit: ReadonlySet<string> = new Set(),
): Merged {
  const { rows: stored, copies, inExport } = overrides;
  const settled = settle(files, stored, revision, unfit, inExport);
  let { rows } = settled;
  const suspended = new Map<string, { row: Override; reason: string }>();
  const held = new Map<string, unknown>();
  const tryCombining = (alsoHeld: readonly string[] = []): Combined => {
    const all = new Map([...held, ...alsoHeld.map((text) => [text, copies.get(text)] as const)]);
    return combine(files, withOverrides(files, rows, all), context);
  };

  // Each pass holds further copies or suspends further rows, until no error is left.
  let triesLeft = TRIES_MAX;
  for (;;) {
    const combined = tryCombining();
    const { errors, view } = combined;
    if (errors.length === 0 || rows.size + held.size === 0) {
      return { ...settled, ...combined, files, rows, suspended, held };
    }

    // Fields that are valid on each side, but not together, are a conflict too.
    const blamed = blameRows(combined, rows);
    const invalid = [...settled.mixed].filter((text) => blamed.has(text));
    if (invalid.length > 0) {
      const all = new Set([...unfit, ...invalid]);
      return merge(files, overrides, revision, context, all);
    }

    // Hold all needed resources that the files have removed, or else one that they have changed.
    const faulty = errors.flatMap(({ path }) => keyAt(path) ?? []);
    const { missing, changed } = findUsefulCopies(faulty, view, rows, held, copies);
    const helps = (text: string): boolean =>
      triesLeft-- > 0 && tryCombining([text]).errors.length < errors.length;
    const toHold = missing.length > 0 ? missing : [changed.find(helps) ?? []].flat();
    for (const text of toHold) held.set(text, copies.get(text));
    if (toHold.length > 0) continue;

    // No copy helps.
    for (const [text, reason] of blamed) suspended.set(text, { row: rows.get(text)!, reason });
    rows = rows.with(blamed.keys().map((text) => [text, undefined]));
    // The rows that are left may need other copies, or none.
    held.clear();
  }
}

/** Keys of the copies that may help faulty overrides, and that differ from what `view` has. */
function findUsefulCopies(
  faulty: readonly ResourceKey[],
  view: View,
  rows: Merged["rows"],
  held: Merged["held"],
  copies: Overrides["copies"],
) {
  const fromStore = faulty.filter(
    (key) => rows.has(keyText(key)) || held.has(keyText(wholeOf(key))),
  );
  const candidates = dependenciesOf(view, fromStore)
    .flatMap((level) => level.map(keyText).sort())
    .filter((text) => copies.has(text) && !held.has(text) && !rows.has(text));

  const readInView = (text: string): string => canonicalText(valueIn(view, keyOf(text)));
  return {
    missing: candidates.filter((text) => readInView(text) === ""),
    changed: candidates.filter((text) => readInView(text) !== canonicalText(copies.get(text))),
  };
}

/**
 * By key: the rows that are nearest to each error, with that error. For a faulty name that is its own row, else the
 * row of its policy, else those of the pools. If no error leads to any row, all rows are blamed.
 */
function blameRows({ errors, view }: Combined, rows: Merged["rows"]): ReadonlyMap<string, string> {
  const byWhole = Map.groupBy(rows.others.keys(), (text) => keyText(wholeOf(keyOf(text))));
  const findRows = (key: ResourceKey): readonly string[] =>
    byWhole.get(keyText(key)) ?? (rows.has(keyText(key)) ? [keyText(key)] : []);

  const blamed = new Map<string, string>();
  for (const { path, detail } of errors) {
    const key = keyAt(path);
    const levels = key === null ? [] : [[key], ...dependenciesOf(view, [key])];
    const nearest = levels.map((level) => level.flatMap(findRows)).find(({ length }) => length > 0);
    for (const text of nearest ?? []) {
      // always-valid: of several errors the first in the alphabet is kept, whatever their order.
      if (detail < (blamed.get(text) ?? "\uffff")) blamed.set(text, detail);
    }
  }
  if (blamed.size > 0) return blamed;

  const [first] = errors.map(({ detail }) => detail).sort();
  return new Map([...rows.keys()].map((text) => [text, first!]));
}

/** The copies that the store is to have: of each resource of the files that a row needs, directly or through others. */
export function wantedCopies({
  files,
  view,
  rows,
  held,
}: Pick<Merged, "files" | "view" | "rows" | "held">): Overrides["copies"] {
  const search =
    held.size === 0
      ? findReferenceSearch(files.sections)(files.state.policies)
      : createReferenceSearch(files.sections, files.state.policies, held);
  const direct = search(rows);

  const copies = new Map<string, unknown>();
  for (const key of [direct, ...dependenciesOf(view, direct)].flat()) {
    const isOfFiles = valueIn(files, key) !== null || held.has(keyText(key));
    if (!isOfFiles) continue;

    const value = valueIn(view, key);
    // A policy need not name the only map of the files. Its copy must, since that map may be removed too.
    const map = key.kind === "policies" && resourceOf(files.state.policies, key.id)?.map;
    copies.set(keyText(key), map && isMapping(value) ? { map, ...value } : value);
  }
  return copies;
}

const findReferenceSearch = remembered((sections: Sections) =>
  remembered((policies: readonly Policy[]) => createReferenceSearch(sections, policies, new Map())),
);

/**
 * Gives the resources of the files, and the held ones, that rows name. Any other resource is a row itself, so what it
 * names is found there. Pages of rows that it has seen are not read again.
 */
function createReferenceSearch(
  sections: Sections,
  policies: readonly Policy[],
  held: Merged["held"],
): (rows: Merged["rows"]) => ResourceKey[] {
  const isOfFiles = (key: ResourceKey): boolean =>
    sections[key.kind as WrittenSection].has(key.id) || held.has(keyText(key));
  const listNamed = (key: ResourceKey, { value }: Override): string[] =>
    referencesOf({ state: { policies } }, key, value).filter(isOfFiles).map(keyText);

  const searchRow = remembered(([text, row]: Entry<Override>) => listNamed(keyOf(text), row));
  const searchOthers = createPageSearch((rows: readonly Entry<Override>[]) => [
    ...new Set(rows.flatMap((row) => searchRow(row))),
  ]);
  const searchNames = remembered(({ values }: Page<Override>) =>
    values.flatMap((row) => listNamed({ kind: "names", parent: "", id: "" }, row)),
  );
  const searchZones = createPageSearch((zones: readonly Entry<PackedMap<Override>>[]) => [
    ...new Set(zones.flatMap(([, pages]) => pages.flatMap((page) => searchNames(page)))),
  ]);

  return ({ others, names }) =>
    Array.from(new Set([...searchOthers(others.list), ...searchZones(names.list)]), keyOf);
}

/** One line for each way in which files and overrides do not fit. */
export function conflictLines({ files, view, held, suspended }: Merged): readonly string[] {
  const heldKeys = [...held.keys()].map(keyOf);
  // Files without `maps` imply the built-in map. Their first map ends that, but the operator has removed nothing.
  const wasImplied = (key: ResourceKey): boolean =>
    key.kind === "maps" &&
    key.id === BUILTIN_MAP.id &&
    valueIn(files, key) === null &&
    canonicalText(held.get(keyText(key))) === canonicalText(BUILTIN_MAP.value);

  const ofHeld = heldKeys
    .filter((key) => !wasImplied(key))
    .map((key) => {
      const change = valueIn(files, key) === null ? "remove" : "change";
      return `${resourceText(key)} stays as it was: the files ${change} it, but a change by API needs it`;
    });
  const ofSuspended = [...suspended].map(
    ([text, { reason }]) =>
      `the change of ${resourceText(keyOf(text))} by API is not served: ${reason}`,
  );
  const ofLoads = [...view.sections.pools]
    .filter(([, pool]) => lacksLoad(view, pool))
    .map(
      ([id]) =>
        `pool ${id} is served without load data, because the files no longer define its load`,
    );
  return [...ofHeld, ...ofSuspended, ...ofLoads].sort();
}
