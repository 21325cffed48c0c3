// SPDX-License-Identifier: Apache-2.0
/** The command `azimuth export`. */
import {
  type Call,
  type Commands,
  lazy,
  pathOf,
  type Verb,
  withActions,
  withConfig,
} from "../../terminal/command.ts";
import { printDocument, refuse } from "../../terminal/context.ts";
import { printable } from "../../terminal/table.ts";
import { color, config, exitCodes, json } from "../../terminal/verb-rows.ts";
import type { ExportReport } from "./export.ts";

/** Imported on first use. */
const own = { exportFiles: lazy(async () => (await import("./export.ts")).exportWhenMerged) };

export type ExportActions = typeof own;

type ExportCall = Call<{ readonly force?: true }, ExportActions>;

const verbs: readonly Verb<ExportActions>[] = [
  {
    name: "export",
    summary: "export the served configuration and zones as files",
    doc: "Writes azimuth.yaml and the zone files with all changes by API and UPDATE. Comments and order of azimuth.yaml are kept. Run it on a server: it reads the state folder, and changes nothing there.",
    arguments: [{ name: "folder", required: true, doc: "Where the files are written." }],
    options: [
      {
        flags: "--force",
        doc: "Write into a folder that is not empty, such as a checkout, and replace its files.",
      },
      config,
      json,
      color,
    ],
    negative: "the configuration or a zone has an error, or the folder is not empty",
    examples: [{ line: "azimuth export checkout --force", doc: "bring a checkout up to date" }],
    run: (call: ExportCall) => withConfig(call, undefined, (file) => runExport(call, file)),
  },
];

export const commands: Commands = { heading: "Configuration", verbs: withActions(own, verbs) };

async function runExport(call: ExportCall, file: string): Promise<number> {
  const { actions, args, options } = call;
  const report = await actions.exportFiles(file, pathOf(call, args[0]!), options.force === true);
  if ("error" in report) return refuse(call, report);
  printDocument(call, report, reportText);
  return exitCodes.GOOD;
}

function reportText(report: ExportReport): string {
  const { config, resources, zones, links, warnings } = report;
  const lines = [
    ...warnings.map((text) => `Warning: ${text}`),
    ...links.map((path) => `${path} is a link to the file of this server.`),
    `${config} is written. Changed resources: ${resources}. Changed zones: ${zones}.`,
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}
