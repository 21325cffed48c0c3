// SPDX-License-Identifier: Apache-2.0
/**
 * The commands that read a configuration without a server: check and compile.
 *
 * Results go to stdout and all other messages to stderr, so the output can always be piped.
 */

import { type Fault, hasError } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import type { CheckReport } from "../../reconciler/offline/check-config.ts";
import {
  type Call,
  type Commands,
  lazy,
  type Verb,
  withActions,
  withConfig,
} from "../../runtime/terminal/command.ts";
import { jsonText, printFaults, type VerbContext } from "../../runtime/terminal/context.ts";
import { findDistrust, findTokenFile } from "../../runtime/terminal/remote.ts";
import { faultsDocument, reportFaults } from "../../runtime/terminal/report.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import {
  color,
  config,
  configArgument,
  exitCodes,
  json,
} from "../../runtime/terminal/verb-rows.ts";

const handlers = {
  check: lazy(async () => (await import("../../reconciler/offline/check-config.ts")).checkConfig),
  isCheckout: lazy(
    async () => (await import("../../reconciler/offline/checkout-check.ts")).isCheckout,
  ),
  compile: lazy(
    async () => (await import("../../reconciler/offline/compile-config.ts")).compileConfig,
  ),
};

export type ConfigActions = typeof handlers;

type CheckCall = Call<{ readonly checkout?: true }, ConfigActions>;

const verbs: readonly Verb<ConfigActions>[] = [
  {
    name: "check",
    summary: "check a configuration for errors",
    doc: "Reads the configuration, its zones and its maps like a server, and prints all errors and warnings. For zones with `dnssec`, it prints the signatures, memory and time that they need. In the checkout of a cluster, secrets and databases that are not on this machine are checked only on the servers. Changes nothing.",
    arguments: [configArgument],
    options: [
      {
        flags: "--checkout",
        doc: "Treat the files as a checkout, whatever they say: read nothing outside their folder.",
      },
      config,
      json,
      color,
    ],
    negative: "there is an error; warnings are ignored",
    examples: [
      { line: "azimuth check", doc: "check the configuration of this machine" },
      { line: "azimuth check --json new.yaml", doc: "print errors and warnings as JSON" },
    ],
    run: (call: CheckCall) => withConfig(call, call.args[0], (config) => runCheck(call, config)),
  },
  {
    name: "compile",
    summary: "build the table for the next start of a server",
    doc: "Writes `table.azimuth` to the state folder of the configuration. The server serves this table at its next start, before it reads any zone file. A server that signs zones must build its table itself.",
    arguments: [configArgument],
    options: [
      {
        flags: "-o, --output <file>",
        doc: "File to write instead, or a folder for `table.azimuth`.",
      },
      config,
      json,
      color,
    ],
    negative: "there is an error, so nothing was written",
    examples: [
      { line: "azimuth compile azimuth.yaml", doc: "prepare the first start on this machine" },
      {
        line: "azimuth compile azimuth.yaml -o table.azimuth",
        doc: "write a file to copy to another machine",
      },
    ],
    run: (call: Call<{ readonly output?: string }, ConfigActions>) =>
      withConfig(call, call.args[0], (config) =>
        runCompile(call, config, call.options.output ?? null),
      ),
  },
];

export const configCommands: Commands = {
  heading: "Configuration",
  verbs: withActions(handlers, verbs),
};

const NAMED_MAX = 10;
const BETTER_MAP =
  "all clients of a country are located at one point. With `database: builtin`, distances also take states and undersea cables into account; `azimuth what-if` shows which clients would then get another POP";

async function runCheck(context: CheckCall, config: string): Promise<number> {
  const { terminal } = context;
  const hasServerVariable = Boolean(terminal.environment["AZIMUTH_SERVER"]);
  const isCheckout =
    context.options.checkout ?? (await context.actions.isCheckout(config, hasServerVariable));
  // The files of a checkout, or of a run in CI, may come from anybody, and are checked as
  // untrusted.
  const distrust = isCheckout
    ? { isCheckout, tokenFile: findTokenFile(terminal, {}) }
    : findDistrust(terminal);

  const report = await context.actions.check(config, isCheckout, distrust);
  if (context.json) {
    // `coarseMaps` names the maps with one point for each country. It is only for the hint below.
    const { faults, coarseMaps: _, ...details } = report;
    terminal.out(jsonText({ ...faultsDocument(faults), ...details }));
  } else {
    const colour = isColoured(terminal, "out", context.color);
    terminal.out(reportFaults(report.faults, { colour, folder: terminal.folder }));
    if (report.signing !== undefined) {
      terminal.out((await import("./signing-text.ts")).formatSigningReport(report.signing));
    }
    if (report.leftToServers?.length) printUncheckedFiles(context, report.leftToServers);
    terminal.out(summaryText(report));

    // This is a hint and not a warning, because scripts may rely on a check without findings.
    if (report.coarseMaps !== undefined && terminal.errIsTerminal)
      terminal.err(`azimuth: map ${report.coarseMaps.join(", ")}: ${BETTER_MAP}\n`);
  }
  return faultsToExitCode(report.faults);
}

function printUncheckedFiles({ terminal }: CheckCall, files: readonly string[]): void {
  const names = files.map((name) => name.replace(`${terminal.folder}/`, ""));
  const list = printable(listText(names, NAMED_MAX));
  const why = files.some((name) => terminal.exists(name))
    ? "they are missing here, or not safe to use from a checkout"
    : "this machine lacks them";
  terminal.out(
    `Not checked, because ${why}: ${list}. \`azimuth apply --dry-run\` checks them on the servers.\n`,
  );
}

async function runCompile(
  context: VerbContext<ConfigActions>,
  config: string,
  out: string | null,
): Promise<number> {
  const { terminal } = context;
  const { faults, written } = await context.actions.compile(config, out);
  if (context.json) {
    terminal.out(jsonText({ ...faultsDocument(faults), written }));
  } else {
    printFaults(context, faults);
    if (written !== null) {
      const { file, octets, digest } = written;
      terminal.out(`${printable(file)}: ${octets} bytes, digest ${digest}\n`);
    }
  }
  return written === null ? exitCodes.NEGATIVE : faultsToExitCode(faults);
}

function summaryText({ faults, summary }: CheckReport): string {
  const counts = Object.entries(summary).map(([kind, count]) => `${kind} ${count}`);
  const read = counts.length === 0 ? "" : `Read: ${counts.join(", ")}.\n`;
  return faults.length === 0 ? `${read}No findings.\n` : read;
}

function faultsToExitCode(faults: readonly Fault[]): number {
  return hasError(faults) ? exitCodes.NEGATIVE : exitCodes.GOOD;
}
