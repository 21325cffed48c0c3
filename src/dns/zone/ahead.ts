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
  /** The approximate size of their text in octets. */
  readonly generatedOctets: number;
  /** The size of the files that $INCLUDE names, without the files that these include. */
  readonly octets: number;
}

/** `fileSize` returns the size of an included file in octets, or 0 if it is missing. */
export function estimateDirectiveOutput(
  text: Uint8Array,
  fileSize: (path: string) => number,
): Ahead {
  let records = 0;
  let generatedOctets = 0;
  let octets = 0;

  for (let offset = text.indexOf(DOLLAR); offset >= 0; offset = text.indexOf(DOLLAR, offset + 1)) {
    if (offset > 0 && text[offset - 1] !== NEWLINE) continue;
    // Skip $TTL and $ORIGIN quickly: nearly every zone has them, and they add no records.
    const letter = (text[offset + 1] ?? 0) | 0x20;
    if (letter !== LETTER_G && letter !== LETTER_I) continue;

    const line = String.fromCharCode(...text.subarray(offset, offset + LINE_SIZE_MAX)).split(
      "\n",
      1,
    )[0]!;
    const [word = "", argument = ""] = line.split(/[ \t]+/, 2);
    if (word.toUpperCase() === "$GENERATE") {
      const end = text.indexOf(NEWLINE, offset);
      const templateSize = (end < 0 ? text.length : end) - offset - word.length - argument.length;
      records += countSteps(argument);
      generatedOctets += countSteps(argument) * templateSize;
    }
    if (word.toUpperCase() === "$INCLUDE") octets += fileSize(argument.replaceAll('"', ""));
  }

  return { records, generatedOctets, octets };
}

const DOLLAR = 0x24;
const NEWLINE = 0x0a;
const LETTER_G = 0x67;
const LETTER_I = 0x69;
/** How many octets of a line are read. That is enough for a path or a range. */
const LINE_SIZE_MAX = 1024;

function countSteps(range: string): number {
  const match = /^(\d+)-(\d+)(?:\/(\d+))?$/.exec(range);
  if (match === null) return 0;
  const [first, last, step] = [match[1], match[2], match[3] ?? 1].map(Number);
  return last! < first! || step === 0 ? 0 : Math.floor((last! - first!) / step!) + 1;
}
