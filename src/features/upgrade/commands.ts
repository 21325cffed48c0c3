// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth upgrade`: asks the running server to hand over to this program, and waits for the outcome.
 *
 * The old server closes its API before the new one opens it. So a missing reply is not an error for
 * a while, and the server that answers at the end, old or new, reports the result.
 */

import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { apiCall } from "../../base/common/api.ts";
import { must } from "../../runtime/terminal/checks.ts";
import { type Call, type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import { printRefusal, request, type ServerContext } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes, ofServer } from "../../runtime/terminal/verb-rows.ts";
import { UPGRADE_WAIT_SECS, type UpgradeStatus } from "../../state/documents/documents.ts";
import { explainOtherFormat } from "../../state/files/format.ts";

const POLL_MS = 100;
/** A migration copies the state folder, which may have the files of 100,000 zones. */
const MIGRATION_SECS = 600;
/**
 * Extra time for the old server, which saves its table, on top of the wait for the new one.
 * Milliseconds.
 */
const SPARE_MS = 60_000;

const verbs: readonly Verb[] = [
  {
    name: "upgrade",
    summary: "replace the running server with this version",
    doc: "The running server starts the program that this command belongs to, and hands its sockets over when the new program is ready. No query is lost. If the new program does not become ready, the old one keeps running. To change to a later version in another folder, run the command there.",
    arguments: [],
    options: [
      {
        flags: "--wait <seconds>",
        check: must(
          (text) => /^[1-9]\d{0,3}$/.test(text) && Number(text) <= 3600,
          "It must be 1 to 3600.",
        ),
        doc: "How long to wait for the new program to become ready; at least ten minutes if it migrates the state folder.",
        default: String(UPGRADE_WAIT_SECS),
      },
      ...ofServer,
    ],
    negative: "the new program did not become ready, and the old one keeps running",
    examples: [
      { line: "azimuth upgrade", doc: "after the installation of a new version" },
      { line: "azimuth upgrade --wait 300", doc: "wait longer, for a server with large zones" },
    ],
    run: (call: Call<{ readonly wait: string }>) =>
      withServer(call, (server) => runUpgrade(server, Number(call.options.wait))),
  },
];

export const commands: Commands = { heading: "Run", verbs };

async function runUpgrade(context: ServerContext, readySecs: number): Promise<number> {
  const { actions, remote = null, socketPath, terminal } = context;
  const isMigrated = remote === null && explainOtherFormat(dirname(socketPath)) !== "";
  const waitSecs = Math.max(readySecs, isMigrated ? MIGRATION_SECS : 0);
  // A server on another machine starts the program that is installed there.
  const { script, node } = actions.program;
  const query = { waitSecs, ...(remote === null && { program: script, node }) };

  const reply = await request(context, apiCall("upgrade", { query }));
  if (reply.kind !== "document") return printRefusal(context, reply);

  const outcome = await waitForOutcome(context, reply.document.id, waitSecs * 1000 + SPARE_MS);
  if (typeof outcome === "number") return outcome;
  if (context.json) terminal.out(jsonText(outcome));

  const { state, from, to, reason } = outcome;
  if (state === "done") {
    if (!context.json) terminal.out(printable(`Version ${to} has taken over from ${from}.`) + "\n");
    for (const line of await fetchWarnings(context)) terminal.err(`azimuth: ${printable(line)}\n`);
    return exitCodes.GOOD;
  }

  terminal.err(`azimuth: ${printable(`${reason}. Version ${from} keeps running`)}.\n`);
  return exitCodes.NEGATIVE;
}

/**
 * Fetches the warnings of the new server, such as for a configuration that the new program has
 * refused.
 */
async function fetchWarnings(context: ServerContext): Promise<readonly string[]> {
  const reply = await request(context, apiCall("getStatus"));
  return reply.kind === "document" ? (reply.document.ready.warnings ?? []) : [];
}

/** Polls until the upgrade has ended. Returns an exit code if no server reports that in time. */
async function waitForOutcome(
  context: ServerContext,
  id: string,
  waitMs: number,
): Promise<UpgradeStatus | number> {
  const deadline = performance.now() + waitMs;
  for (;;) {
    await pause(POLL_MS);
    const reply = await request(context, apiCall("upgradeStatus"));
    if (reply.kind === "document") {
      const status = reply.document;
      if (status.id === id && status.state !== "running") return status;
    }

    if (performance.now() < deadline) continue;
    const reason = "the outcome of the upgrade is not known";
    return printRefusal(
      context,
      reply.kind === "document" ? { kind: "unreachable", reason } : reply,
    );
  }
}
