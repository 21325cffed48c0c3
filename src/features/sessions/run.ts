// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth console` and `azimuth session`. */
import { apiCall } from "../../base/common/api.ts";
import {
  describeCountedServers,
  describeUncountedServers,
} from "../../base/common/coverage-text.ts";
import { type Call, type Outcome, withServer } from "../../runtime/terminal/command.ts";
import { ask } from "../../runtime/terminal/request.ts";
import { cell, printable, tableText } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { SessionDocument, SignOut } from "./schemas.ts";

const HEADINGS = ["USER", "ROLE", "FROM", "STARTED", "EXPIRES"];

export function runConsole(call: Call): Promise<Outcome> {
  return withServer(call, (server) =>
    ask(server, apiCall("createLink"), {
      // The address of --server is known to work from this machine.
      print: ({ url }) =>
        `${printable(server.remote ? new URL(new URL(url).hash, server.remote.url).href : url)}\n`,
    }),
  );
}

export function runList(call: Call): Promise<Outcome> {
  const columns = HEADINGS.map((heading) => ({ heading }));
  return withServer(call, (server) =>
    ask(server, apiCall("listSessions"), {
      print: (sessions, colour) =>
        sessions.length === 0
          ? "This server has no sessions that you may see.\n"
          : tableText(columns, sessions.map(listCells), colour),
    }),
  );
}

function listCells({ user, role, isLimited, from, startedAt, expiresAt }: SessionDocument) {
  const times = [startedAt, expiresAt].map((time) => cell(time.replace(/\.\d+/, "")));
  return [
    cell(user, "bold"),
    cell(isLimited ? `${role} (some zones)` : role),
    cell(from),
    ...times,
  ];
}

export function runEnd(call: Call): Promise<Outcome> {
  return withServer(call, (server) =>
    ask(server, apiCall("endUserSessions", { params: { user: call.args[0]! } }), {
      print: (signOut) =>
        describeSignOut(signOut)
          .map((line) => `${printable(line)}\n`)
          .join(""),
      code: ({ unserved }) => (unserved.length === 0 ? exitCodes.GOOD : exitCodes.NEGATIVE),
    }),
  );
}

export function describeSignOut({ user, ended: count, coverage, unserved }: SignOut): string[] {
  const where = coverage === undefined ? "this server" : describeCountedServers(coverage);
  const lines = [
    count === 0
      ? `No session was ended: asked ${where}, and found none of ${user}. Check the name with \`azimuth session list\`.`
      : `Ended ${count} ${count === 1 ? "session" : "sessions"} of ${user} on ${where}.`,
    ...unserved.map(
      ({ name, reason }) => `${name} may still have sessions of this user: ${reason}.`,
    ),
  ];

  if (coverage !== undefined && coverage.missingCount > 0)
    lines.push(describeUncountedServers(coverage));
  return lines;
}
