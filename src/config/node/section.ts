// SPDX-License-Identifier: Apache-2.0
/**
 * The section `node` of a block mapping, found without a parser: the rest of a configuration may be
 * long, or have errors. This file imports nothing, because it runs first at a start.
 */
export function nodeSection(text: string): string {
  return /^node:.*(?:\r?\n(?:[ \t#].*)?)*/m.exec(text)?.[0] ?? "";
}
