// SPDX-License-Identifier: Apache-2.0
/**
 * Defaults and helpers for the section `node` that a starting server needs before it has loaded the
 * schema. This file imports nothing, because it runs first.
 */

export const STATE_DEFAULT = "./state";
/**
 * The range of `limits.tableMiB`. The maximum is TABLE_SIZE_MAX in whole MiB, so that an offset
 * into the table (a Ref) stays a small integer.
 */
export const TABLE_MIB = { min: 16, max: 2047, default: 1024 } as const;
/**
 * With `xdp` the whole table is allocated at the start, and the BPF verifier of Linux accepts no
 * larger offset.
 */
export const XDP_TABLE_MIB = { max: 512, default: 256 } as const;
/** The same for the plans. The maximum, that of native/src/xdp_maps.hh, holds POLICY_REGIONS_MAX twice. */
export const XDP_PLAN_MIB = { max: 256, default: 32 } as const;

export interface NodeSigning {
  /** Absolute path, or "". */
  readonly secretFile: string;
  readonly variantsMax: number;
  readonly keepRemovedDays?: number | undefined;
}

export const NODE_SIGNING_DEFAULT: NodeSigning = { secretFile: "", variantsMax: 1_000_000 };

/**
 * Cuts the text of section `node` out of a configuration in block style, without parsing. The rest
 * may be long, or have errors.
 */
export function extractNodeSection(text: string): string {
  return /^node:.*(?:\r?\n(?:[ \t#].*)?)*/m.exec(text)?.[0] ?? "";
}
