// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth explain`: shows which answer a client gets, and why. The answer comes from a running
 * server, from the configuration (--offline), or from the table at another time (--at).
 */

import { apiCall } from "../../base/common/api.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import {
  addressCheck,
  must,
  nameCheck,
  timeCheck,
  typeCheck,
} from "../../runtime/terminal/checks.ts";
import {
  type Call,
  type Commands,
  lazy,
  type Outcome,
  type Verb,
  withActions,
  withConfig,
  withServer,
} from "../../runtime/terminal/command.ts";
import { printDocument, refuse } from "../../runtime/terminal/context.ts";
import { ask, type ServerContext } from "../../runtime/terminal/request.ts";
import { exitCodes, ofServer } from "../../runtime/terminal/verb-rows.ts";
import type { ExplainDocument, ExplainQuery } from "../../state/documents/documents.ts";
import { parsePrefix } from "../../steering/geo/prefix.ts";
import { parseMoment } from "../../steering/resource/moment.ts";
import { explainText } from "./explain-text.ts";

/**
 * Imported on first use. They reach the command as `call.actions`. `explainPast` serves any --at,
 * also one in the future.
 */
const handlers = {
  explainOffline: lazy(
    async () => (await import("../../reconciler/offline/explain-config.ts")).explainConfig,
  ),
  explainPast: lazy(
    async () => (await import("../../reconciler/offline/explain-config.ts")).explainPast,
  ),
};

export type ExplainActions = typeof handlers;

interface ExplainOptions {
  readonly client: string;
  readonly subnet?: string;
  readonly region?: string;
  readonly tcp?: true;
  readonly offline?: true;
  readonly at?: string;
}

const verbs: readonly Verb<ExplainActions>[] = [
  {
    name: "explain",
    summary: "show which answer a client gets, and why",
    doc: "Asks the running server. With --offline it needs no server and answers from the configuration, as if no probe had run yet.",
    arguments: [
      {
        name: "name",
        required: true,
        check: nameCheck,
        doc: "Domain name; the final dot may be left out.",
      },
      { name: "type", required: false, check: typeCheck, doc: "RR type. Default: A." },
    ],
    options: [
      {
        flags: "--client <address>",
        check: addressCheck,
        doc: "Address of the resolver, or of the client if it asks directly.",
        default: "127.0.0.1",
      },
      {
        flags: "--subnet <prefix>",
        check: must((text) => typeof parsePrefix(text) !== "string", "It is not a network."),
        doc: "EDNS client subnet of the query, such as 192.0.2.0/24.",
      },
      {
        flags: "--region <name>",
        doc: "A country or another region of the map, such as Brazil, BR or SA/BR. Its largest network takes the place of --client and --subnet.",
      },
      { flags: "--tcp", doc: "Explain a query over TCP." },
      { flags: "--offline", doc: "Use the configuration, not a running server." },
      {
        flags: "--at <time>",
        check: timeCheck,
        doc: "The answer at that time: in the past from the tables in the state folder, in the future as the configuration schedules it. In UTC if no time zone is given.",
      },
      ...ofServer,
    ],
    negative: "the query is not valid, or the configuration has an error",
    examples: [
      { line: "azimuth explain www.example.org", doc: "the answer for a client on this machine" },
      {
        line: "azimuth explain www.example.org --client 192.0.2.1 --at 2026-12-20T14:02",
        doc: "what this client got at 14:02",
      },
      {
        line: "azimuth explain www.example.org AAAA --client 198.51.100.7 --subnet 192.0.2.0/24",
        doc: "the answer for a client network behind a resolver",
      },
    ],
    run: explain,
  },
];

export const explainCommands: Commands = {
  heading: "Clients and endpoints",
  verbs: withActions(handlers, verbs),
};

async function explain(call: Call<ExplainOptions, ExplainActions>): Promise<Outcome> {
  const { actions, args, options } = call;
  const query: ExplainQuery = {
    name: args[0]!,
    type: args[1] ?? "A",
    client: options.client,
    subnet: options.subnet ?? "",
    transport: options.tcp === true ? "tcp" : "udp",
    ...(options.region !== undefined && { region: options.region }),
  };

  if (options.at !== undefined) {
    const at = parseMoment(options.at)!;
    return explainLocally(call, (config) => actions.explainPast(config, query, at));
  }
  if (options.offline !== true) return withServer(call, (server) => runExplain(server, query));

  const { socket, server } = options;
  if (socket !== undefined || server !== undefined) {
    const other = socket === undefined ? "--server" : "--socket";
    return { misuse: `--offline does not use a server, so ${other} is not allowed` };
  }
  return explainLocally(call, (config) => actions.explainOffline(config, query));
}

function explainLocally(
  call: Call,
  find: (config: string) => Promise<ExplainDocument | Refusal>,
): Promise<Outcome> {
  return withConfig(call, undefined, async (config) => {
    const result = await find(config);
    if ("error" in result) return refuse(call, result);
    printDocument(call, result, explainText);
    return exitCodes.GOOD;
  });
}

function runExplain(context: ServerContext, query: ExplainQuery): Promise<number> {
  return ask(context, apiCall("explain", { query }), { print: explainText });
}
