// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the commands `azimuth backup`, `azimuth restore` and `azimuth fleet recover`, and their
 * handlers. They work on the files of this machine, and need no running server.
 */

import { must, serverAddressCheck } from "../../runtime/terminal/checks.ts";
import {
  type Call,
  type Commands,
  type Outcome,
  resolveArgumentPath,
  type Verb,
  withConfig,
} from "../../runtime/terminal/command.ts";
import { printDocument, printFaults, refuse } from "../../runtime/terminal/context.ts";
import {
  color,
  config,
  exitCodes,
  json,
  type OptionRow,
} from "../../runtime/terminal/verb-rows.ts";
import { parseServer, type ServerAddress } from "../../steering/resource/server-address.ts";
import type { SerialOptions } from "./serials.ts";
import { formatBackupReport, formatRestoreReport, printWarnings } from "./text.ts";

/**
 * The limit for --raise-serials. It is far below half of all serials, beyond which a serial would
 * count as older.
 */
const STEP_MAX = 1_000_000_000;

interface Options {
  readonly force?: true;
  readonly outside?: true;
  readonly address?: string;
  readonly from?: string;
  readonly dryRun?: true;
  readonly yes?: true;
  readonly serialsFrom?: string;
  readonly raiseSerials?: string;
  readonly revision?: string;
}

/** A string in the result is the reason why an address is invalid. 53 is the default port. */
const parseServerList = (text = ""): readonly (ServerAddress | string)[] =>
  text === "" ? [] : text.split(",").map((address) => parseServer(address.trim(), 53));

function createSerialOptionRows(defaultStep: number): readonly OptionRow[] {
  return [
    {
      flags: "--serials-from <addresses>",
      check: must(
        (text) => parseServerList(text).every((server) => typeof server !== "string"),
        "It must be IP addresses separated by commas, such as 192.0.2.1,192.0.2.2:5353.",
      ),
      doc: "Name servers that may have later serials, besides those that the zones notify. Each zone gets a higher serial than they have.",
    },
    {
      flags: "--raise-serials <number>",
      check: must(
        (text) => /^\d+$/.test(text) && Number(text) <= STEP_MAX,
        `It must be a number, 0 to ${STEP_MAX}.`,
      ),
      default: String(defaultStep),
      doc: "Add this to the serial of every zone, for name servers that cannot be asked.",
    },
  ];
}

const verbs: readonly Verb[] = [
  {
    name: "backup",
    summary: "write the configuration, the zones and the state into one file",
    doc: "The file is a tar archive, compressed if its name ends in .gz. It has the configuration with all files that it names, the changes made at run time, drains, the audit log and the revisions of a cluster. The server may be running.",
    arguments: [
      { name: "file", required: true, doc: "File to write. Only its owner can read it." },
    ],
    options: [
      { flags: "--force", doc: "Replace the file if it exists, and the backup is complete." },
      config,
      json,
      color,
    ],
    negative:
      "the file exists or cannot be written, the backup lacks a file, or the configuration has errors",
    examples: [{ line: "azimuth backup ns1.tar.gz", doc: "back up this server" }],
    run: runBackupCommand,
  },
  {
    name: "restore",
    summary: "restore the files of a backup",
    doc: "Checks the whole backup, and then writes the configuration, the zone files and the state. The server must be stopped. On a single server, serials continue above those that it and its secondaries have served since.",
    arguments: [{ name: "file", required: true, doc: "File that `azimuth backup` has written." }],
    options: [
      { flags: "--force", doc: "Replace existing files. They are kept in the state folder." },
      {
        flags: "--outside",
        doc: "Also write files outside the folders of the configuration and the state, at the paths that they had.",
      },
      {
        flags: "--address <address>",
        check: serverAddressCheck,
        doc: "The IP address of this machine, if the server had another one. See `azimuth move`.",
      },
      {
        flags: "--from <address>",
        check: serverAddressCheck,
        doc: "With --address: the address that it replaces, if the server had several.",
      },
      { flags: "--dry-run", doc: "Only check the backup, and show which answers would be lost." },
      ...createSerialOptionRows(0),
      {
        ...config,
        doc: `Where to put the configuration. Default: the first that exists of ./azimuth.yaml and /etc/azimuth/azimuth.yaml.`,
      },
      json,
      color,
    ],
    negative:
      "the backup is damaged, the server runs, files would be replaced without --force, or the restored configuration has errors",
    examples: [
      { line: "azimuth restore ns1.tar.gz -c /etc/azimuth/azimuth.yaml", doc: "on a new machine" },
      { line: "azimuth restore ns1.tar.gz --force", doc: "return to the time of the backup" },
    ],
    run: runRestoreCommand,
  },
  {
    name: "fleet recover",
    summary: "rebuild the cluster from this server if the majority is lost",
    doc: "Run it on one surviving server, or on one that was restored from a backup. It keeps its history, records and drains, removes the lost servers, and accepts changes again. It lists the followers and tokens that it knows.",
    arguments: [],
    options: [
      { flags: "-y, --yes", doc: "Do not ask for confirmation." },
      { flags: "--dry-run", doc: "Only show what would happen." },
      {
        flags: "--revision <number>",
        check: must((text) => /^[1-9]\d{0,7}$/.test(text), "It must be the number of a revision."),
        doc: "Lowest number for the new revision. It must be above that of every follower. Default: the next thousand that is at least 500 ahead.",
      },
      ...createSerialOptionRows(1000),
      config,
      json,
      color,
    ],
    negative:
      "a majority of the servers can be reached, another server has later changes, or the cluster uses etcd",
    examples: [{ line: "azimuth fleet recover", doc: "continue without the lost servers" }],
    run: runRecoverCommand,
  },
];

