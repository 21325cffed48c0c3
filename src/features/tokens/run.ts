// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth token`. */
import { apiCall, type BodyOf } from "../../base/common/api.ts";
import { type Call, type Outcome, withServer } from "../../runtime/terminal/command.ts";
import { ask } from "../../runtime/terminal/request.ts";
import { cell, printable, tableText } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { TokenDocument } from "./schemas.ts";

const HEADINGS = ["NAME", "ROLE", "ZONES", "CREATED", "EXPIRES"];

type AddCall = Call<{ role: BodyOf<"addToken">["role"]; zones?: string; for?: string }>;

export function runAdd(call: AddCall): Promise<Outcome> {
  const { role, zones, for: duration } = call.options;
  const rights =
    zones === undefined ? undefined : [{ zones: zones.split(",").map((zone) => zone.trim()) }];
  return withServer(call, (server) =>
    ask(
      server,
      apiCall("addToken", { body: { name: call.args[0]!, role, rights, for: duration } }),
      {
        print({ token, warnings }) {
          warn(call, warnings);
          call.terminal.err("Keep this token now: it cannot be shown again.\n");
          return `${printable(token)}\n`;
        },
      },
    ),
  );
}

export function runList(call: Call): Promise<Outcome> {
  const columns = HEADINGS.map((heading) => ({ heading }));
  return withServer(call, (server) =>
    ask(server, apiCall("listTokens"), {
      print: (tokens, colour) =>
        tokens.length === 0
          ? "There are no tokens. `azimuth token add NAME --role admin` makes one.\n"
          : tableText(columns, tokens.map(tokenToCells), colour),
    }),
  );
}

function tokenToCells({ name, role, rights, createdAt, expiresAt, isExpired }: TokenDocument) {
  const timeText = (time: string | null) => time?.replace(/\.\d+/, "");
  const zones = new Set(rights?.flatMap((rule) => (rule.deny ? [] : rule.zones)) ?? ["all"]);
  return [
    cell(name, "bold"),
    cell(role),
    cell([...zones].join(",") || "none"),
    cell(timeText(createdAt) ?? "in node.apiAccess"),
    isExpired ? cell("expired", "bad") : cell(timeText(expiresAt) ?? "never"),
  ];
}

export function runRevoke(call: Call): Promise<Outcome> {
  return withServer(call, (server) =>
    ask(server, apiCall("revokeToken", { params: { name: call.args[0]! } }), {
      print({ name, unserved, warnings }) {
        warn(call, warnings);
        const names = unserved.map((server) => server.name).join(", ");
        const rest = names && `, but not yet on ${names}. Repeat this command to check again`;
        return `${printable(`The token ${name} is revoked${rest}.`)}\n`;
      },
      code: ({ unserved }) => (unserved.length === 0 ? exitCodes.GOOD : exitCodes.NEGATIVE),
    }),
  );
}

function warn({ terminal }: Call, warnings: readonly string[]): void {
  for (const text of warnings) terminal.err(`warning: ${printable(text)}\n`);
}
