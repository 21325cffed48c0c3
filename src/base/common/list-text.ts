// SPDX-License-Identifier: Apache-2.0
/** Shortens lists of any length for use in a message. */

/** Returns a text such as `a, b and 7 more`. */
export function listText(names: readonly string[], namedMax: number, separator = ", "): string {
  const more = names.length - namedMax;
  return `${names.slice(0, namedMax).join(separator)}${more > 0 ? ` and ${more} more` : ""}`;
}

/** Returns the first lines, and one more that counts the rest. */
export function firstLines(lines: readonly string[], linesMax: number): string[] {
  const rest = lines.length - linesMax;
  return [...lines.slice(0, linesMax), ...(rest > 0 ? [`and ${rest} more`] : [])];
}
