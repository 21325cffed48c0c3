// SPDX-License-Identifier: Apache-2.0
/**
 * Converts YAML text to plain data, with the place of every path.
 *
 *   text ─► yaml-events.ts ─┬► yaml-values.ts: plain data
 *        └► yaml-tree.ts   ─┴► yaml-outline.ts: places
 *
 * The first parser is fast, but declines a text with any fault. The second one explains the faults.
 *
 * Invariants
 *   Y1  Nothing is thrown for any input. Every error becomes a fault.
 *   Y2  At most NODES_MAX nodes are visited, aliases counted each time they are followed, so a
 *       "billion laughs" attack costs no more than a large valid file.
 *   Y3  Mappings become objects without prototype: no key of the text is special.
 *   Y4  `placeOf` returns a place for every path. A path that does not exist has the place of its
 *       nearest ancestor.
 *
 * Scalars follow the core schema of YAML 1.2, so `no` is a string. Merge keys (`<<`) are supported,
 * since operators share settings with them.
 */

import { type FaultKey, fault, type Place } from "../../base/common/faults.ts";
import { decodeText } from "../../base/common/text.ts";
import { estimateConfiguration, estimateYamlTree } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import { PARSED_SIZE_MAX } from "./read-text.ts";
import { parseYamlByEvents } from "./yaml-events.ts";
import { parseYamlByTree } from "./yaml-tree.ts";
import { DEPTH_MAX, type Parsed, refuseText } from "./yaml-values.ts";

/**
 * Parses one document. After a syntax error or an exceeded limit there is no value; other faults
 * are returned with the value.
 */
export function parseYaml(file: string, octets: Uint8Array): Parsed {
  const wholeFile: Place = { file, line: 0, column: 0 };
  const refuse = (key: FaultKey, detail: string, place = wholeFile): Parsed =>
    refuseText(file, [fault(key, place, detail)]);

  if (octets.length > PARSED_SIZE_MAX) {
    return refuse(
      "CONFIG_TOO_LARGE",
      `the YAML text has ${octets.length} bytes, but the maximum is ${PARSED_SIZE_MAX}`,
    );
  }

  const shortage = explainShortage(estimateConfiguration(octets.length));
  if (shortage !== null) return refuse("MEMORY_SHORT", shortage);

  const text = decodeText(octets);
  if (typeof text !== "string")
    return refuse("CONFIG_YAML", text.reason, { file, line: text.line, column: text.column });

  if (measureBracketDepth(text) > DEPTH_MAX * 8) {
    return refuse("CONFIG_TOO_LARGE", `brackets are nested more than ${DEPTH_MAX * 8} levels deep`);
  }

  const parsed = parseYamlByEvents(file, text);
  if (parsed !== null) return parsed;

  const treeShortage = explainShortage(estimateYamlTree(octets.length));
  if (treeShortage === null) return parseYamlByTree(file, text);
  return refuse(
    "MEMORY_SHORT",
    `the text has an error or unusual YAML, and to look at that ${treeShortage}; \`azimuth check\` does it outside the server`,
  );
}

/**
 * Returns the deepest nesting of `[` and `{`, even within quotes. It bounds the parser's recursion.
 */
function measureBracketDepth(text: string): number {
  let depth = 0;
  let deepest = 0;
  for (let i = 0; i < text.length; i += 1) {
    const code = text.charCodeAt(i);
    if (code === 0x5b || code === 0x7b) deepest = Math.max(deepest, (depth += 1));
    else if ((code === 0x5d || code === 0x7d) && depth > 0) depth -= 1;
  }
  return deepest;
}
