// SPDX-License-Identifier: Apache-2.0
/**
 * Reads, compares and changes the steered names of a zone (`SteeredNames`), which have two forms. A
 * few names are a plain list of *rows*, each with owner, types and policy. More are a packed map by
 * owner, because a zone may have a million, and they are kept in memory, saved and sent to other
 * threads. A packed map is a list of *pages*. In a page, `keys` is one string with a newline after
 * each owner, `values` has the distinct values, and `valueAt` has one character for each owner,
 * whose code is an index into `values`. A value is a `Steering`: the owner's rows without the
 * owner.
 *
 * Both forms are arrays that are empty without names, and every function here takes either.
 */
import {
  type Difference,
  differences,
  entriesOf,
  groupKeys,
  keysOfPage,
  lookUp,
  type PackedMap,
  type Page,
  packEntries,
  sizeOf,
  valuesOf,
  withEntries,
} from "../../base/common/packed-map.ts";
import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { SteeredName, SteeredNames, Steering } from "./types.ts";

/** The most owners that are kept as a plain list. */
const PLAIN_MAX = 16;

export function isPacked(names: SteeredNames): names is PackedMap<Steering> {
  // Only a page has `keys`. An empty array counts as plain.
  return names.length > 0 && "keys" in names[0]!;
}

export function toPackedNames(names: SteeredNames): PackedMap<Steering> {
  if (isPacked(names)) return names;
  // The second function joins the rows of an owner that is added several times.
  return packEntries<Steering>(
    (add) => {
      for (const { owner, ...row } of names) add(owner, [row]);
    },
    (earlier, later) => [...earlier, ...later],
  );
}

/** Converts the names to the form that suits their number. Rows must be sorted by owner. */
export function compactNames(names: SteeredNames): SteeredNames {
  if (!isPacked(names) && names.length <= PLAIN_MAX) return names;
  const packed = toPackedNames(names);
  return sizeOf(packed) <= PLAIN_MAX ? [...iterateSteeredNames(packed)] : packed;
}

export const steeringToRows = (owner: string, steering: Steering = []): SteeredName[] =>
  steering.map((row) => ({ owner, ...row }));

export function* iterateSteeredNames(names: SteeredNames): Generator<SteeredName> {
  if (!isPacked(names)) yield* names;
  else for (const [owner, steering] of entriesOf(names)) yield* steeringToRows(owner, steering);
}

export function findSteeredRows(names: SteeredNames, owner: string): readonly SteeredName[] {
  if (isPacked(names)) return steeringToRows(owner, lookUp(names, owner));
  return names.filter((row) => row.owner === owner);
}

/**
 * Lists the owners that end in `.${name}`: all below the name, and any that have an escaped dot
 * there.
 */
export function listOwnersBelow(names: SteeredNames, name: string): readonly string[] {
  const suffix = name === "." ? name : `.${name}`;
  // A search in the whole text of a page skips the pages without such an owner.
  return toPackedNames(names)
    .filter(({ keys }) => keys.includes(`${suffix}\n`))
    .flatMap((page) => keysOfPage(page).filter((owner) => owner.endsWith(suffix)));
}

/** Counts the rows. An owner with several policies counts several times. */
export function countNames(names: SteeredNames): number {
  if (!isPacked(names)) return names.length;
  let count = 0;
  for (const { values, valueAt } of names) {
    // If every value has one row, the page has as many rows as owners.
    if (values.every(({ length }) => length === 1)) count += valueAt.length;
    else for (let i = 0; i < valueAt.length; i += 1) count += values[valueAt.charCodeAt(i)]!.length;
  }
  return count;
}

/** Lists each combination of types and policy that occurs, at least once. */
export function listSteeringRows(names: SteeredNames): Steering {
  return isPacked(names) ? [...valuesOf(names)].flat() : names;
}

export function listSteeredPolicyIds(names: SteeredNames): readonly string[] {
  if (!isPacked(names)) return [...new Set(names.map(({ policy }) => policy))];

  const ids = new Set<string>();
  for (const page of names) for (const id of listPoliciesOfPage(page)) ids.add(id);
  return [...ids];
}

