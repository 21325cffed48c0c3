// SPDX-License-Identifier: Apache-2.0
/**
 * The command `azimuth import`. It prints the new configuration on stdout, and notes on what was
 * not converted on stderr.
 */

import { isAbsolute, join } from "node:path";
import {
  type Call,
  type Commands,
  lazy,
  type Outcome,
  resolveArgumentPath,
  type Verb,
  withActions,
  withServer,
} from "../../runtime/terminal/command.ts";
import { printFaults } from "../../runtime/terminal/context.ts";
import { request } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import type { Terminal } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { ImportTarget } from "./check.ts";
import type { ImportReport, ImportSource, Progress } from "./offline.ts";
import type { PowerDnsSource } from "./powerdns/client.ts";
import {
  formatImportFailure,
  formatImportNotes,
  formatImportSummary,
  isDifference,
} from "./report.ts";

/** The actions of the command. Their modules are loaded on first use. */
const importActions = {
  importConfig: async (from: ImportSource, file: string, target: ImportTarget, view?: string) => {
    const { importConfig } = await import("./offline.ts");
    const { checkImportReport } = await import("./check.ts");
    const report = importConfig(from, file, target.zonesFolder, view, target.progress);
    return checkImportReport(report, from, target);
  },
  importPowerDns: async (source: PowerDnsSource | string, target: ImportTarget) => {
    const { importPowerDns } = await import("./powerdns/convert.ts");
    const { withFiles } = await import("./offline.ts");
    const { checkImportReport } = await import("./check.ts");
    const report = withFiles(await importPowerDns(source, target.zonesFolder, target.progress));
    return checkImportReport(report, "powerdns", target);
  },
  writeImported: lazy(async () => (await import("./files.ts")).writeImported),
  copyPowerDns: lazy(async () => (await import("./powerdns/copy.ts")).copyPowerDns),
};

export type ImportActions = typeof importActions;

const sources: readonly (ImportSource | "powerdns")[] = [
  "bind",
  "gdnsd",
  "knot",
  "nsd",
  "powerdns",
  "route53",
];

const verbs: readonly Verb<ImportActions>[] = [
  {
    name: "import",
    summary: "convert the configuration of BIND, gdnsd, Knot, NSD, PowerDNS or Route 53",
    doc: "Prints an azimuth.yaml, and lists on stderr what could not be converted. Records that `check` would refuse are left out and named. For steered names it writes azimuth.tests.yaml. Never changes the files of the other server.",
    arguments: [
      {
        name: "from",
        required: true,
        values: sources,
        doc: "Format of the file: `bind` for named.conf, `gdnsd` for the file config of gdnsd, `knot` for knot.conf, `nsd` for nsd.conf, `route53` for a JSON file of `aws route53` or a folder of them. `powerdns` takes pdns.conf, or asks a running PowerDNS.",
      },
      {
        name: "file",
        required: true,
        doc: "Configuration file. Included files are read too. For PowerDNS also the URL of its API.",
      },
    ],
    options: [
      {
        flags: "--accept-differences",
        doc: "Exit with code 0 despite the differences that the report lists.",
      },
      { flags: "--strict", doc: "Accept no differences, which is the default." },
      {
        flags: "--view <name>",
        doc: "From BIND: convert this view alone. Default: the view of the public, with those that differ by geography as policies.",
      },
      {
        flags: "--zones <folder>",
        doc: "Folder for the zone files that the import writes or copies. If it is relative, so are the paths of all zone files, as `apply` needs them: save the output in the current folder.",
        default: "azimuth-zones",
      },
      {
        flags: "--into <config>",
        doc: "From PowerDNS: write no files, and copy zones and keys into the running server that has this configuration.",
      },
      {
        flags: "--key-file <file>",
        doc: "From PowerDNS: file with its API key. Default: the key in PDNS_API_KEY.",
      },
      {
        flags: "--ca <file>",
        doc: "From PowerDNS over https: PEM file with the trusted authorities.",
      },
    ],
    negative:
      "the file cannot be read, `check` refuses the result, or it has differences that are not accepted",
    examples: [
      { line: "azimuth import bind /etc/bind/named.conf", doc: "from BIND" },
      { line: "azimuth import gdnsd /etc/gdnsd/config", doc: "from gdnsd" },
      { line: "azimuth import knot /etc/knot/knot.conf", doc: "from Knot" },
      {
        line: "azimuth import nsd --accept-differences /etc/nsd/nsd.conf",
        doc: "from NSD, once you have read the report",
      },
      {
        line: "azimuth import powerdns /etc/powerdns/pdns.conf",
        doc: "from the backends bind and geoip of PowerDNS",
      },
      {
        line: "azimuth import powerdns http://127.0.0.1:8081 --key-file pdns.key",
        doc: "from PowerDNS",
      },
      { line: "azimuth import route53 export", doc: "from Route 53" },
    ],
    run: runImport,
  },
];

export const commands: Commands = {
  heading: "Configuration",
  verbs: withActions(importActions, verbs),
};

interface Options {
  /** The folder for the zone files that the import writes. */
  readonly zones: string;
  readonly strict?: true;
  readonly acceptDifferences?: true;
  readonly keyFile?: string;
  /** The configuration of a running server, into which PowerDNS is copied. */
  readonly into?: string;
  readonly view?: string;
}

