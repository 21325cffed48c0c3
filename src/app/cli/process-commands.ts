// SPDX-License-Identifier: Apache-2.0
/** The commands that start, reload and stop a process: serve, install-service, agent, reload, stop. */

import { dirname } from "node:path";
import { apiCall } from "../../base/common/api.ts";
import { guardThread } from "../../runtime/telemetry/guard.ts";
import { writeStderr } from "../../runtime/telemetry/stderr.ts";
import {
  type Call,
  type Commands,
  lazy,
  type Verb,
  withActions,
  withConfig,
  withServer,
} from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import { ask, fetchDocument, type ServerContext } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { config, configArgument, exitCodes, ofServer } from "../../runtime/terminal/verb-rows.ts";
import { findServerPid, untilReleased } from "../../runtime/threads/claim.ts";

/**
 * The longest time that `azimuth stop` waits. A server saves its table before it ends, which is
 * slow for a large one.
 */
const END_WAIT_MS = 60_000;

const loadSystemd = () => import("../../features/setup/systemd.ts");

/**
 * The actions that these commands use. They reach a command as `call.actions`, so that tests can
 * replace them.
 */
const handlers = {
  agent: async (file: string | undefined) => {
    guardThread("main");
    return (await import("../../steering/agent/main.ts")).runAgent(file, writeStderr);
  },
  checkAgent: lazy(async () => (await import("../../steering/agent/main.ts")).checkAgent),
  installService: lazy(async () => (await loadSystemd()).installService),
  /** Waits until the lock of the state folder is free. Resolves with false if the time runs out. */
  hasEnded: (socketPath: string) => untilReleased(dirname(socketPath), END_WAIT_MS),
};

export type ProcessActions = typeof handlers;

const verbs: readonly Verb<ProcessActions>[] = [
  {
    name: "serve",
    summary: "run the server",
    doc: "Runs in the foreground until it receives SIGTERM or SIGINT. SIGHUP makes it read the configuration again.",
    arguments: [configArgument],
    options: [config],
    negative: "the server could not start",
    examples: [
      {
        line: "azimuth serve /etc/azimuth/azimuth.yaml",
        doc: "serve the zones of this configuration",
      },
    ],
    run: (call) => withConfig(call, call.args[0], (config) => call.actions.serve(config)),
  },
  {
    name: "install-service",
    summary: "install the systemd units for this program",
    doc: "Writes the units of the server, the announcer and the agent to /etc/systemd, and creates the user `azimuth` and its folders. It starts and stops nothing. `init`, `join` and the Debian package need no such step.",
    arguments: [],
    options: [],
    negative: "the units could not be installed",
    examples: [
      {
        line: "azimuth install-service",
        doc: "after an upgrade, before a restore, or for an agent",
      },
    ],
    run: async ({ actions, terminal }) => {
      const lines = await actions.installService(actions.program);
      terminal.out([...lines, "The units are up to date.", ""].join("\n"));
      return exitCodes.GOOD;
    },
  },
  {
    name: "agent",
    summary: "report the load of this machine to name servers",
    doc: "Runs on a machine that serves clients, without a name server. It answers with load and capacity on port 8080. SIGHUP makes it read its configuration again.",
    arguments: [
      {
        name: "file",
        required: false,
        doc: "Configuration of the agent. Default: /etc/azimuth/agent.yaml if that exists.",
      },
    ],
    options: [{ flags: "--check", doc: "Only check the configuration for errors." }],
    negative: "the agent could not start",
    examples: [
      { line: "azimuth agent", doc: "report the load of this machine" },
      { line: "azimuth agent /etc/azimuth/agent.yaml", doc: "with a configuration" },
    ],
    run: ({ actions, args, options }: Call<{ readonly check?: true }, ProcessActions>) =>
      options.check ? actions.checkAgent(args[0]) : actions.agent(args[0]),
  },
  {
    name: "reload",
    summary: "reload the configuration and the zone files",
    doc: "Waits until the new version is in force or has been refused, and prints errors.",
    arguments: [],
    options: [
      {
        flags: "--force",
        doc: "Confirm the removal of most zones, of a folder's zones, or of most names of a zone.",
      },
      ...ofServer,
    ],
    negative:
      "an edit is not in force: it was refused, needs a restart, or in a cluster needs `apply`",
    examples: [{ line: "azimuth reload", doc: "load changed files" }],
    run: (call: Call<{ readonly force?: true }, ProcessActions>) =>
      withServer(call, (context) => runReload(context, call.options.force === true)),
  },
  {
    name: "stop",
    summary: "stop the running server",
    doc: "Works like SIGTERM: the server sends the answers in progress and saves its table. The command returns when the server has stopped. The systemd service stays stopped; other supervisors may start the server again.",
    arguments: [],
    options: ofServer,
    negative: "the server has not stopped after a minute, or systemd starts it again",
    examples: [{ line: "azimuth stop", doc: "stop the server on this machine" }],
    run: (call) => withServer(call, runStop),
  },
];

export const processCommands: Commands = { heading: "Run", verbs: withActions(handlers, verbs) };

function runReload(context: ServerContext, force: boolean): Promise<number> {
  return ask(context, apiCall("reload", { query: { force } }), {
    print: ({ warnings = [] }) =>
      ["The configuration is in force.", ...warnings, ""].map(printable).join("\n"),
    code: ({ ok }) => (ok ? exitCodes.GOOD : exitCodes.NEGATIVE),
  });
}

/** Stops the server and waits for its end, so that the next one finds ports and folder free. */
async function runStop(context: ServerContext<ProcessActions>): Promise<number> {
  const { terminal, socketPath, actions, remote = null } = context;
  const { isServiceProcess, keepServiceStopped } = await loadSystemd();
  const pid = remote === null ? findServerPid(dirname(socketPath)) : null;
  const isService = pid !== null && isServiceProcess(pid);

  const reply = await fetchDocument(context, apiCall("stop"));

  if ("code" in reply) return reply.code;
  if (remote !== null) {
    // Its end cannot be seen from here: another server may answer at the same address.
    terminal.out(context.json ? jsonText(reply.document) : "The server is stopping.\n");
    return exitCodes.GOOD;
  }

  const ended = await actions.hasEnded(socketPath);
  // systemd may restart a server that has ended, so the service is stopped too.
  if (ended && isService && !keepServiceStopped()) {
    if (context.json) terminal.out(jsonText({ ended: false }));
    terminal.err(
      "azimuth: systemd will restart the server: run `systemctl stop azimuth` as root\n",
    );
    return exitCodes.NEGATIVE;
  }

  if (context.json) terminal.out(jsonText({ ended }));
  else terminal.out(ended ? "The server has stopped.\n" : "The server has not stopped yet.\n");
  return ended ? exitCodes.GOOD : exitCodes.NEGATIVE;
}
