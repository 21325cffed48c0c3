// SPDX-License-Identifier: Apache-2.0
/**
 * Converts YAML text to plain data, with the place of every path.
 *
 *   text ─► base/common/yaml.ts ─► yaml-nodes.ts ─┬► yaml-values.ts: plain data
 *                                                 └► yaml-outline.ts: places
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
import { parseYamlEvents, type YamlError } from "../../base/common/yaml.ts";
import { estimateConfiguration } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import { redactParserMessage } from "../../steering/resource/secrets.ts";
import { findSlip } from "../../steering/resource/slips.ts";
import { PARSED_SIZE_MAX } from "./read-text.ts";
import { listYamlNodes } from "./yaml-nodes.ts";
import { convertNodes, NodeList, type Parsed, refuseText } from "./yaml-values.ts";

/**
 * Parses one document. After the first syntax error or an exceeded limit there is no value; other
 * faults are returned with the value.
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

  const nodes = listNodes(file, text);
  return nodes instanceof NodeList ? convertNodes(nodes) : nodes;
}

/** This is a separate function, so that the events are garbage before the values are built. */
function listNodes(file: string, text: string): NodeList | Parsed {
  const parsed = parseYamlEvents(text);
  if ("kind" in parsed) return explainSyntaxError(file, text, parsed);

  const nodes = listYamlNodes(file, parsed);
  return nodes instanceof NodeList ? nodes : refuseText(file, [nodes]);
}

/** This many characters of a line are searched for the cause of an error. */
const LINE_SIZE_MAX = 1000;

function explainSyntaxError(file: string, text: string, error: YamlError): Parsed {
  const { kind, reason, line, column } = error;
  const place = { file, line, column };
  if (kind === "depth") return refuseText(file, [fault("CONFIG_TOO_LARGE", place, reason)]);

  // A line such as `a:1` is valid text, which the parser continues up to the next line with a key.
  const lines = text.split("\n", line).map((content) => content.slice(0, LINE_SIZE_MAX));
  const hasKey = (content: string): boolean => /^[^#]*:(?:[ \t\r]|$)/.test(content);
  const first = lines.slice(0, -1).findLastIndex(hasKey) + 1;
  for (let i = first; i < lines.length; i += 1) {
    const slip = findSlip(lines[i]!.replace(/\r$/, ""));
    if (slip === null) continue;
    const slipPlace = { file, line: i + 1, column: slip.at + 1 };
    return refuseText(file, [fault("CONFIG_YAML", slipPlace, slip.text)]);
  }

  const refused = refuseText(file, [fault("CONFIG_YAML", place, redactParserMessage(reason))]);
  return kind === "bracket" ? { ...refused, hasOpenBracket: true } : refused;
}