/** Runs the importer that the first argument names. */
function runImporter(
  call: Call<Options, ImportActions>,
  target: ImportTarget,
): Promise<ImportReport> {
  const { actions, args } = call;
  const [from, fileOrUrl = ""] = args;
  if (from !== "powerdns") {
    return actions.importConfig(
      from as ImportSource,
      resolveArgumentPath(call, fileOrUrl),
      target,
      call.options.view,
    );
  }

  // `host:port` counts as a URL too, so that the API client can advise to add `http://`.
  const isUrl = /:\/\/|^[^/]*:\d+(?:\/|$)/.test(fileOrUrl);
  return actions.importPowerDns(
    isUrl ? buildPowerDnsSource(call) : resolveArgumentPath(call, fileOrUrl),
    target,
  );
}

const PROGRESS_EVERY_MS = 10_000;

/**
 * Creates the progress display. A terminal shows every step on one rewritten line, since a step can
 * take long. A log gets a line only every PROGRESS_EVERY_MS.
 */
function createProgress({ err, errIsTerminal }: Terminal) {
  // When the next line of a log is due. The first step starts the clock.
  let dueAtMs: number | undefined;
  const show: Progress = (step) => {
    dueAtMs ??= performance.now() + PROGRESS_EVERY_MS;
    // Keep the first 30 and the last 45 characters of a long step, because a line that wraps could
    // not be rewritten. `\r` returns to the start of the line, and `\x1b[K` erases its rest.
    if (errIsTerminal) err(`\r${printable(step).replace(/(?<=^.{30}).{4,}(?=.{45}$)/, "…")}\x1b[K`);
    if (errIsTerminal || performance.now() < dueAtMs) return;

    dueAtMs = performance.now() + PROGRESS_EVERY_MS;
    err(`azimuth: ${printable(step)}\n`);
  };
  return { show, end: () => void (errIsTerminal && err("\r\x1b[K")) };
}

function buildPowerDnsSource(call: Call<Options, ImportActions>): PowerDnsSource {
  const { terminal, args, options } = call;
  const path = (file: string | undefined) =>
    file === undefined ? null : resolveArgumentPath(call, file);
  const key = terminal.environment["PDNS_API_KEY"] ?? "";
  return { url: args[1] ?? "", key, keyFile: path(options.keyFile), ca: path(options.ca) };
}

/** Returns the exit code for the notes of an import, and explains a failure. */
function judgeNotes({ options, terminal }: Call<Options>, notes: ImportReport["notes"]): number {
  if (options.acceptDifferences || !notes.some(isDifference)) return exitCodes.GOOD;
  terminal.err(
    "azimuth: the import is not exact: resolve its differences, or add --accept-differences\n",
  );
  return exitCodes.NEGATIVE;
}

/** Handles `--into`: copies zones and keys from PowerDNS into a running server, through its API. */
async function runCopy(call: Call<Options, ImportActions>, config: string): Promise<Outcome> {
  if (call.args[0] !== "powerdns") return { misuse: "--into is only for powerdns" };
  return withServer({ ...call, options: { config } }, async (server) => {
    const { copied, failed, isAborted, notes } = await call.actions.copyPowerDns(
      buildPowerDnsSource(call),
      (path, body) => request(server, { method: body ? "POST" : "GET", path, body }),
    );

    call.terminal.err(formatImportNotes(notes));
    call.terminal.out(`Zones copied: ${copied}${failed > 0 ? `, not copied: ${failed}` : ""}\n`);
    return isAborted || failed > 0 ? exitCodes.NEGATIVE : judgeNotes(call, notes);
  });
}

/**
 * Writes azimuth.tests.yaml. A file that an operator has written or edited is kept, which does not
 * fail the import.
 */
async function writeTests(call: Call<Options, ImportActions>, text: string): Promise<void> {
  const file = "azimuth.tests.yaml";
  const [refusal] = await call.actions.writeImported([
    { path: resolveArgumentPath(call, file), text },
  ]);
  const message = refusal ? `did not write ${file}: ${printable(refusal.text)}` : `wrote ${file}`;
  call.terminal.err(`azimuth: ${message}\n`);
}

async function runImport(call: Call<Options, ImportActions>): Promise<Outcome> {
  const { terminal, options, args } = call;
  if (options.view !== undefined && args[0] !== "bind")
    return { misuse: "--view is only for bind" };
  if (options.strict && options.acceptDifferences)
    return { misuse: "--strict contradicts --accept-differences" };
  if (options.into !== undefined) return runCopy(call, options.into);

  // Views have zones of the same name, and a private one must not replace the file of a public one.
  const viewFolder = options.view === undefined ? "" : `view-${encodeURIComponent(options.view)}`;
  const zones = resolveArgumentPath(call, join(options.zones, viewFolder));
  const progress = createProgress(terminal);
  const home = isAbsolute(options.zones) ? undefined : resolveArgumentPath(call, ".");
  const report = await runImporter(call, {
    zonesFolder: zones,
    home,
    progress: progress.show,
  }).finally(progress.end);

  // `written` are the new zone files. `errors` and `warnings` come from checking the result as
  // `azimuth check` does.
  const { yaml, notes, written = [], errors = [], warnings = [] } = report;
  terminal.err(yaml === null ? formatImportFailure(notes) : formatImportNotes(notes));
  if (yaml === null) return exitCodes.NEGATIVE;

  if (written.length > 0) {
    const count = written.length === 1 ? "1 zone file" : `${written.length} zone files`;
    terminal.err(`azimuth: wrote ${count} to ${printable(zones)}\n`);
  }

  terminal.out(yaml);
  printFaults(call, [...warnings, ...errors]);
  if (errors.length > 0) {
    terminal.err("azimuth: the configuration was printed, but `azimuth check` refuses it\n");
    return exitCodes.NEGATIVE;
  }

  if (report.tests !== undefined) await writeTests(call, report.tests);
  if (report.zones) terminal.err(formatImportSummary(notes, report.zones));
  return judgeNotes(call, notes);
}
