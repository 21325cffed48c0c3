// SPDX-License-Identifier: Apache-2.0
/** The commands that show a running server as a whole: status, transitions, audit. */

import { apiCall } from "../../base/common/api.ts";
import { formatForcedStates } from "../../features/drain/forced-text.ts";
import { must } from "../../runtime/terminal/checks.ts";
import { type Call, type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { ask, type ServerContext } from "../../runtime/terminal/request.ts";
import { exitCodes, type OptionRow, ofServer } from "../../runtime/terminal/verb-rows.ts";
import { auditText, statusText, transitionsText } from "./status-text.ts";

const limit: OptionRow = {
  flags: "--limit <n>",
  doc: "Number of changes to print, the newest ones.",
  default: "20",
  check: must((text) => /^[1-9]\d{0,8}$/.test(text), "It must be a positive number."),
};

const verbs: readonly Verb[] = [
  {
    name: "status",
    summary: "show the state of the running server",
    doc: "Prints version, table in force, memory, threads, readiness, and the errors of the last reload.",
    arguments: [],
    options: ofServer,
    negative: "the server is not ready",
    examples: [{ line: "azimuth status", doc: "the server on this machine" }],
    run: (call) => withServer(call, runStatus),
  },
  {
    name: "transitions",
    summary: "show the last changes of state",
    doc: "Prints the last changes of endpoints, zones, maps and configuration, with time and reason. The oldest comes first.",
    arguments: [],
    options: [limit, ...ofServer],
    negative: null,
    examples: [{ line: "azimuth transitions --limit 100", doc: "the last 100 changes" }],
    run: (call: Call<{ readonly limit: string }>) =>
      withServer(call, (server) => runTransitions(server, Number(call.options.limit))),
  },
  {
    name: "audit",
    summary: "show who changed what",
    doc: "Prints the last changes over the API and by commands, with time, user, origin and result. The oldest comes first.",
    arguments: [],
    options: [limit, ...ofServer],
    negative: null,
    examples: [{ line: "azimuth audit --limit 100", doc: "the last 100 changes" }],
    run: (call: Call<{ readonly limit: string }>) =>
      withServer(call, (server) => runAudit(server, Number(call.options.limit))),
  },
];

export const statusCommands: Commands = { heading: "Observe", verbs };

function runStatus(context: ServerContext): Promise<number> {
  return ask(context, apiCall("getStatus"), {
    print: (status, colour) =>
      statusText(status, colour) + formatForcedStates(status.forced, Date.now(), colour),
    code: ({ ready }) => (ready.ok ? exitCodes.GOOD : exitCodes.NEGATIVE),
  });
}

function runTransitions(context: ServerContext, limit: number): Promise<number> {
  return ask(context, apiCall("listTransitions", { query: { limit } }), {
    print: transitionsText,
  });
}

function runAudit(context: ServerContext, limit: number): Promise<number> {
  return ask(context, apiCall("listAudit", { query: { limit } }), {
    print: auditText,
  });
}
