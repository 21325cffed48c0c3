// SPDX-License-Identifier: Apache-2.0
/**
 * The command `azimuth export`, which writes the served configuration and zones as files. On a
 * server it reads the state folder (export.ts). With a remote server it downloads the files by API
 * (download.ts).
 */

import { dirname } from "node:path";
import { apiCall } from "../../base/common/api.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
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
import { chooseServerConfig } from "../../runtime/terminal/config-path.ts";
import { printDocument, refuse, type VerbContext } from "../../runtime/terminal/context.ts";
import { chooseRemote } from "../../runtime/terminal/remote.ts";
import { printRefusal, request, type ServerContext } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { color, config, exitCodes, json, remote } from "../../runtime/terminal/verb-rows.ts";
import { isUsedStateFolder } from "../../state/config/checkout.ts";
import type { ExportReport } from "./read-export.ts";

const exportActions = {
  exportFiles: lazy(async () => (await import("./export.ts")).exportWhenMerged),
  refuseFullFolder: lazy(async () => (await import("./folder.ts")).refuseFullFolder),
  saveDownload: lazy(async () => (await import("./download.ts")).saveDownload),
};

export type ExportActions = typeof exportActions;

type ExportCall = Call<{ readonly force?: true; readonly checkout?: true }, ExportActions>;

const verbs: readonly Verb<ExportActions>[] = [
  {
    name: "export",
    summary: "export the served configuration and zones as files",
    doc: "Writes azimuth.yaml and the zone files with all changes by API and UPDATE. Comments and order of azimuth.yaml are kept. On a server it reads the state folder, and changes nothing there. From another machine it needs an admin token, and always writes a checkout.",
    arguments: [{ name: "folder", required: true, doc: "Where the files are written." }],
    options: [
      {
        flags: "--force",
        doc: "Write into a folder that is not empty, such as a checkout, and replace its files.",
      },
      {
        flags: "--checkout",
        doc: "Write a checkout for git, without the section `node`, secrets and links to this server's files. A folder that has a checkout keeps that form.",
      },
      config,
      ...remote,
      json,
      color,
    ],
    negative: "the configuration or a zone has an error, or the folder is not empty",
    examples: [
      { line: "azimuth export copy", doc: "for use on this server" },
      { line: "azimuth export dns --checkout --force", doc: "for a git repository" },
    ],
    run: runExport,
  },
];

export const commands: Commands = {
  heading: "Configuration",
  verbs: withActions(exportActions, verbs),
};

async function runExport(call: ExportCall): Promise<Outcome> {
  const { terminal, actions, args, options } = call;
  const [folder, force] = [resolveArgumentPath(call, args[0]!), options.force === true];
  const checkout = options.checkout === true;
  const chosen = chooseServerConfig(terminal, options.config);

  if (chooseRemote(terminal, options) !== null) {
    // A remote server is chosen, perhaps only by AZIMUTH_SERVER. A script on a server may set that
    // for other commands, and still expect a local export. So the export
    // stays local unless an option asks for a remote one.
    const asksRemote =
      checkout || (options.server ?? options.tokenFile ?? options.ca) !== undefined;
    const isOnServer = !asksRemote && "path" in chosen && (await canExportHere(call, chosen.path));
    if (!isOnServer) return withServer(call, (server) => downloadExport(server, folder, force));
    terminal.err(
      "azimuth: exporting the server on this machine, not AZIMUTH_SERVER; to export another server, use --server\n",
    );
  }

  if ("error" in chosen) return { misuse: chosen.error };
  return printReport(call, await actions.exportFiles(chosen.path, folder, force, checkout));
}

async function canExportHere({ actions, terminal }: ExportCall, config: string): Promise<boolean> {
  const socket = await actions.controlSocket(config);
  if (socket === null) return false;

  const stateFolder = dirname(socket);
  // The path with `/.` exists only for a user who may enter the folder.
  const mayEnter = terminal.exists(`${stateFolder}/.`);
  return mayEnter && isUsedStateFolder(stateFolder);
}

async function downloadExport(
  server: ServerContext<ExportActions>,
  folder: string,
  force: boolean,
): Promise<number> {
  const refusal = await server.actions.refuseFullFolder(folder, force);
  if (refusal !== null) return refuse(server, refusal);

  const reply = await request(server, apiCall("exportFiles"));
  if (reply.kind !== "document") return printRefusal(server, reply);

  return printReport(server, await server.actions.saveDownload(reply.document, folder));
}

function printReport(call: VerbContext, report: ExportReport | Refusal): number {
  if ("error" in report) return refuse(call, report);
  printDocument(call, report, formatReport);
  return exitCodes.GOOD;
}

const CHECKOUT_HINT =
  "For git, export into a new folder with --checkout, which leaves out this server's section `node` and files.";

function formatReport(report: ExportReport): string {
  const { config, revision, resources, zones, links, warnings } = report;
  const isBoundToOneServer = revision > 0 && links.length > 0;
  const lines = [
    ...warnings.map((text) => `Warning: ${text}`),
    ...links.map((path) => `${path} is a symbolic link to this server's file, not a copy.`),
    ...(isBoundToOneServer ? [CHECKOUT_HINT] : []),
    `${config} is written. Changed resources: ${resources}. Changed zones: ${zones}.`,
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}
