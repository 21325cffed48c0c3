// SPDX-License-Identifier: Apache-2.0
/**
 * The commands that query a running server. Each sends one request and prints the document that it
 * gets.
 *
 * Each resolves with the exit code. A server of another version may send a document that this
 * program cannot print; with `--json` the document is printed unchanged.
 */

import type { ExplainQuery, ZoneStatus } from "../control/documents.ts";
import { forcedLines } from "../features/drain/text.ts";
import { zoneText } from "../features/zones/text.ts";
import { jsonText } from "../terminal/context.ts";
import { ask, fetchDocument, type ServerContext, zonePath } from "../terminal/request.ts";
import { auditText, statusText, transitionsText, zonesText } from "../terminal/status-text.ts";
import { printable } from "../terminal/table.ts";
import { exitCodes } from "../terminal/verb-rows.ts";
import { explainText } from "./explain-text.ts";

export function runStatus(context: ServerContext): Promise<number> {
  return ask(context, {
    path: "/api/v1/status",
    read: ({ status }) => status,
    print: (status, colour) =>
      statusText(status, colour) + forcedLines(status.forced, Date.now(), colour),
    code: ({ ready }) => (ready.ok ? exitCodes.GOOD : exitCodes.NEGATIVE),
  });
}

/** States of a zone that does not serve what its file says. */
const UNSOUND: readonly ZoneStatus["state"][] = ["stale", "failed", "expired"];

/** All zones, or all about the one that is named; `strict`: an unsound one is a negative answer. */
export function runZones(
  context: ServerContext,
  zone: string | undefined,
  strict = false,
): Promise<number> {
  const codeOf = (list: readonly ZoneStatus[]): number =>
    strict && list.some(({ state }) => UNSOUND.includes(state))
      ? exitCodes.NEGATIVE
      : exitCodes.GOOD;
  if (zone === undefined) {
    return ask(context, {
      path: "/api/v1/zones",
      read: ({ zones }) => zones,
      print: zonesText,
      code: codeOf,
    });
  }
  return ask(context, {
    path: zonePath(zone),
    read:
      ({ zones }) =>
      (value) =>
        zones([value])?.[0] ?? null,
    print: (document, colour) => zoneText(document, Date.now(), colour),
    code: (document) => codeOf([document]),
  });
}

export function runTransitions(context: ServerContext, limit: number): Promise<number> {
  return ask(context, {
    path: `/api/v1/transitions?limit=${limit}`,
    read: ({ transitions }) => transitions,
    print: transitionsText,
  });
}

export function runAudit(context: ServerContext, limit: number): Promise<number> {
  return ask(context, {
    path: `/api/v1/audit?limit=${limit}`,
    read: ({ audit }) => audit,
    print: auditText,
  });
}

export function runExplain(context: ServerContext, query: ExplainQuery): Promise<number> {
  return ask(context, {
    path: `/api/v1/explain?${new URLSearchParams({ ...query })}`,
    read: ({ explain }) => explain,
    print: explainText,
  });
}

export function runSelect(
  context: ServerContext,
  name: string,
  client: string,
  type: string,
): Promise<number> {
  return ask(context, {
    path: `/api/v1/select?${new URLSearchParams({ name, client, type })}`,
    read: ({ select }) => select,
    print: ({ endpoints, ttlSecs }) => {
      const lines = endpoints.map(({ endpoint, pop, v4, v6, target, records }) => {
        const addresses = [v4, v6, target].filter((one) => one !== null).join(" ");
        const answer = records?.join(", ") ?? addresses;
        return `${printable(`${answer}  ${endpoint} at ${pop}`)}\n`;
      });
      return `${lines.join("")}valid for ${ttlSecs} s\n`;
    },
  });
}

export function runReload(context: ServerContext): Promise<number> {
  return ask(context, {
    method: "POST",
    path: "/api/v1/reload",
    read: ({ condition }) => condition,
    print: ({ warnings = [] }) =>
      ["The configuration is in force.", ...warnings, ""].map(printable).join("\n"),
    code: ({ ok }) => (ok ? exitCodes.GOOD : exitCodes.NEGATIVE),
  });
}

/** Ends the server, and waits for it: whoever starts the next one finds ports and folder free. */
export async function runStop(context: ServerContext): Promise<number> {
  const { terminal, socketPath, actions, remote = null } = context;
  const said = await fetchDocument(context, "/api/v1/stop", "POST");
  if ("code" in said) return said.code;
  if (remote !== null) {
    // Its end cannot be seen from here: another server may answer at the same address.
    terminal.out(context.json ? jsonText(said.document) : "The server is stopping.\n");
    return exitCodes.GOOD;
  }
  const ended = await actions.hasEnded(socketPath);
  if (context.json) terminal.out(jsonText({ ended }));
  else terminal.out(ended ? "The server has stopped.\n" : "The server has not stopped yet.\n");
  return ended ? exitCodes.GOOD : exitCodes.NEGATIVE;
}
