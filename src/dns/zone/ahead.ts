// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates how many records the directives of a text will produce, before anything is scanned. A
 * few lines of $GENERATE or $INCLUDE can produce more records than a table can hold, and a scan
 * would notice it only after minutes.
 *
 * Only lines that begin with a dollar sign are read, and only roughly: their errors are reported by
 * the scan.
 */

export interface Ahead {
  /** Records that $GENERATE makes. */
  readonly records: number;
  /** Octets of their text, about. */
  readonly generatedOctets: number;
  /** Octets of the files that $INCLUDE names; what these include themselves does not count. */
  readonly octets: number;
}

/** `sizeOf` gives the octets of an included file, 0 for none. */
export function lookAhead(text: Uint8Array, sizeOf: (path: string) => number): Ahead {
  let records = 0;
  let generatedOctets = 0;
  let octets = 0;
  for (let at = text.indexOf(DOLLAR); at >= 0; at = text.indexOf(DOLLAR, at + 1)) {
    if (at > 0 && text[at - 1] !== NEWLINE) continue;
    // $TTL and $ORIGIN, which nearly every zone has, bring nothing.
    const letter = (text[at + 1] ?? 0) | 0x20;
    if (letter !== LETTER_G && letter !== LETTER_I) continue;
    const line = String.fromCharCode(...text.subarray(at, at + LINE_SIZE_MAX)).split("\n", 1)[0]!;
    const [word = "", argument = ""] = line.split(/[ \t]+/, 2);
    if (word.toUpperCase() === "$GENERATE") {
      const end = text.indexOf(NEWLINE, at);
      const templateSize = (end < 0 ? text.length : end) - at - word.length - argument.length;
      records += stepsOf(argument);
      generatedOctets += stepsOf(argument) * templateSize;
    }
    if (word.toUpperCase() === "$INCLUDE") octets += sizeOf(argument.replaceAll('"', ""));
  }
  return { records, generatedOctets, octets };
}

const DOLLAR = 0x24;
const NEWLINE = 0x0a;
const LETTER_G = 0x67;
const LETTER_I = 0x69;
/** Octets of a line that are looked at: a path, or a range. */
const LINE_SIZE_MAX = 1024;

function stepsOf(range: string): number {
  const found = /^(\d+)-(\d+)(?:\/(\d+))?$/.exec(range);
  if (found === null) return 0;
  const [first, last, step] = [found[1], found[2], found[3] ?? 1].map(Number);
  return last! < first! || step === 0 ? 0 : Math.floor((last! - first!) / step!) + 1;
}