const listPoliciesOfPage = remembered(({ values }: Page<Steering>) =>
  values.flat().map(({ policy }) => policy),
);

/** Compares two values, but ignores their field `isFromApi`. */
const answersAlike = (a: Steering, b: Steering): boolean => sameValue(a, b, "isFromApi");

/**
 * Lists the owners that are answered differently. Whether a name comes from the API or a file is
 * ignored.
 */
export function diffSteeredNames(
  before: SteeredNames,
  after: SteeredNames,
): IteratorObject<Difference<Steering>> {
  if (before === after) return [].values();
  return differences(toPackedNames(before), toPackedNames(after), answersAlike);
}

export function sameNames(a: SteeredNames, b: SteeredNames): boolean {
  if (!isPacked(a) && !isPacked(b)) return answersAlike(a, b);
  return diffSteeredNames(a, b).next().done === true;
}

/** Replaces all rows of the owners in `changes`. An owner without rows is removed. */
export function withNames(
  names: SteeredNames,
  changes: Iterable<readonly [owner: string, rows: Steering]>,
): SteeredNames {
  const entries = new Map<string, Steering | undefined>();
  for (const [owner, rows] of changes) {
    const steering = rows.map(({ types, policy, isFromApi }) => {
      return { types, policy, ...(isFromApi && { isFromApi }) };
    });
    entries.set(owner, rows.length === 0 ? undefined : steering);
  }
  return entries.size === 0 ? names : compactNames(withEntries(toPackedNames(names), entries));
}

/** A representative sample of the steered names of two versions of a configuration. */
export interface NameSample {
  /** Sorted by zone and owner. */
  readonly names: readonly [before: SteeredName[], after: SteeredName[]];
  /**
   * For some of the owners: how many others are steered in the same way in both versions, and were
   * left out.
   */
  readonly more: ReadonlyMap<string, number>;
}

type Zones = Iterable<{ readonly apex: string; readonly steered: SteeredNames }>;

/**
 * Picks all owners that have changed. Of the unchanged owners of a zone, it picks up to `alikeMax`
 * for each distinct `Steering` that `isWanted` accepts. `hasWanted` is the same test for a whole
 * page.
 */
export function sampleNames(
  before: Zones,
  after: Zones,
  alikeMax: number,
  isWanted: (steering: Steering) => boolean = () => true,
  hasWanted = ({ values }: Page<Steering>): boolean => values.some(isWanted),
): NameSample {
  const [oldByApex, newByApex] = [before, after].map((zones) => {
    const steeredZones = Iterator.from(zones).filter(({ steered }) => steered.length > 0);
    return new Map(steeredZones.map(({ apex, steered }) => [apex, steered]));
  });

  const names: NameSample["names"] = [[], []];
  const more = new Map<string, number>();
  for (const apex of [...new Set([...oldByApex!.keys(), ...newByApex!.keys()])].sort()) {
    const old = oldByApex!.get(apex) ?? [];
    // Each entry is an owner, its old steering and its new one.
    const sampled = [...diffSteeredNames(old, newByApex!.get(apex) ?? [])];
    const changed = new Set(sampled.map(([owner]) => owner));

    const pages = toPackedNames(old).filter((page) => hasWanted(page));
    // Groups the unchanged owners by their steering. `count` is the size of a group, of which
    // `owners` are the first.
    for (const { value: steering, keys: owners, count } of groupKeys(pages, alikeMax, changed)) {
      if (!isWanted(steering)) continue;

      for (const owner of owners) sampled.push([owner, steering, steering]);
      if (count > owners.length) more.set(owners[0]!, count - owners.length);
    }

    for (const [owner, oldSteering, newSteering] of sampled.sort(([a], [b]) => (a < b ? -1 : 1))) {
      names[0].push(...steeringToRows(owner, oldSteering));
      names[1].push(...steeringToRows(owner, newSteering));
    }
  }
  return { names, more };
}
