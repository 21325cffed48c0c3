// SPDX-License-Identifier: Apache-2.0
/**
 * An index of the steered owners of a zone: the names at which a policy, and not a record, answers
 * some types. It is kept in typed arrays like the records (value.ts), with a hash table for lookup
 * by name.
 *
 * A "row" is one policy with its types, and a "kind" is the list of rows of an owner. Many owners
 * have the same kind, so each stores only an index into `kinds`.
 */
import { mixHash, nameHash } from "../../base/common/hash.ts";
import { compareOctets } from "../../base/common/octets.ts";
import { Type } from "../protocol/iana.ts";
import { lowerName } from "../protocol/names.ts";
import type { MakeBuffer } from "./owner-index.ts";
import type { SteeredOwner } from "./value.ts";

/** The policies and types of one owner. It is empty if the owner is not steered. */
export type SteeredKind = readonly Omit<SteeredOwner, "owner">[];

/** Plain data. Each owner is in it once. */
export interface SteeredIndex {
  readonly count: number;
  /** Owner i has `octets[starts[i], starts[i + 1])`: lower-case wire form, absolute. */
  readonly octets: Uint8Array;
  readonly starts: Uint32Array;
  /** The `nameHash` of each owner. */
  readonly hashes: Int32Array;
  /** For each owner an index into `kinds`. */
  readonly kindOf: Uint32Array;
  readonly kinds: readonly SteeredKind[];
  /** An open-addressed hash: the number of an owner + 1, or zero. */
  readonly slots: Uint32Array;
}

/** An index, or a plain list where there are few owners. */
export type Steered = SteeredIndex | readonly SteeredOwner[];

/** Writes an owner into `octets` at `at`, and gives its size. */
export type WriteOwner = (octets: Uint8Array, at: number) => number;

/**
 * Builds an index. `fill` must call `add` for exactly `count` different owners, of at most `size`
 * octets together. Owners share an entry of `kinds` if they pass the same array. `make` allocates
 * the memory.
 */
export function buildSteeredIndex(
  { count, size }: { readonly count: number; readonly size: number },
  fill: (add: (write: WriteOwner, kind: SteeredKind) => void) => void,
  make: MakeBuffer = (length) => new ArrayBuffer(length),
): SteeredIndex {
  // A power of two that keeps the table at most two thirds full.
  const slotCount = 2 ** Math.ceil(Math.log2(count * 1.5 + 1));
  // One buffer holds four arrays of 32-bit words, and then the names.
  const buffer = make((3 * count + 1 + slotCount) * 4 + size);
  const starts = new Uint32Array(buffer, 0, count + 1);
  const hashes = new Int32Array(buffer, starts.byteLength, count);
  const kindOf = new Uint32Array(buffer, hashes.byteOffset + count * 4, count);
  const slots = new Uint32Array(buffer, kindOf.byteOffset + count * 4, slotCount);
  const octets = new Uint8Array(buffer, slots.byteOffset + slotCount * 4, size);

  const kindNumbers = new Map<SteeredKind, number>();
  let nextOwner = 0;
  fill((write, kind) => {
    const at = starts[nextOwner]!;
    const ownerSize = write(octets, at);
    if (!kindNumbers.has(kind)) kindNumbers.set(kind, kindNumbers.size);
    kindOf[nextOwner] = kindNumbers.get(kind)!;
    hashes[nextOwner] = nameHash(octets, at, ownerSize);
    nextOwner += 1;
    starts[nextOwner] = at + ownerSize;
  });

  for (let owner = 0; owner < count; owner += 1) {
    let slot = mixHash(hashes[owner]!) & (slotCount - 1);
    while (slots[slot] !== 0) slot = (slot + 1) & (slotCount - 1);
    slots[slot] = owner + 1;
  }
  return { count, octets, starts, hashes, kindOf, kinds: [...kindNumbers.keys()], slots };
}

const NOTHING_STEERED = buildSteeredIndex({ count: 0, size: 0 }, () => {});

