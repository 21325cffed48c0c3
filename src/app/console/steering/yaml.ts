// SPDX-License-Identifier: Apache-2.0
/** Writes a resource as azimuth.yaml would have it. The server reads such text. */
import { isMapping } from "./difference.ts";

const WIDTH = 60;
const PLAIN = /^[A-Za-z_/][\w./-]*(?::[\w./-]+)*$|^\d+(\.\d+){3}(\/\d+)?$|^\d+(\.\d+)?%$/;
const KEYWORD = /^(true|false|null|yes|no|on|off|y|n)$/i;

function scalarText(value: unknown): string {
  const isPlain = typeof value === "string" && PLAIN.test(value) && !KEYWORD.test(value);
  return isPlain ? value : JSON.stringify(value);
}

function flowText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(flowText).join(", ")}]`;
  if (!isMapping(value)) return scalarText(value);
  const parts = Object.entries(value).map(([key, one]) => `${scalarText(key)}: ${flowText(one)}`);
  return parts.length === 0 ? "{}" : `{ ${parts.join(", ")} }`;
}

/** What follows a key: on its line if that is short, or else below it. */
function nestedText(value: unknown, indent: string): string {
  const flow = flowText(value);
  if (flow.length <= WIDTH || typeof value !== "object") return ` ${flow}\n`;
  if (!Array.isArray(value)) return `\n${yamlText(value, `${indent}  `)}`;
  return `\n${value.map((one) => `${indent}  - ${flowText(one)}\n`).join("")}`;
}

export function yamlText(value: unknown, indent = ""): string {
  if (!isMapping(value)) return `${flowText(value)}\n`;
  return Object.entries(value)
    .map(([key, one]) => `${indent}${scalarText(key)}:${nestedText(one, indent)}`)
    .join("");
}
