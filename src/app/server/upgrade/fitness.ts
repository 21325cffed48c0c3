// SPDX-License-Identifier: Apache-2.0
/**
 * Decides in the running server whether the new program would serve less (U5 of upgrade.ts).
 *
 * There are two checks. The control thread lists what needs an ability that the new program lacks.
 * And a program that cannot read the saved table has only the files, so it compiles them once as a
 * trial. That finds options and records that it does not know, and zones whose last good version is
 * only in the table.
 */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { listText } from "../../../base/common/list-text.ts";
import { TABLE_FINGERPRINT } from "../../../base/layout/gen/enums.ts";
import {
  DIRECTORY_PLAN_ROWS,
  DIRECTORY_POLICY_COUNT,
  SEGMENT_SIZE,
} from "../../../base/layout/gen/table.ts";
import type { Memory } from "../../../runtime/dataplane/memory.ts";
import { ABILITIES, type Ability } from "../../../runtime/threads/abilities.ts";
import { sharesRows } from "../../../serving/table/image.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import type { Prepared } from "./handover.ts";

/**
 * Releases up to 0.3.0 send no abilities or layouts. Of those, only 0.3.0 sends `canSign`, and it
 * has these.
 */
const RELEASE_0_3: Pick<Required<Prepared>, "abilities" | "layouts"> = {
  abilities: ["store", "signing", "alias", "differences", "health"],
  layouts: [0xffdb3e38],
};

export function listMissingAbilities({ abilities, canSign }: Prepared): readonly Ability[] {
  const has = abilities ?? (canSign ? RELEASE_0_3.abilities : []);
  return ABILITIES.filter((ability) => !has.includes(ability));
}

/** Whether the new program can read the table that this server would save. */
export function canReadSavedTable(
  { layouts, canSign, readsSharedRows }: Prepared,
  memory: Memory,
): boolean {
  if (!readsSharedRows && sharesRows({ planRows: readFirstRows(memory) })) return false;
  return (layouts ?? (canSign ? RELEASE_0_3.layouts : [])).includes(TABLE_FINGERPRINT);
}

/** Returns the first plan row of each policy in the table in force. */
function readFirstRows({ table: { u32 }, control }: Memory): number[] {
  const root = currentRoot(control);
  if (root === 0) return [];

  const readField = (field: number): number => u32[(root + SEGMENT_SIZE + field) >> 2]!;
  const first = (root + readField(DIRECTORY_PLAN_ROWS)) >> 2;
  return [...u32.subarray(first, first + readField(DIRECTORY_POLICY_COUNT))];
}

/** Throws with a message for the operator, unless `losses` is empty. */
export function refuseLosses(losses: readonly string[]): void {
  if (losses.length > 0) throw new Error(`the new program would lose ${losses.join("; ")}`);
}

export interface Trial {
  /** Node.js, its options and the script. */
  readonly program: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly configFile: string;
  readonly stateFolder: string;
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

const TRIAL_NAME = "table.trial";
const ERRORS_NAMED_MAX = 5;
/** A report has the warnings of all zones. */
const REPORT_SIZE_MAX = 256 * 1024 * 1024;

/**
 * Runs `azimuth compile` of the new program, and returns its errors as one loss, or none. That
 * command reads the files as a server does, in a cluster too, and every release has it. Rejects if
 * the trial is cut off.
 */
export async function compileForTrial(trial: Trial): Promise<readonly string[]> {
  const table = join(trial.stateFolder, TRIAL_NAME);
  const [node, ...words] = [...trial.program, "compile", trial.configFile, "--json", "-o", table];
  const { env, waitMs: timeout, signal } = trial;
  const options = {
    env,
    timeout,
    signal,
    maxBuffer: REPORT_SIZE_MAX,
    killSignal: "SIGKILL",
  } as const;

  const report = await new Promise<string>((resolve, reject) => {
    execFile(node!, words, options, (error, out) => {
      if (error === null || typeof error.code === "number") return resolve(out);
      const reason = error.killed ? `did not finish within ${timeout / 1000} s` : "was killed";
      reject(new Error(`the trial compilation of the files by the new program ${reason}`));
    });
  }).finally(() => rmSync(table, { force: true }));

  const errors = listReportedErrors(report);
  if (errors.length === 0) return [];
  return [`the parts of the files that it rejects (${listText(errors, ERRORS_NAMED_MAX, "; ")})`];
}

interface Finding {
  readonly severity: string;
  readonly file: string;
  readonly line: number;
  readonly detail: string;
}

/**
 * Errors in the files always produce a report. Without one, the command has failed later, such as
 * in writing the table.
 */
function listReportedErrors(report: string): readonly string[] {
  if (!report.startsWith("{")) return [];
  const { faults } = JSON.parse(report) as { readonly faults: readonly Finding[] };
  return faults
    .filter(({ severity }) => severity === "error")
    .map(({ file, line, detail }) => `${file}${line > 0 ? `:${line}` : ""}: ${detail}`);
}
