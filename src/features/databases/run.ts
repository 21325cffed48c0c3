// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the verbs of `azimuth database`, on local files or through the API of a server, and prints
 * the results.
 */

import { hash } from "node:crypto";
import { type ApiCall, apiCall } from "../../base/common/api.ts";
import { formatWhatIfReport } from "../../reconciler/what-if/text.ts";
import { lazy } from "../../runtime/terminal/command.ts";
import {
  jsonText,
  printDocument,
  refuse,
  type VerbContext,
} from "../../runtime/terminal/context.ts";
import { ask, fetchDocument, type ServerContext } from "../../runtime/terminal/request.ts";
import { type Cell, cell, printable, tableText } from "../../runtime/terminal/table.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type {
  DatabaseChange,
  DatabaseOutcome,
  DatabaseStatus,
} from "../../state/documents/databases.ts";
import type { DatabaseRequest } from "./install.ts";

/** Imported on first use. */
export const ownActions = {
  databases: lazy(async () => (await import("./offline.ts")).listDatabases),
  changeDatabase: lazy(async () => (await import("./offline.ts")).changeDatabase),
  readFile: lazy(async () => (await import("./offline.ts")).readFileOrStdin),
};

export type DatabaseActions = typeof ownActions;

export async function runDatabaseList(
  context: VerbContext<DatabaseActions>,
  config: string,
): Promise<number> {
  const databases = await context.actions.databases(config);
  if ("error" in databases) return refuse(context, databases);
  printDocument(context, databases, listText);
  return exitCodes.GOOD;
}

export async function runDatabaseChange(
  context: VerbContext<DatabaseActions>,
  config: string,
  request: DatabaseRequest,
): Promise<number> {
  const outcome = await context.actions.changeDatabase(config, request);
  if ("error" in outcome) return refuse(context, outcome);
  return printOutcome(context, request, outcome);
}

/** `azimuth database list` through the API of a server, which reads its own configuration. */
export function listRemoteDatabases(server: ServerContext): Promise<number> {
  return ask(server, apiCall("listDatabases"), {
    print: listText,
  });
}

export async function changeRemoteDatabase(
  server: ServerContext<DatabaseActions>,
  request: DatabaseRequest,
): Promise<number> {
  const { id, action, force, dryRun } = request;
  const [params, query] = [{ database: id }, { force, dryRun }];

  let call: ApiCall<DatabaseChange>;
  if (action === "put") {
    const body = await server.actions.readFile(request.file ?? null);
    if (typeof body === "string") return refuse(server, { error: body });
    call = apiCall("putDatabase", {
      params,
      query: { ...query, sha256: hash("sha256", body) },
      body,
    });
  } else if (action === "update") call = apiCall("updateDatabase", { params, query });
  else call = apiCall("rollbackDatabase", { params });

  const reply = await fetchDocument(server, call);
  if ("code" in reply) return reply.code;
  return printOutcome(server, request, changeToOutcome(reply.document));
}

/**
 * Expands the API's reply to a `what-if` report for printing. An update leaves the policies the
 * same before and after. The fields that the reply lacks get placeholders.
 */
function changeToOutcome({ cases, ...change }: DatabaseChange): DatabaseOutcome {
  const rows = cases.map(({ policy, pops, ...otherFields }) => ({
    ...otherFields,
    policies: [policy, policy] as const,
    scopeBits: [0, 0] as const,
    pops: pops.map((pop) => ({ ...pop, filled: null })),
  }));
  const report = {
    clients: "networks",
    skippedLines: 0,
    gone: [],
    added: [],
    cases: rows,
  } as const;
  return { ...change, report: cases.length === 0 ? null : report };
}

function printOutcome(
  context: VerbContext,
  request: DatabaseRequest,
  outcome: DatabaseOutcome,
): number {
  const { terminal } = context;
  const isGood = outcome.result !== "refused" && outcome.result !== "failed";

  if (context.json) terminal.out(jsonText(outcome));
  else {
    const colour = isColoured(terminal, "out", context.color);
    if (outcome.report !== null) terminal.out(`${formatWhatIfReport(outcome.report, colour)}\n`);
    const line = `${printable(outcomeText(request, outcome))}\n`;
    if (isGood) terminal.out(line);
    else terminal.err(`azimuth: ${line}`);
  }
  return isGood ? exitCodes.GOOD : exitCodes.NEGATIVE;
}

function outcomeText({ id }: DatabaseRequest, { result, detail }: DatabaseOutcome): string {
  const heads = {
    updated: "the new version is in use",
    new: "the new version would be used",
    current: "nothing to do",
    refused: "the new version was refused (--force uses it anyway)",
    failed: "the database was not changed",
    restored: "rolled back",
  } as const;
  return `${id}: ${heads[result]}: ${detail}`;
}

function listText(list: readonly DatabaseStatus[], colour: boolean): string {
  if (list.length === 0) return "The configuration has no node.databases.\n";
  const columns = [
    { heading: "DATABASE" },
    { heading: "BUILT" },
    { heading: "LAST POLL" },
    { heading: "PREVIOUS" },
    { heading: "LAST VERSION" },
  ] as const;
  const rows = list.map((database): Cell[] => [
    cell(database.id, "bold"),
    database.builtAt === null ? cell("missing", "bad") : cell(database.builtAt.slice(0, 10)),
    cell(database.lookedAt?.slice(0, 16).replace("T", " ") ?? "never"),
    cell(database.hasPrevious ? "kept" : "none"),
    formatLastUpdate(database),
  ]);
  return tableText(columns, rows, colour);
}

function formatLastUpdate({ state, detail, error }: DatabaseStatus): Cell {
  if (error !== "") return cell(`failed: ${error}`, "bad");
  const text = state === "none" ? "none yet" : `${state}: ${detail}`;
  return cell(text, state === "refused" ? "warn" : "plain");
}
