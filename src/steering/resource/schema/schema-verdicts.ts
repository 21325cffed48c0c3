// SPDX-License-Identifier: Apache-2.0
/**
 * The schema and the decoding of the probe kinds `push`, `file` and `command`. The server does not
 * send these probes: another program supplies the verdict.
 */
import * as z from "zod";
import {
  isOutside,
  PROGRAM_NAME,
  type ProbeKind,
  type ProbeSettings,
} from "../../../base/common/probe.ts";
import { integer, oneOf, pathField } from "../fields.ts";
import type { Report } from "../probe-row.ts";

export const verdictShape = {
  file: pathField("`file` only: the file with the verdicts.").optional(),
  maxAgeSecs: integer({
    min: 1,
    max: 30 * 86_400,
    unit: "seconds",
    doc: "`file` only: the verdicts expire if the file is not written for this long; never if not given.",
  }).optional(),
  otherwise: oneOf(
    ["unknown", "up", "down"],
    "`push` and `file`: status of an endpoint without a verdict; `unknown` if not given.",
  ).optional(),
  command: z.array(z.string().max(4096)).min(1).max(64).optional().register(z.globalRegistry, {
    description:
      "`command` only: a program in `node.commands`, and its arguments, which may contain `{address}`, `{host}` and `{port}`.",
    "x-type": "list of texts",
  }),
};

export const VERDICT_KEY_KINDS: Readonly<Record<string, readonly ProbeKind[]>> = {
  file: ["file"],
  maxAgeSecs: ["file"],
  otherwise: ["push", "file"],
  command: ["command"],
};

/** Common keys that these kinds do not have. */
const INAPPLICABLE_KEYS: Partial<Record<ProbeKind, readonly string[]>> = {
  push: ["port", "intervalMs", "timeoutMs", "retries", "rise", "fall"],
  file: ["port", "timeoutMs", "retries"],
};

/** These kinds have their own defaults for some common keys. */
const KIND_DEFAULTS: Partial<Record<ProbeKind, Partial<ProbeSettings>>> = {
  push: { retries: 0, rise: 1 },
  // The timeout is the shortest allowed interval, so a lookup in memory never causes a warning
  // about slow probes.
  file: { timeoutMs: 100, retries: 0, rise: 1 },
  command: { timeoutMs: 2000, retries: 0 },
};

type VerdictFields = z.infer<z.ZodObject<typeof verdictShape>> & { readonly kind: ProbeKind };

interface Context {
  readonly isWritten: (key: string) => boolean;
  readonly resolvePath: (path: string) => string;
  readonly report: Report;
}

export function decodeVerdictKeys(
  { kind, file, maxAgeSecs, otherwise, command }: VerdictFields,
  { isWritten, resolvePath, report }: Context,
): Partial<ProbeSettings> {
  if (!isOutside(kind)) return {};

  for (const key of INAPPLICABLE_KEYS[kind]?.filter(isWritten) ?? []) {
    report("CONFIG_KEYS_EXCLUSIVE", [key], `a ${kind} probe has no ${key}`);
  }
  if (kind !== "push" && !isWritten(kind)) {
    report("CONFIG_KEY_MISSING", ["kind"], `a ${kind} probe needs the key ${kind}`);
  }

  if (command !== undefined && !PROGRAM_NAME.test(command[0]!)) {
    const detail = `${JSON.stringify(command[0])} is not a file name: name a program in the folder node.commands, and write each argument as an item of the list`;
    report("CONFIG_VALUE", ["command", 0], detail);
  }
  if (command?.some((word) => word.includes("\0"))) {
    report("CONFIG_VALUE", ["command"], "an argument has a null character");
  }

  const defaults = Object.entries(KIND_DEFAULTS[kind]!).filter(([key]) => !isWritten(key));
  return {
    ...Object.fromEntries(defaults),
    ...(file !== undefined && { file: { path: resolvePath(file), written: file } }),
    ...(maxAgeSecs !== undefined && { maxAgeSecs }),
    ...(otherwise !== undefined && { otherwise }),
    ...(kind === "command" && { command: command ?? [""] }),
  };
}