export const commands: Commands = { heading: "Recovery", verbs };

function parseSerialOptions({ serialsFrom, raiseSerials }: Options): SerialOptions {
  const servers = parseServerList(serialsFrom).filter((server) => typeof server !== "string");
  return { servers, step: Number(raiseSerials) };
}

function runBackupCommand(call: Call<Options>): Promise<Outcome> {
  return withConfig(call, undefined, async (path) => {
    const { makeBackup } = await import("./backup.ts");
    const report = await makeBackup(
      path,
      resolveArgumentPath(call, call.args[0]!),
      call.options.force === true,
    );
    if ("error" in report) return refuse(call, report);
    printWarnings(call, report.warnings);
    printDocument(call, report, formatBackupReport);
    return report.complete ? exitCodes.GOOD : exitCodes.NEGATIVE;
  });
}

function runRestoreCommand(call: Call<Options>): Promise<Outcome> {
  const { options } = call;
  return withConfig(call, undefined, async (path) => {
    if (options.from && !options.address) return refuse(call, { error: "--from needs --address" });

    const { restoreBackup } = await import("./restore.ts");
    const isDryRun = options.dryRun === true;
    const result = await restoreBackup(resolveArgumentPath(call, call.args[0]!), {
      ...parseSerialOptions(options),
      config: path,
      overwrites: options.force === true,
      writesOutside: options.outside === true,
      address: options.address,
      from: options.from,
      isDryRun,
      migrate: call.actions.migrateRestored,
    });
    if ("error" in result) return refuse(call, result);
    if (!isDryRun) {
      const { auditCommand } = await import("../setup/site.ts");
      auditCommand(call, result.stateFolder, "restoreBackup", { file: call.args[0]! });
    }

    const { faults, ...document } = result;
    printFaults(call, faults);
    printWarnings(call, result.warnings);
    printDocument(call, document, () => formatRestoreReport(result, isDryRun));
    // After a real restore, `role` is null if the restored configuration has errors.
    return isDryRun || result.role !== null ? exitCodes.GOOD : exitCodes.NEGATIVE;
  });
}

function runRecoverCommand(call: Call<Options>): Promise<Outcome> {
  const { options } = call;
  return withConfig(call, undefined, async (path) => {
    const { runRecover } = await import("./recover.ts");
    return runRecover(call, {
      ...parseSerialOptions(options),
      config: path,
      /** 0 lets the server choose the number. */
      revision: Number(options.revision ?? 0),
      isConfirmed: options.yes === true,
      isDryRun: options.dryRun === true,
    });
  });
}
