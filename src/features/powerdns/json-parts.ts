// SPDX-License-Identifier: Apache-2.0
/**
 * Parses a large JSON document in parts, so that other work can go on in between. Clients of
 * PowerDNS send a whole zone in one request, and JSON.parse cannot be interrupted.
 *
 * This file only finds the elements of the lists on the second level, such as `rrsets`. JSON.parse
 * reads each element, and then the frame: the rest of the document, with a placeholder for each
 * list.
 *
 * Invariant
 *   J1  The result is that of JSON.parse, and a text that it refuses is refused.
 */
import { Refusal } from "../../runtime/powerdns/fields.ts";

/**
 * The most octets outside of strings in one part, because only those take much time to parse. The
 * largest RRset has half as many.
 */
const STRUCTURE_MAX = 256 * 1024;
/** The most elements of all lists on the second level. */
export const ELEMENTS_MAX = 200_000;
/** Octets between two yields. */
const OCTETS_PER_YIELD = 64 * 1024;

const [QUOTE, BACKSLASH, COMMA, LIST, LIST_END, OBJECT, OBJECT_END] = Buffer.from('"\\,[]{}');

/** A list on the second level: the offsets of its `[`, its commas and its `]`. */
type Cuts = number[];

/** Throws a SyntaxError for invalid JSON, and a Refusal for too complex a part. */
export function* parseInParts(octets: Buffer): Generator<void, unknown> {
  if (octets.length <= OCTETS_PER_YIELD) return JSON.parse(octets.toString());

  const listCuts = yield* findLists(octets);
  const lists: unknown[][] = [];
  let frame = "";
  let frameStart = 0;
  for (const cuts of listCuts) {
    // In the frame, the list is replaced by its index, as in `[0]`.
    frame += `${octets.toString("utf8", frameStart, cuts[0])}[${lists.length}`;
    frameStart = cuts.at(-1)!;
    const list: unknown[] = [];
    lists.push(list);
    for (let i = 1; i < cuts.length; i += 1) {
      const text = octets.toString("utf8", cuts[i - 1]! + 1, cuts[i]);
      if (cuts.length > 2 || /[^ \t\r\n]/.test(text)) list.push(JSON.parse(text));
      yield;
    }
  }

  const document = JSON.parse(frame + octets.toString("utf8", frameStart));
  if (typeof document !== "object" || document === null) return document;
  for (const key of Object.keys(document)) {
    if (Array.isArray(document[key])) document[key] = lists[document[key][0]];
  }
  return document;
}

/** Scans the text for the lists on the second level, and enforces the limits. */
function* findLists(octets: Buffer): Generator<void, readonly Cuts[]> {
  const lists: Cuts[] = [];
  // The offsets of the list that is being scanned; null outside of such a list.
  let cuts: Cuts | null = null;
  let depth = 0;
  let isInString = false;
  let elementCount = 0;
  const sizes = { frame: 0, element: 0 };

  for (let offset = 0, nextYieldAt = OCTETS_PER_YIELD; offset < octets.length; offset += 1) {
    if (offset >= nextYieldAt) {
      nextYieldAt += OCTETS_PER_YIELD;
      yield;
    }
    const octet = octets[offset]!;
    if (isInString) {
      if (octet === BACKSLASH) offset += 1;
      else if (octet === QUOTE) isInString = false;
      continue;
    }

    if (octet <= 0x20) continue;
    const size = cuts === null ? ++sizes.frame : ++sizes.element;
    if (size > STRUCTURE_MAX) throw new Refusal("A part of the body has too many values.", 413);

    if (octet === QUOTE) isInString = true;
    else if (octet === LIST || octet === OBJECT) depth += 1;
    else if (octet === LIST_END || octet === OBJECT_END) depth -= 1;

    if (cuts === null) {
      if (octet === LIST && depth === 2) cuts = [offset];
    } else if (depth === 1 || (depth === 2 && octet === COMMA)) {
      if (++elementCount > ELEMENTS_MAX) {
        throw new Refusal(`The lists of the body have more than ${ELEMENTS_MAX} entries.`, 413);
      }
      cuts.push(offset);
      sizes.element = 0;
      if (depth === 1) lists.push(cuts);
      if (depth === 1) cuts = null;
    }
  }

  if (depth !== 0) throw new SyntaxError("a bracket is not closed");
  return lists;
}
