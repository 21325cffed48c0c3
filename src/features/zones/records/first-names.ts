// SPDX-License-Identifier: Apache-2.0
/**
 * Picks the first names after a cursor from names that come in any order, and keeps only those.
 *
 * The order is that of DNS, label by label from the right, so the apex is first and a name stands before
 * those below it. Labels of digits come first and by their value, as people read reverse zones.
 */
import { LABELS_MAX, NAME_SIZE_MAX } from "../../../dns/protocol/names.ts";
import { type OwnerPlace, wholeName } from "./record-match.ts";

export interface FirstNames {
  /** Whether it would be among the first ones so far. Most names are not, and cost no memory. */
  wants(owner: OwnerPlace): boolean;
  /** The name that `wants` has just accepted. */
  take(owner: OwnerPlace): void;
  /** In order, each once. */
  names(): readonly Uint8Array[];
}

/** In a key: above the size of any label of digits. */
const NO_NUMBER = 100;

/** `from`: the least name that is wanted, in the zone and in lower case. */
export function createFirstNames(apex: Uint8Array, from: Uint8Array, count: number): FirstNames {
  const key = new Uint16Array(2 * NAME_SIZE_MAX);
  const starts = new Uint8Array(LABELS_MAX);
  let keySize = writeKey({ octets: from, at: 0, size: from.length - apex.length }, key, starts);
  const keyText = (): string => String.fromCharCode(...key.subarray(0, keySize));
  const compareTo = (other: string): number => {
    for (let i = 0; i < keySize && i < other.length; i += 1)
      if (key[i] !== other.charCodeAt(i)) return key[i]! - other.charCodeAt(i);
    return keySize - other.length;
  };
  const least = keyText();
  let greatest: string | null = null;
  const kept = new Map<string, Uint8Array>();
  const cut = (): readonly string[] => {
    const keys = [...kept.keys()].sort();
    for (const one of keys.splice(count)) kept.delete(one);
    if (keys.length === count) greatest = keys.at(-1)!;
    return keys;
  };
  return {
    wants(owner) {
      keySize = writeKey(owner, key, starts);
      return (greatest === null || compareTo(greatest) < 0) && compareTo(least) >= 0;
    },
    take(owner) {
      if (kept.set(keyText(), wholeName(owner, apex)).size === 2 * count) cut();
    },
    names: () => cut().map((one) => kept.get(one)!),
  };
}

/** Keys compare as their names do. Returns the size. */
function writeKey({ octets, at, size }: OwnerPlace, key: Uint16Array, starts: Uint8Array): number {
  let count = 0;
  for (let i = 0; i < size; i += 1 + octets[at + i]!) starts[count++] = i;
  let to = 0;
  while (count > 0) {
    const label = at + starts[--count]!;
    const head = to++;
    key[head] = octets[label]!;
    for (let i = 1; i <= octets[label]!; i += 1) {
      const octet = octets[label + i]!;
      if (octet < 0x30 || octet > 0x39) key[head] = NO_NUMBER;
      key[to++] = octet + 1;
    }
    key[to++] = 0;
  }
  return to;
}
