// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the configuration of an installation, and starts the server with it, or lets a running
 * server hand over to a new process. If that fails, the former file is restored.
 */

import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import {
  accessSync,
  closeSync,
  constants,
  openSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { apiCall } from "../../base/common/api.ts";
import { askCluster } from "../../cluster/client.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { LOG_NAME } from "../../runtime/telemetry/log-file.ts";
import type { Call } from "../../runtime/terminal/command.ts";
import { request } from "../../runtime/terminal/request.ts";
import { findServerPid } from "../../runtime/threads/claim.ts";
import { writeConfig } from "../../state/config/write-text.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { requirePorts } from "./addresses.ts";
import { type Installation, makeServerFolders } from "./site.ts";
import {
  addDropIn,
  hasUnit,
  planUnits,
  removeDropIn,
  startService,
  stopService,
} from "./systemd.ts";
import { XDP_CAPABILITIES, XDP_DROP_IN } from "./xdp/permissions.ts";

const WAIT_MS = 60_000;
/** The longest wait for a server that is slow, but has not failed. */
const SLOW_MS = 600_000;
const POLL_MS = 100;

/** Thrown if the server may still come up. Its new configuration then stays in place. */
class StillStarting extends Error {}

export const controlSocketPath = ({ loaded }: Installation): string =>
  join(loaded.node.stateFolder, CONTROL_SOCKET_NAME);

export const isRunning = ({ loaded }: Installation): boolean =>
  findServerPid(loaded.node.stateFolder) !== null;

export const serverLogLocation = ({ start, loaded }: Installation): string =>
  start === "service" ? "journalctl -u azimuth" : join(loaded.node.stateFolder, LOG_NAME);

/**
 * Throws for anything that would make `bringUpServer` fail, before a cluster is contacted. Creates the
 * folders.
 */
export async function prepareInstallation({ actions }: Call, site: Installation): Promise<void> {
  if (!isRunning(site)) await requirePorts(site.loaded.node);
  // Called only because it throws if a service could not read the program.
  if (site.start === "service" && !hasUnit()) planUnits(actions.program);
  makeServerFolders(site);

  // The file of a server that is in a cluster already usually needs no change, so it may be
  // read-only.
  const isConfigKept = site.loaded.node.cluster && !site.isNew;
  if (!isConfigKept)
    accessSync(dirname(site.before ? realpathSync(site.file) : site.file), constants.W_OK);
}

/**
 * Writes the configuration and puts it into force. On failure it undoes its changes, unless the
 * server is only slow to start.
 */
export async function bringUpServer(call: Call, site: Installation): Promise<void> {
  const { file, before, text } = site;
  const isChange = before === null || !Buffer.from(text).equals(before);
  if (isChange) writeConfig(file, Buffer.from(text), before !== null);
  if (site.start === "no") return;

  const isService = site.start === "service";
  // A drop-in is a file that extends the systemd unit, here by the capabilities for XDP.
  const hasNewDropIn = isService && site.grantsXdp && addDropIn(XDP_DROP_IN);
  try {
    // A running server hands over to a new process. It is restarted instead if it needs new
    // capabilities, or if it is the service and gets a whole new configuration.
    if (isRunning(site) && !site.mustRestart && !(site.isNew && isService))
      await handOver(call, site);
    else await startServer(call, site);
  } catch (error) {
    if (error instanceof StillStarting) throw error;
    if (before === null) rmSync(file);
    else if (isChange) writeConfig(file, before, true);
    if (hasNewDropIn) removeDropIn(XDP_DROP_IN);
    // The service was running until this command restarted it, so it is started with the former
    // file.
    if (site.mustRestart) startService(call.actions.program);
    throw error;
  }
}

/** Puts a changed section `node` into force without losing a query. */
export function handOver(call: Call, { file }: Installation): Promise<void> {
  return runVerb(call, "upgrade", "--wait", String(SLOW_MS / 1000), "--config", file);
}

/**
 * Starts the server, and waits until it answers on its control socket. `child` is null if systemd
 * runs it.
 */
async function startServer(call: Call, site: Installation): Promise<void> {
  const formerPid = findServerPid(site.loaded.node.stateFolder);
  const child = site.start === "service" ? null : startInBackground(call, site);
  if (child === null) startService(call.actions.program);

  const isAlive = (): boolean =>
    child === null ? isServiceAlive() : (child.exitCode ?? child.signalCode) === null;
  const reason = await waitFor(
    async () => {
      if (child !== null && !isAlive()) throw new Error(describeFailedStart(site));
      const pid = findServerPid(site.loaded.node.stateFolder);
      const reply = await request(
        { ...call, socketPath: controlSocketPath(site) },
        apiCall("getStatus"),
      );
      // The former server may still answer while the service restarts.
      return pid !== formerPid && reply.kind === "document" ? "" : "it does not answer";
    },
    { goesOn: () => announceDelay(call, isAlive()) },
  );
  if (reason === "") return;

  if (isAlive())
    throw new StillStarting(
      `the server is still starting, and the configuration stays in place: see \`azimuth status\` and ${serverLogLocation(site)}`,
    );
  if (child === null) stopService();
  throw new Error(`the server has not started: see ${serverLogLocation(site)}`);
}

/** False if the service has failed, even if systemd has restarted it since. */
function isServiceAlive(): boolean {
  const { stdout } = spawnSync("systemctl", ["show", "--property=MainPID,NRestarts", "azimuth"], {
    encoding: "utf8",
  });
  return /^MainPID=[1-9]/m.test(stdout) && /^NRestarts=0$/m.test(stdout);
}

/**
 * Prints a notice if the server is still working on its start. Returns `isWorking`, for `goesOn` of
 * `waitFor`.
 */
export function announceDelay({ terminal }: Call, isWorking: boolean): boolean {
  if (isWorking)
    terminal.err(
      "Still waiting for the server. It keeps starting if you interrupt this command.\n",
    );
  return isWorking;
}

/**
 * Starts a detached server. Under root it runs as the owner of the state folder, with only the
 * capabilities that it needs.
 */
function startInBackground({ actions: { program } }: Call, site: Installation): ChildProcess {
  const { uid, gid } = statSync(site.loaded.node.stateFolder);
  const names = ["CAP_NET_BIND_SERVICE", ...(site.grantsXdp ? XDP_CAPABILITIES : [])];
  // `setpriv` wants "+net_bind_service" for CAP_NET_BIND_SERVICE.
  const capabilityList = names.map((name) => name.replace("CAP_", "+").toLowerCase()).join(",");
  const caps = [`--inh-caps=${capabilityList}`, `--ambient-caps=${capabilityList}`];

  const mustDropRoot = process.geteuid?.() === 0 && uid !== 0;
  const asOwner = mustDropRoot
    ? ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--clear-groups", ...caps]
    : [];
  const [command, ...words] = [...asOwner, program.node, program.script, "serve", site.file];

  const { O_RDWR, O_CREAT, O_APPEND, O_NOFOLLOW } = constants;
  // It is opened for reading too: the server reads the log to rotate it, and may not be its owner.
  const log = openSync(serverLogLocation(site), O_RDWR | O_CREAT | O_APPEND | O_NOFOLLOW, 0o600);
  const child = spawn(command!, words, { detached: true, stdio: ["ignore", log, log] });
  closeSync(log);
  // A failure to start shows in `exitCode`.
  child.on("error", () => {}).unref();
  return child;
}

function describeFailedStart(site: Installation): string {
  const line = readFileSync(serverLogLocation(site), "utf8").trimEnd().split("\n").at(-1)!;
  return `the server has not started: ${line.replace(/^azimuth: /, "") || `see ${serverLogLocation(site)}`}`;
}

interface WaitOptions {
  readonly waitMs?: number;
  /**
   * Called each time `waitMs` has passed. True extends the wait, because the server is only slow.
   */
  readonly goesOn?: () => boolean | Promise<boolean>;
}

/**
 * Polls `findObstacle`, which returns what is still missing, or "" for nothing. Returns "" on
 * success, and the last obstacle after the timeout.
 */
export async function waitFor(
  findObstacle: () => Promise<string>,
  { waitMs = WAIT_MS, goesOn }: WaitOptions = {},
): Promise<string> {
  const begin = performance.now();
  for (let end = begin + waitMs; ; await pause(POLL_MS)) {
    const reason = await findObstacle();
    if (reason === "") return "";
    if (performance.now() <= end) continue;

    if (performance.now() > begin + SLOW_MS || !(await goesOn?.())) return reason;
    end = performance.now() + waitMs;
  }
}

/** Returns the cluster as the local server sees it, or the reason why the request failed. */
export async function readFleet(site: Installation): Promise<ClusterDocument | string> {
  const reply = await askCluster(controlSocketPath(site), { kind: "fleet" });
  return reply.kind === "answer" ? (reply.value as ClusterDocument) : reply.detail;
}

/**
 * Runs another `azimuth` command as a child process. Rejects with the last line of its error
 * output.
 */
export function runVerb({ actions: { program } }: Call, ...words: string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(program.node, [program.script, ...words], { maxBuffer: Infinity }, (error, _, err) => {
      if (error === null) return resolve();

      const lastLine = err.trimEnd().split("\n").at(-1)!;
      reject(new Error(lastLine.replace(/^azimuth: /, "") || error.message));
    });
  });
}
