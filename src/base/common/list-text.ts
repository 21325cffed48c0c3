// SPDX-License-Identifier: Apache-2.0
/** Lists of any length in a message. */

/** `a, b and 7 more`. */
export function listText(names: readonly string[], namedMax: number, separator = ", "): string {
  const more = names.length - namedMax;
  return `${names.slice(0, namedMax).join(separator)}${more > 0 ? ` and ${more} more` : ""}`;
}

/** The first lines, and one with the number of the rest. */
export function firstLines(lines: readonly string[], linesMax: number): string[] {
  const rest = lines.length - linesMax;
  return [...lines.slice(0, linesMax), ...(rest > 0 ? [`and ${rest} more`] : [])];
}
