// SPDX-License-Identifier: Apache-2.0
/**
 * The steered names of a zone. A few of them are a list of rows. More are a packed map by owner, because a
 * zone may have a million, and they are kept, saved and sent to other threads.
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
import type { SteeredName, SteeredNames, Steering, Zone } from "./types.ts";

/** Owners of the longest list of rows. */
const PLAIN_MAX = 16;

/** So many names are saved as rows, which earlier releases can read. With more, each save would take too long. */
export const RELEASED_NAMES_MAX = 20_000;

export function isPacked(names: SteeredNames): names is PackedMap<Steering> {
  return names.length > 0 && "keys" in names[0]!;
}

export function packedNames(names: SteeredNames): PackedMap<Steering> {
  if (isPacked(names)) return names;
  return packEntries<Steering>(
    (add) => {
      for (const { owner, ...row } of names) add(owner, [row]);
    },
    (earlier, later) => [...earlier, ...later],
  );
}

/** In the form that suits their number. Rows must be sorted by owner. */
export function compactNames(names: SteeredNames): SteeredNames {
  if (!isPacked(names) && names.length <= PLAIN_MAX) return names;
  const packed = packedNames(names);
  return sizeOf(packed) <= PLAIN_MAX ? [...namesIn(packed)] : packed;
}

/** The zones as earlier releases can read them; null if they have too many names for that. */
export function unpackedZones(zones: readonly Zone[]): readonly Zone[] | null {
  const count = zones.reduce(
    (sum, { steered }) => sum + (isPacked(steered) ? sizeOf(steered) : 0),
    0,
  );
  if (count > RELEASED_NAMES_MAX) return null;
  return count === 0
    ? zones
    : zones.map((zone) =>
        isPacked(zone.steered) ? { ...zone, steered: [...namesIn(zone.steered)] } : zone,
      );
}

export function packedZones(zones: readonly Zone[]): readonly Zone[] {
  return zones.map((zone) => {
    const steered = compactNames(zone.steered);
    return steered === zone.steered ? zone : { ...zone, steered };
  });
}

export const rowsOf = (owner: string, steering: Steering = []): SteeredName[] =>
  steering.map((row) => ({ owner, ...row }));

export function* namesIn(names: SteeredNames): Generator<SteeredName> {
  if (!isPacked(names)) yield* names;
  else for (const [owner, steering] of entriesOf(names)) yield* rowsOf(owner, steering);
}

export function namesAt(names: SteeredNames, owner: string): readonly SteeredName[] {
  if (isPacked(names)) return rowsOf(owner, lookUp(names, owner));
  return names.filter((one) => one.owner === owner);
}

/** Owners that end in `.${name}`: all below the name, and any with an escaped dot there. */
export function ownersBelow(names: SteeredNames, name: string): readonly string[] {
  const end = name === "." ? name : `.${name}`;
  return packedNames(names)
    .filter(({ keys }) => keys.includes(`${end}\n`))
    .flatMap((page) => keysOfPage(page).filter((owner) => owner.endsWith(end)));
}

/** Of rows, as `namesIn` gives them. */
export function countNames(names: SteeredNames): number {
  if (!isPacked(names)) return names.length;
  let count = 0;
  for (const { values, valueAt } of names) {
    if (values.every(({ length }) => length === 1)) count += valueAt.length;
    else for (let i = 0; i < valueAt.length; i += 1) count += values[valueAt.charCodeAt(i)]!.length;
  }
  return count;
}

/** Rows without their owners: each that occurs, at least once. */
export function steeringIn(names: SteeredNames): Steering {
  return isPacked(names) ? [...valuesOf(names)].flat() : names;
}

export function policiesIn(names: SteeredNames): readonly string[] {
  if (!isPacked(names)) return [...new Set(names.map(({ policy }) => policy))];

  const ids = new Set<string>();
  for (const page of names) for (const id of listPoliciesOfPage(page)) ids.add(id);
  return [...ids];
}

const listPoliciesOfPage = remembered(({ values }: Page<Steering>) =>
  values.flat().map(({ policy }) => policy),
);

const answersAlike = (a: Steering, b: Steering): boolean => sameValue(a, b, "isFromApi");

/** The owners that are answered differently. Where a name comes from does not count. */
export function changedNames(
  before: SteeredNames,
  after: SteeredNames,
): IteratorObject<Difference<Steering>> {
  if (before === after) return [].values();
  return differences(packedNames(before), packedNames(after), answersAlike);
}

export function sameNames(a: SteeredNames, b: SteeredNames): boolean {
  if (!isPacked(a) && !isPacked(b)) return answersAlike(a, b);
  return changedNames(a, b).next().done === true;
}

/** `changes`: all rows of some owners. An owner without rows is removed. */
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
  return entries.size === 0 ? names : compactNames(withEntries(packedNames(names), entries));
}

/** Some owners of two versions, which stand for all. */
export interface NameSample {
  /** By zone and owner. */
  readonly names: readonly [before: SteeredName[], after: SteeredName[]];
  /** For some of the owners: how many others are like it in both versions, and are left out. */
  readonly more: ReadonlyMap<string, number>;
}

type Zones = Iterable<{ readonly apex: string; readonly steered: SteeredNames }>;

/**
 * All owners that have changed, and of the others `alikeMax` for each way in which a zone steers them, if that
 * `isWanted`. `hasWanted` tells the same of a whole page.
 */
export function sampleNames(
  before: Zones,
  after: Zones,
  alikeMax: number,
  isWanted: (steering: Steering) => boolean = () => true,
  hasWanted = ({ values }: Page<Steering>): boolean => values.some(isWanted),
): NameSample {
  const [olds, news] = [before, after].map((zones) => {
    const steering = Iterator.from(zones).filter(({ steered }) => steered.length > 0);
    return new Map(steering.map(({ apex, steered }) => [apex, steered]));
  });
  const names: NameSample["names"] = [[], []];
  const more = new Map<string, number>();
  for (const apex of [...new Set([...olds!.keys(), ...news!.keys()])].sort()) {
    const old = olds!.get(apex) ?? [];
    const taken = [...changedNames(old, news!.get(apex) ?? [])];
    const changed = new Set(taken.map(([owner]) => owner));
    const pages = packedNames(old).filter((page) => hasWanted(page));
    for (const { value: steering, keys: owners, count } of groupKeys(pages, alikeMax, changed)) {
      if (!isWanted(steering)) continue;

      for (const owner of owners) taken.push([owner, steering, steering]);
      if (count > owners.length) more.set(owners[0]!, count - owners.length);
    }
    for (const [owner, was, is] of taken.sort(([a], [b]) => (a < b ? -1 : 1))) {
      names[0].push(...rowsOf(owner, was));
      names[1].push(...rowsOf(owner, is));
    }
  }
  return { names, more };
}
