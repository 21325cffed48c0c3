// SPDX-License-Identifier: Apache-2.0
/**
 * The parts of the section `node` that a start needs before it has imported the parser and the
 * schema. This file imports nothing, because it runs first.
 */

export const STATE_DEFAULT = "./state";
/** `limits.tableMiB`. The maximum is TABLE_SIZE_MAX in whole MiB: a Ref stays a small integer. */
export const TABLE_MIB = { min: 16, max: 2047, default: 1024 } as const;
/** With `xdp` all of it is allocated at the start, and Linux verifies no larger offset. */
export const XDP_TABLE_MIB = { max: 512, default: 256 } as const;

export interface NodeSigning {
  /** Absolute path, or "". */
  readonly secretFile: string;
  readonly variantsMax: number;
  readonly keepRemovedDays?: number | undefined;
}

export const NODE_SIGNING_DEFAULT: NodeSigning = { secretFile: "", variantsMax: 1_000_000 };

/** `node.signing`, also of a configuration that a version without it has kept. */
export function signingOf(node: { readonly signing?: NodeSigning }): NodeSigning {
  return node.signing ?? NODE_SIGNING_DEFAULT;
}

/** The section in a block mapping. The rest of a configuration may be long, or have errors. */
export function nodeSection(text: string): string {
  return /^node:.*(?:\r?\n(?:[ \t#].*)?)*/m.exec(text)?.[0] ?? "";
}
