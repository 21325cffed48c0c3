// SPDX-License-Identifier: Apache-2.0
/**
 * Converts YAML text to plain data, with the place of every path.
 *
 *   text ─► yaml-events.ts ─┬► yaml-values.ts: plain data
 *        └► yaml-tree.ts   ─┴► yaml-outline.ts: places
 *
 * The first parser is quick, but declines a text with any fault. The second one explains the faults.
 *
 * Invariants
 *   Y1  Nothing is thrown for any input. Every error becomes a fault.
 *   Y2  At most NODES_MAX nodes are visited, aliases counted each time they are followed, so a
 *       "billion laughs" attack costs no more than a large valid file.
 *   Y3  Mappings become objects without prototype: no key of the text is special.
 *   Y4  `placeOf` answers for every path; one that does not exist has the place of its nearest
 *       ancestor.
 *
 * YAML 1.2 core schema: `no` is a text. Merge keys (`<<`) are understood, since operators share
 * settings with them.
 */

import { type FaultKey, fault, type Place } from "../../base/common/faults.ts";
import { type Encoding, encodingOf, textOf } from "../../base/common/text.ts";
import { estimateConfiguration, estimateYamlTree } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import { PARSED_SIZE_MAX } from "./read-text.ts";
import { readEvents } from "./yaml-events.ts";
import { readTree } from "./yaml-tree.ts";
import { DEPTH_MAX, type Parsed, refuseText } from "./yaml-values.ts";

/** Reads one document. Broken syntax or excess leaves no value; other faults stand beside one. */
export function parseYaml(file: string, octets: Uint8Array): Parsed {
  const whole: Place = { file, line: 0, column: 0 };
  const none = (key: FaultKey, detail: string, place = whole): Parsed =>
    refuseText(file, [fault(key, place, detail)]);
  if (octets.length > PARSED_SIZE_MAX) {
    return none(
      "CONFIG_TOO_LARGE",
      `the YAML text has ${octets.length} bytes, but the maximum is ${PARSED_SIZE_MAX}`,
    );
  }
  const shortage = explainShortage(estimateConfiguration(octets.length));
  if (shortage !== null) return none("MEMORY_SHORT", shortage);

  const text = textOf(octets);
  const encoding = encodingOf(octets);
  const badAt = brokenAt(text, octets, encoding);
  if (badAt >= 0) {
    const before = text.slice(0, badAt).split("\n");
    const place = { file, line: before.length, column: before.at(-1)!.length + 1 };
    return none(
      "CONFIG_YAML",
      `the text is not valid ${encoding.slice(0, 6).toUpperCase()}`,
      place,
    );
  }
  if (bracketDepth(text) > DEPTH_MAX * 8) {
    return none("CONFIG_TOO_LARGE", `brackets are nested more than ${DEPTH_MAX * 8} levels deep`);
  }

  const read = readEvents(file, text);
  if (read !== null) return read;

  const treeShortage = explainShortage(estimateYamlTree(octets.length));
  if (treeShortage === null) return readTree(file, text);
  return none(
    "MEMORY_SHORT",
    `the text has an error or unusual YAML, and to look at that ${treeShortage}; \`azimuth check\` does it outside the server`,
  );
}

/** Offset of the first replacement character that the octets did not hold; −1 if there is none. */
function brokenAt(text: string, octets: Uint8Array, encoding: Encoding): number {
  if (!text.includes("\ufffd")) return -1;
  try {
    new TextDecoder(encoding, { fatal: true }).decode(octets);
    return -1;
  } catch {
    return text.indexOf("\ufffd");
  }
}

/** Opening brackets less closing ones at most, quotes ignored: a bound for the parser's recursion. */
function bracketDepth(text: string): number {
  let depth = 0;
  let deepest = 0;
  for (let i = 0; i < text.length; i += 1) {
    const code = text.charCodeAt(i);
    if (code === 0x5b || code === 0x7b) deepest = Math.max(deepest, (depth += 1));
    else if ((code === 0x5d || code === 0x7d) && depth > 0) depth -= 1;
  }
  return deepest;
}
