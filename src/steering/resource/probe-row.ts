// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the type of the `row.ts` in each probe plug-in's folder. That *row* declares the
 * plug-in's kinds of probes, and the configuration keys that only they have.
 *
 * A row is beside its runner, but the rules on imports treat it as part of this folder: it is pure,
 * and never imports the runner. The runner imports only types from it, because the prober must not
 * load schemas.
 */
import type * as z from "zod";
import type { FaultKey } from "../../base/common/faults.ts";
import type { ProbeSettings } from "../../base/common/probe.ts";
import type { KindRow, SentKind } from "../../base/common/probe-kinds.ts";
import type { Path } from "./place.ts";

export interface ProbeRow {
  /** What it sends, for the description of `kind`: "a DNS query". */
  readonly summary: string;
  /** The folder is named after the first kind. */
  readonly kinds: { readonly [Kind in SentKind]?: KindRow };
  /** All its kinds have these keys. Probes that differ in one of them never share a target. */
  readonly keys?: Readonly<Record<string, OwnKey>> & { readonly [Key in TakenKey]?: never };
}

/** Names that the common schema or the common settings use. */
type TakenKey = keyof ProbeSettings | "id" | "send" | "headerFiles" | "tokenFile";

export interface OwnKey<Schema extends z.ZodType = z.ZodType, Value = unknown> {
  /** It must have no default, because that would be stored with the probes of all kinds. */
  readonly schema: Schema;
  /** Checks what was written, and returns plain data. Equal meanings should give equal data. */
  decode(written: z.output<Schema>, report: Report): Value;
}

/** Adds a finding at a path inside the probe. */
export type Report = (key: FaultKey, at: Path, detail: string) => void;

/** Without `decode`, the runner gets the value as it was written. */
export function defineKey<Schema extends z.ZodType, Value = z.output<Schema>>(
  schema: Schema,
  decode = (written: z.output<Schema>, _report: Report) => written as Value,
): OwnKey<Schema, Value> {
  return { schema, decode };
}

/** The settings of a probe whose row has these keys. A key that was not written is missing. */
export type SettingsWith<Keys extends Readonly<Record<string, OwnKey>>> = ProbeSettings & {
  readonly [Key in keyof Keys]?: ReturnType<Keys[Key]["decode"]>;
};
