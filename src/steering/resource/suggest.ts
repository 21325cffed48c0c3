// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the known word that a mistyped one was probably meant to be, for "did you mean …?" in
 * messages.
 *
 * It uses the optimal string alignment distance: besides insertions, deletions and replacements,
 * the swap of two neighbours counts as one edit, because that is the most common typing error.
 */

/** A word with more edits is a different word, not a typo. */
const EDITS_MAX = 2;
/** A unit at the end of a key: `Secs`, `Ms`, `MiB`. */
const UNIT = /^[A-Z][a-z]+B?$/;
/** Longer words get no suggestion, so that hostile input costs nothing. */
const WORD_SIZE_MAX = 64;

/**
 * Returns the closest of `known` within two edits of `word`, ignoring case. Failing that, it
 * returns the only one that is `word` plus a unit, as `ttlSecs` for `ttl`. Null if there is none.
 */
export function suggest(word: string, known: Iterable<string>): string | null {
  if (word.length > WORD_SIZE_MAX) return null;
  const typed = word.toLowerCase();
  // A word of three letters is two edits away from every other short word.
  const editsMax = Math.min(EDITS_MAX, Math.floor(typed.length / 2));

  let best: string | null = null;
  let bestEdits = editsMax + 1;
  for (const candidate of known) {
    if (Math.abs(candidate.length - word.length) >= bestEdits) continue;
    const edits = editDistance(typed, candidate.toLowerCase());
    if (edits < bestEdits) {
      best = candidate;
      bestEdits = edits;
    }
  }
  if (best !== null) return best;

  const withUnit = [...known].filter(
    (candidate) =>
      candidate.toLowerCase().startsWith(typed) && UNIT.test(candidate.slice(word.length)),
  );
  return withUnit.length === 1 && word !== "" ? withUnit[0]! : null;
}

/** The suggestion as the end of a sentence: `; did you mean www?`, or nothing. */
export function suggestionText(word: string, known: Iterable<string>): string {
  const best = suggest(word, known);
  return best === null ? "" : `; did you mean ${best}?`;
}

/**
 * Whether a mapping has a misspelt form of one of the keys `wanted`. The typo is a fault of its
 * own, so the key need not also be reported as missing.
 */
export function hasMistypedKey(
  mapping: unknown,
  wanted: readonly string[],
  known: readonly string[],
): boolean {
  if (typeof mapping !== "object" || mapping === null) return false;
  return Object.keys(mapping).some(
    (key) => !known.includes(key) && wanted.includes(suggest(key, known) ?? ""),
  );
}

/** Edits that turn `a` into `b`: insert, delete, replace one character, or swap two neighbours. */
export function editDistance(a: string, b: string): number {
  let twoAbove: number[] = [];
  let above = Array.from({ length: b.length + 1 }, (_, k) => k);
  for (let i = 1; i <= a.length; i += 1) {
    const row = [i];
    for (let k = 1; k <= b.length; k += 1) {
      const replaceCost = a[i - 1] === b[k - 1] ? 0 : 1;
      let edits = Math.min(row[k - 1]! + 1, above[k]! + 1, above[k - 1]! + replaceCost);
      if (i > 1 && k > 1 && a[i - 1] === b[k - 2] && a[i - 2] === b[k - 1]) {
        edits = Math.min(edits, twoAbove[k - 2]! + 1);
      }
      row.push(edits);
    }
    twoAbove = above;
    above = row;
  }
  return above[b.length]!;
}
