// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth install-agent`: writes the token and the configuration of an agent, starts it, and
 * requests a first report. The agent runs on an edge server, and reports its load and its clients'
 * latencies.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { requireText, textOf } from "../../base/common/text.ts";
import { KEYS_FOLDER } from "../../base/system/credentials.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { readBody, sendRequest } from "../../base/system/http-client.ts";
import { type Call, resolveArgumentPath } from "../../runtime/terminal/command.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { writeConfig } from "../../state/config/write-text.ts";
import { readOptions } from "../../steering/agent/agent.ts";
import { listListeners } from "../../steering/agent/latencies.ts";
import type { AgentOptions } from "../../steering/agent/options.ts";
import type { Report } from "../../steering/agent/report.ts";
import { waitFor } from "./start.ts";
import { AGENT_CONFIG, canUseSystemd, findAgentKeyPath, startAgentService } from "./systemd.ts";

export interface AgentSetupOptions {
  readonly listen?: string;
  readonly ports?: string;
  readonly config?: string;
  readonly start?: "service" | "background" | "no";
}

/** The characters of a bearer token (RFC 6750 §2.1). */
const TOKEN = /^[\w.~+/=-]{16,512}$/;
const KEY_NAME = "load";
const START_WAIT_MS = 30_000;
const REQUEST_MS = 2000;
/** Programs of Docker and Podman that hold a published port, as `ss -p` names them. */
const FORWARDERS = /\("(docker-proxy|conmon|rootlesskit|rootlessport)"/;
const CONTAINERS_MANUAL = "docs/latency.md#edges-in-containers";

export async function runInstallAgent(call: Call<AgentSetupOptions>): Promise<number> {
  const { terminal, options, args } = call;
  const token = (args[0] === "-" ? requireText("the token", readFileSync(0)) : args[0]!).trim();
  if (!TOKEN.test(token))
    throw new Error("the token must have 16 characters or more: `openssl rand -hex 32` makes one");

  const defaultFile = process.geteuid?.() === 0 ? AGENT_CONFIG : "agent.yaml";
  const file = resolveArgumentPath(call, options.config ?? defaultFile);
  const canBeService = file === AGENT_CONFIG && canUseSystemd();
  const start = options.start ?? (canBeService ? "service" : "background");
  if (start === "service" && !canBeService)
    throw new Error(
      `--start service needs root, systemd and the configuration ${AGENT_CONFIG}: use --start background`,
    );

  const keyFile = join(dirname(file), "keys", KEY_NAME);
  const text = composeConfig(
    options,
    start === "service" ? findAgentKeyPath(KEY_NAME) : `keys/${KEY_NAME}`,
  );
  const agentOptions = readOptions(file, text);
  refuseDifferentFile(file, text, "edit it and reload the agent");
  refuseDifferentFile(keyFile, `${token}\n`, "use the token in it");
  // A running agent would answer in place of the new one, whose settings would then seem to be in
  // force.
  if (
    start === "background" &&
    !existsSync(file) &&
    (await fetchAgentReport(agentOptions, token)) !== null
  )
    throw new Error(`another agent still runs on port ${agentOptions.listen.port}: stop it first`);

  makeFolder(dirname(file), 0o755);
  makeFolder(dirname(keyFile), 0o700);
  if (!existsSync(keyFile)) writeFileSync(keyFile, `${token}\n`, { mode: 0o600 });
  if (!existsSync(file)) writeConfig(file, Buffer.from(text), false);
  terminal.out(`Wrote ${file} and ${keyFile}.\n`);
  if (start === "no") return exitCodes.GOOD;

  if (start === "service") startAgentService(call.actions.program, keyFile);
  const report = await bringUpAgent(call, file, start, () => fetchAgentReport(agentOptions, token));
  terminal.out(describeNextStep(agentOptions, report));
  // The web server may be started later, so these are no errors.
  for (const warning of await listWarnings(agentOptions, report))
    terminal.err(`azimuth: warning: ${printable(warning)}\n`);
  return exitCodes.GOOD;
}

function composeConfig({ listen, ports }: AgentSetupOptions, tokenFile: string): string {
  // `ss` is the Linux tool from which the agent reads the round-trip times of connections.
  const entries = Object.entries({ tokenFile, listen, ports, latencies: "ss" });
  return entries.map(([key, value]) => (value ? `${key}: ${value}\n` : "")).join("");
}

/**
 * Throws if the file exists with other contents. So the command can be repeated, but never replaces
 * a file of the operator.
 */
function refuseDifferentFile(file: string, text: string, advice: string): void {
  if (existsSync(file) && textOf(readFileSync(file)).trim() !== text.trim())
    throw new Error(`${file} exists and has other contents: ${advice}, or remove it first`);
}

/**
 * Waits for the agent's first report. In the background mode it starts the agent first, unless one
 * answers already.
 */
async function bringUpAgent(
  call: Call,
  file: string,
  start: "service" | "background",
  fetchReport: () => Promise<Report | null>,
): Promise<Report> {
  const log =
    start === "service" ? "journalctl -u azimuth-agent" : join(dirname(file), "agent.log");
  let report = start === "service" ? null : await fetchReport();
  const child = start === "service" || report !== null ? null : startInBackground(call, file, log);

  // "" ends the wait: a report has come, or the process that was just started has ended.
  await waitFor(
    async () => {
      report = await fetchReport();
      return report !== null || (child !== null && child.exitCode !== null) ? "" : "no report";
    },
    { waitMs: START_WAIT_MS },
  );
  if (report === null)
    throw new Error(
      `the agent does not answer: see ${log}. If its port is taken, remove ${file} and use --listen`,
    );
  if (report.latencies === undefined)
    throw new Error(
      `the agent runs, but cannot measure latencies: ${report.latencyProblem?.reason ?? "install iproute2"}; see ${log}`,
    );
  if (child !== null)
    call.terminal.out(`The agent runs until the next reboot, or until \`kill ${child.pid}\`.\n`);
  return report;
}

async function listWarnings(agent: AgentOptions, { latencyProblem }: Report): Promise<string[]> {
  const warnings: string[] = [];
  // A problem that may only mean that no client is connected is worth no warning.
  if (latencyProblem?.mayBeIdle === false)
    warnings.push(
      `the agent measures nothing, because ${latencyProblem.reason} (${CONTAINERS_MANUAL})`,
    );

  const listeners = await listListeners(agent.ports, true).catch(() => "");
  const forwarder = FORWARDERS.exec(listeners)?.[1];
  if (forwarder !== undefined)
    warnings.push(
      `${forwarder} passes the clients on to a container, where the agent cannot see their connections (${CONTAINERS_MANUAL})`,
    );

  if (/^(127\.|::1$)/.test(agent.listen.host))
    warnings.push(`name servers on other machines cannot reach the agent at ${agent.listen.host}`);
  return warnings;
}

function startInBackground(
  { actions: { program } }: Call,
  file: string,
  logFile: string,
): ChildProcess {
  const log = openSync(logFile, "a", 0o600);
  const child = spawn(program.node, [program.script, "agent", file], {
    detached: true,
    stdio: ["ignore", log, log],
  });
  closeSync(log);
  // A failure to start shows in `exitCode`.
  child.on("error", () => {}).unref();
  return child;
}

/** Null if no agent with this token answers. */
async function fetchAgentReport({ listen }: AgentOptions, token: string): Promise<Report | null> {
  try {
    const response = await sendRequest({
      host: listen.host || "127.0.0.1",
      port: listen.port,
      path: "/load",
      headers: { authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(REQUEST_MS),
    });
    const report = JSON.parse(String(await readBody(response))) as Report;
    return response.statusCode === 200 && typeof report.load === "object" ? report : null;
  } catch {
    return null;
  }
}

function describeNextStep({ listen: { port } }: AgentOptions, { latencies }: Report): string {
  const networkCount = Object.keys(latencies?.ms ?? {}).length;
  const tokenFile = `/run/credentials/azimuth.service/keys_${KEY_NAME}`;
  return `The agent reports load and latencies on port ${port}. Client networks in its last measurement: ${networkCount}.

Do this once on the name servers: put the token into ${KEYS_FOLDER}/${KEY_NAME}, restart them, and add

  loads:
    agent: { load: connections, port: ${port}, tokenFile: ${tokenFile} }

If they run without systemd, set tokenFile to the path of the token. Then write \`load: agent\` in the pool, and \`learn: on\` in the policy.
`;
}
