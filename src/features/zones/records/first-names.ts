// SPDX-License-Identifier: Apache-2.0
/**
 * Selects the names for one page of a sorted list: the first `count` names from a cursor on. The
 * names arrive in any order, and at most twice that many are kept in memory.
 *
 * Names are compared label by label from the right, as in DNS, so the apex is first and a name
 * precedes those below it. Numeric labels come first and in numeric order, which suits reverse
 * zones.
 */
import { LABELS_MAX, NAME_SIZE_MAX } from "../../../dns/protocol/names.ts";
import { type OwnerPlace, ownerPlaceToName } from "./record-match.ts";

export interface FirstNames {
  /**
   * Whether the name would be among the first ones so far. Most names are not, and cause no
   * allocation.
   */
  wants(owner: OwnerPlace): boolean;
  /** Keeps the name that `wants` has just accepted. */
  take(owner: OwnerPlace): void;
  /** Returns the first names, sorted and without duplicates. */
  names(): readonly Uint8Array[];
}

/** Begins a non-numeric label in a sort key. It is greater than the length of any label. */
const NON_NUMERIC_LABEL = 100;

/** `from` is the first name that may be selected. It is in the zone and in lower case. */
export function createFirstNames(apex: Uint8Array, from: Uint8Array, count: number): FirstNames {
  // `key` holds the sort key of the name that `wants` saw last; `labelStarts` is scratch space.
  const key = new Uint16Array(2 * NAME_SIZE_MAX);
  const labelStarts = new Uint8Array(LABELS_MAX);
  let keySize = writeSortKey(
    { octets: from, at: 0, size: from.length - apex.length },
    key,
    labelStarts,
  );
  const keyText = (): string => String.fromCharCode(...key.subarray(0, keySize));
  const compareTo = (other: string): number => {
    for (let i = 0; i < keySize && i < other.length; i += 1)
      if (key[i] !== other.charCodeAt(i)) return key[i]! - other.charCodeAt(i);
    return keySize - other.length;
  };

  const lowerBound = keyText();
  let upperBound: string | null = null;
  const kept = new Map<string, Uint8Array>();
  // Drops all but the first `count` names, lowers the upper bound, and returns the sorted keys.
  const trimKept = (): readonly string[] => {
    const keys = [...kept.keys()].sort();
    for (const droppedKey of keys.splice(count)) kept.delete(droppedKey);
    if (keys.length === count) upperBound = keys.at(-1)!;
    return keys;
  };

  return {
    wants(owner) {
      keySize = writeSortKey(owner, key, labelStarts);
      return (upperBound === null || compareTo(upperBound) < 0) && compareTo(lowerBound) >= 0;
    },
    take(owner) {
      if (kept.set(keyText(), ownerPlaceToName(owner, apex)).size === 2 * count) trimKept();
    },
    names: () => trimKept().map((keptKey) => kept.get(keptKey)!),
  };
}

/**
 * Writes the sort key of a name into `key`, and returns its size. For each label, from the right,
 * the key has the label's length (or `NON_NUMERIC_LABEL`), its octets plus one, and a zero. So a
 * shorter number sorts before a longer one.
 */
function writeSortKey(
  { octets, at, size }: OwnerPlace,
  key: Uint16Array,
  labelStarts: Uint8Array,
): number {
  let labelCount = 0;
  for (let i = 0; i < size; i += 1 + octets[at + i]!) labelStarts[labelCount++] = i;

  let keySize = 0;
  while (labelCount > 0) {
    const label = at + labelStarts[--labelCount]!;
    const head = keySize++;
    key[head] = octets[label]!;
    for (let i = 1; i <= octets[label]!; i += 1) {
      const octet = octets[label + i]!;
      if (octet < 0x30 || octet > 0x39) key[head] = NON_NUMERIC_LABEL;
      key[keySize++] = octet + 1;
    }
    key[keySize++] = 0;
  }
  return keySize;
}
