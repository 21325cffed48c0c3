// SPDX-License-Identifier: Apache-2.0
/**
 * The commands that read a configuration: serve, check, compile, and explain without a server.
 *
 * Each resolves with the exit code. Results go to stdout and all other messages to stderr, so the
 * output can always be piped.
 */

import { type Fault, hasError } from "../base/faults.ts";
import type { ExplainDocument } from "../control/documents.ts";
import type { CheckReport, Refusal } from "../terminal/actions.ts";
import { jsonText, tellFaults, type VerbContext } from "../terminal/context.ts";
import { faultsDocument, reportFaults } from "../terminal/report.ts";
import { printable } from "../terminal/table.ts";
import { isColoured } from "../terminal/terminal.ts";
import { exitCodes, type ImportSource } from "../terminal/verb-rows.ts";
import { explainText } from "./explain-text.ts";

export async function runCheck(context: VerbContext, config: string): Promise<number> {
  const { terminal } = context;
  const report = await context.actions.check(config);
  if (context.json) {
    terminal.out(jsonText({ ...faultsDocument(report.faults), summary: report.summary }));
  } else {
    const colour = isColoured(terminal, "out", context.color);
    terminal.out(reportFaults(report.faults, { colour, folder: terminal.folder }));
    terminal.out(summaryText(report));
  }
  return codeOf(report.faults);
}

export async function runCompile(
  context: VerbContext,
  config: string,
  out: string | null,
): Promise<number> {
  const { terminal } = context;
  const { faults, written } = await context.actions.compile(config, out);
  if (context.json) {
    terminal.out(jsonText({ ...faultsDocument(faults), written }));
  } else {
    tellFaults(context, faults);
    if (written !== null) {
      const { file, octets, digest } = written;
      terminal.out(`${printable(file)}: ${octets} bytes, digest ${digest}\n`);
    }
  }
  return written === null ? exitCodes.NEGATIVE : codeOf(faults);
}

export async function runExplainOffline(
  context: VerbContext,
  tell: () => Promise<ExplainDocument | Refusal>,
): Promise<number> {
  const { terminal } = context;
  const told = await tell();
  if ("error" in told) {
    tellFaults(context, told.faults ?? []);
    terminal.err(`azimuth: ${printable(told.error)}\n`);
    return exitCodes.NEGATIVE;
  }
  const colour = isColoured(terminal, "out", context.color);
  terminal.out(context.json ? jsonText(told) : explainText(told, colour));
  return exitCodes.GOOD;
}

/** `azimuth import`: the new configuration to stdout, what it lacks to stderr. */
export async function runImport(
  context: VerbContext,
  wish: {
    readonly from: ImportSource;
    readonly file: string;
    /** Folder for zone files that have to be changed. */
    readonly zones: string;
    readonly strict: boolean;
  },
): Promise<number> {
  const { actions, terminal } = context;
  const report = await actions.importConfig(wish.from, wish.file, wish.zones);
  const { yaml, notes, written = [], errors = [] } = report;
  for (const { file, line, text } of notes) {
    const where = line === 0 ? file : `${file}:${line}`;
    terminal.err(`${printable(where)}: ${printable(text)}\n`);
  }
  if (yaml === null) return exitCodes.NEGATIVE;
  if (written.length > 0) {
    const count = written.length === 1 ? "1 zone file" : `${written.length} zone files`;
    terminal.err(`azimuth: wrote ${count} to ${printable(wish.zones)}\n`);
  }
  terminal.out(yaml);
  if (errors.length > 0) {
    tellFaults(context, errors);
    terminal.err("azimuth: the configuration was printed, but `azimuth check` refuses it\n");
    return exitCodes.NEGATIVE;
  }
  return wish.strict && notes.length > 0 ? exitCodes.NEGATIVE : exitCodes.GOOD;
}

/** `Read 3 zones, 2 policies.`, and what the absence of faults means. */
function summaryText({ faults, summary }: CheckReport): string {
  const counts = Object.entries(summary).map(([what, count]) => `${what} ${count}`);
  const read = counts.length === 0 ? "" : `Read: ${counts.join(", ")}.\n`;
  return faults.length === 0 ? `${read}No findings.\n` : read;
}

function codeOf(faults: readonly Fault[]): number {
  return hasError(faults) ? exitCodes.NEGATIVE : exitCodes.GOOD;
}
