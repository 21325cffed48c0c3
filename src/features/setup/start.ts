// SPDX-License-Identifier: Apache-2.0
/** Writes the configuration of a site, and has a server run with it. If that fails, the file is as before. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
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
import { CONTROL_SOCKET_NAME } from "../../http/socket.ts";
import { beginFile } from "../../state/write-file.ts";
import { LOG_NAME } from "../../telemetry/log-file.ts";
import type { Call } from "../../terminal/command.ts";
import { request } from "../../terminal/request.ts";
import { serverIn } from "../../threads/claim.ts";
import { requirePorts } from "./addresses.ts";
import { makeState, type Site } from "./site.ts";
import { hasUnit, planUnits, startService, stopService } from "./systemd.ts";

/** Milliseconds. */
const WAIT_MS = 60_000;
const POLL_MS = 100;

export const socketOf = ({ loaded }: Site): string =>
  join(loaded.node.stateFolder, CONTROL_SOCKET_NAME);

export const isRunning = ({ loaded }: Site): boolean => serverIn(loaded.node.stateFolder) !== null;

export const logOf = ({ start, loaded }: Site): string =>
  start === "service" ? "journalctl -u azimuth" : join(loaded.node.stateFolder, LOG_NAME);

/** Finds what would make `bringUp` fail, before anything is asked of a cluster. Makes the folders. */
export async function prepare({ actions }: Call, site: Site): Promise<void> {
  if (!isRunning(site)) await requirePorts(site.loaded.node);
  if (site.start === "service" && !hasUnit()) planUnits(actions.program);
  makeState(site);
  const isSame = site.loaded.node.cluster && !site.isNew;
  if (!isSame)
    accessSync(dirname(site.before ? realpathSync(site.file) : site.file), constants.W_OK);
}

export async function bringUp(call: Call, site: Site): Promise<void> {
  const { file, before, text } = site;
  const isChange = before === null || !Buffer.from(text).equals(before);
  if (isChange) writeConfig(file, Buffer.from(text), before !== null);
  if (site.start === "no") return;
  try {
    if (isRunning(site) && !(site.isNew && site.start === "service"))
      await runVerb(call, "upgrade", "--config", file);
    else await start(call, site);
  } catch (error) {
    if (before === null) rmSync(file);
    else if (isChange) writeConfig(file, before, true);
    throw error;
  }
}

function writeConfig(file: string, octets: Uint8Array, exists: boolean): void {
  const path = exists ? realpathSync(file) : file;
  const writer = beginFile(path, 0o644);
  try {
    // The service must be able to read it, whatever the umask is.
    writer.takeRights(exists ? statSync(path) : { ...statSync(dirname(path)), mode: 0o644 });
    writer.write(octets);
    writer.commit();
  } finally {
    writer.discard();
  }
}

async function start(call: Call, site: Site): Promise<void> {
  const earlier = serverIn(site.loaded.node.stateFolder);
  const child = site.start === "service" ? null : startInBackground(call, site);
  if (child === null) startService(call.actions.program);
  const reason = await waitFor(async () => {
    if (child !== null && child.exitCode !== null) throw new Error(lastWords(site));
    const server = serverIn(site.loaded.node.stateFolder);
    const reply = await request({ ...call, socketPath: socketOf(site) }, "/api/v1/status");
    return server !== earlier && reply.kind === "document" ? "" : "it does not answer";
  });
  if (reason === "") return;
  if (child === null) stopService();
  else child.kill();
  throw new Error(`the server has not started: see ${logOf(site)}`);
}

function startInBackground({ actions: { program } }: Call, site: Site): ChildProcess {
  const { uid, gid } = statSync(site.loaded.node.stateFolder);
  const caps = ["--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"];
  const isOther = process.geteuid?.() === 0 && uid !== 0;
  const asOwner = isOther
    ? ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--clear-groups", ...caps]
    : [];
  const [command, ...words] = [...asOwner, program.node, program.script, "serve", site.file];
  const { O_RDWR, O_CREAT, O_APPEND, O_NOFOLLOW } = constants;
  // The server reads it to rotate it, and may not be its owner.
  const log = openSync(logOf(site), O_RDWR | O_CREAT | O_APPEND | O_NOFOLLOW, 0o600);
  const child = spawn(command!, words, { detached: true, stdio: ["ignore", log, log] });
  closeSync(log);
  // `exitCode` shows it.
  child.on("error", () => {}).unref();
  return child;
}

function lastWords(site: Site): string {
  const line = readFileSync(logOf(site), "utf8").trimEnd().split("\n").at(-1)!;
  return `the server has not started: ${line.replace(/^azimuth: /, "") || `see ${logOf(site)}`}`;
}

/** `lack` gives what is still missing, or "". So does the result. */
export async function waitFor(lack: () => Promise<string>): Promise<string> {
  for (const end = performance.now() + WAIT_MS; ; await pause(POLL_MS)) {
    const reason = await lack();
    if (reason === "" || performance.now() > end) return reason;
  }
}

/** Another command of this program. Rejects with its last line. */
export function runVerb({ actions: { program } }: Call, ...words: string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(program.node, [program.script, ...words], { maxBuffer: Infinity }, (error, _, err) => {
      if (error === null) resolve();
      else
        reject(
          new Error(
            err
              .trimEnd()
              .split("\n")
              .at(-1)!
              .replace(/^azimuth: /, "") || error.message,
          ),
        );
    });
  });
}