export function indexSteered(steered: Steered): SteeredIndex {
  if ("slots" in steered) return steered;
  if (steered.length === 0) return NOTHING_STEERED;
  const byOwner = Map.groupBy(steered, ({ owner }) => String.fromCharCode(...lowerName(owner)));
  const size = steered.reduce((sum, { owner }) => sum + owner.length, 0);
  return buildSteeredIndex({ count: byOwner.size, size }, (add) => {
    for (const rows of byOwner.values()) {
      const kind = rows.map(({ owner: _owner, ...row }) => row);
      add(createNameWriter(lowerName(rows[0]!.owner)), kind);
    }
  });
}

/** Returns a new index with `rows` added. Their owners must be in lower case. */
export function withSteered(
  index: SteeredIndex,
  rows: readonly SteeredOwner[],
  make?: MakeBuffer,
): SteeredIndex {
  const addedIndex = indexSteered(rows);
  const owners: [Uint8Array, SteeredKind][] = [];
  // First the old owners that get no new row, unchanged. Then the owners with new rows, each with
  // its old rows in front.
  for (const source of [index, addedIndex]) {
    for (let owner = 0; owner < source.count; owner += 1) {
      const name = steeredName(source, owner);
      const [kind, addedKind] = [source.kinds[source.kindOf[owner]!]!, kindAt(addedIndex, name)];
      if (source === addedIndex) owners.push([name, [...kindAt(index, name), ...kind]]);
      else if (addedKind.length === 0) owners.push([name, kind]);
    }
  }

  const size = index.octets.length + addedIndex.octets.length;
  const fill: Parameters<typeof buildSteeredIndex>[1] = (add) => {
    for (const [name, kind] of owners) add(createNameWriter(name), kind);
  };
  return buildSteeredIndex({ count: owners.length, size }, fill, make);
}

function createNameWriter(name: Uint8Array): WriteOwner {
  return (octets, at) => {
    octets.set(name, at);
    return name.length;
  };
}

/** Returns the name of an owner, as a view of the index. */
export function steeredName({ octets, starts }: SteeredIndex, owner: number): Uint8Array {
  return octets.subarray(starts[owner], starts[owner + 1]);
}

/** Looks up the kind of a lower-case name. It is empty if the name is not steered. */
export function kindAt(index: SteeredIndex, name: Uint8Array): SteeredKind {
  if (index.count === 0) return [];

  const { octets, starts, slots } = index;
  const mask = slots.length - 1;
  let slot = mixHash(nameHash(name, 0, name.length)) & mask;
  for (; slots[slot] !== 0; slot = (slot + 1) & mask) {
    const owner = slots[slot]! - 1;
    const at = starts[owner]!;
    const order = compareOctets(octets, at, starts[owner + 1]! - at, name, 0, name.length);
    if (order === 0) return index.kinds[index.kindOf[owner]!]!;
  }
  return [];
}

/** Lists the types of a kind, without duplicates. */
export function typesOfKind(kind: SteeredKind): readonly number[] {
  return kind.length === 1 ? kind[0]!.types : [...new Set(kind.flatMap(({ types }) => types))];
}

/** Which types are steered at which owner, over all policies. */
export interface SteeredTypes {
  /** Whether A or AAAA of a lower-case name is steered. */
  hasAddress(name: Uint8Array): boolean;
  /** The policies that claim a type of an owner, in order. */
  policiesOf(name: Uint8Array, type: number): readonly string[];
  /** All steered types of an owner. */
  typesOf(name: Uint8Array): readonly number[];
}

export function createSteeredTypes(steered: Steered): SteeredTypes {
  const index = indexSteered(steered);
  const typesOf = (name: Uint8Array): readonly number[] =>
    index.count === 0 ? [] : typesOfKind(kindAt(index, name));
  return {
    hasAddress: (name) => typesOf(name).some((type) => type === Type.A || type === Type.AAAA),
    policiesOf: (name, type) =>
      kindAt(index, name).flatMap(({ types, policy }) => (types.includes(type) ? policy : [])),
    typesOf,
  };
}
