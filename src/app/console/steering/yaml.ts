// SPDX-License-Identifier: Apache-2.0
/**
 * A small YAML writer, which shows a resource as it would appear in azimuth.yaml. The console has
 * no YAML parser; the server parses such text.
 */
import { isMapping } from "./difference.ts";

const INLINE_WIDTH_MAX = 60;
/**
 * Strings that need no quotes: identifiers and paths, IPv4 addresses and networks, and percentages.
 */
const PLAIN = /^[A-Za-z_/][\w./-]*(?::[\w./-]+)*$|^\d+(\.\d+){3}(\/\d+)?$|^\d+(\.\d+)?%$/;
const KEYWORD = /^(true|false|null|yes|no|on|off|y|n)$/i;

function scalarText(value: unknown): string {
  const isPlain = typeof value === "string" && PLAIN.test(value) && !KEYWORD.test(value);
  return isPlain ? value : JSON.stringify(value);
}

function flowText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(flowText).join(", ")}]`;
  if (!isMapping(value)) return scalarText(value);
  const parts = Object.entries(value).map(
    ([key, field]) => `${scalarText(key)}: ${flowText(field)}`,
  );
  return parts.length === 0 ? "{}" : `{ ${parts.join(", ")} }`;
}

function nestedText(value: unknown, indent: string): string {
  const flow = flowText(value);
  if (flow.length <= INLINE_WIDTH_MAX || typeof value !== "object") return ` ${flow}\n`;
  if (!Array.isArray(value)) return `\n${yamlText(value, `${indent}  `)}`;
  return `\n${value.map((element) => `${indent}  - ${flowText(element)}\n`).join("")}`;
}

export function yamlText(value: unknown, indent = ""): string {
  if (!isMapping(value)) return `${flowText(value)}\n`;
  return Object.entries(value)
    .map(([key, field]) => `${indent}${scalarText(key)}:${nestedText(field, indent)}`)
    .join("");
}
