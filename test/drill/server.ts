// SPDX-License-Identifier: Apache-2.0
/** A real process of the program on a host of its own, with file systems for its state and log. */
import { type ChildProcess, spawn } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { ask } from "./dns.ts";
import { API_TOKEN, REGULARS_FILE } from "./files.ts";
import { addHost, type Host } from "./network.ts";
import { Broken, eventually, PATIENCE_MS, slowdown } from "./patience.ts";
import { type Outcome, run, sh } from "./system.ts";
import type { World } from "./world.ts";

export interface Server {
  readonly name: string;
  readonly kind: "single" | "member" | "relay" | "follower";
  readonly host: Host;
  readonly folder: string;
  readonly state: string;
  readonly config: string;
  /** A file on a small file system, or a named pipe that `logReader` copies to a file. */
  readonly log: string;
  readonly logReader: ChildProcess | null;
  /** Index in `World.programs`. */
  program: number;
  status: "stopped" | "starting" | "running" | "frozen";
  /** Number of its starts and upgrades. */
  life: number;
  hasTypo: boolean;
  env: Record<string, string>;
}

/** Low enough that clients over TCP could take all. */
export const DESCRIPTORS_MAX = 300;

export function createServer(world: World, name: string, kind: Server["kind"]): Server {
  const folder = join(world.folder, name);
  const [state, logs] = [join(folder, "state"), join(folder, "logs")];
  for (const path of [state, logs]) mkdirSync(path, { recursive: true });
  sh(`mount -t tmpfs -o size=64m,mode=700 state ${state}`);
  sh(`mount -t tmpfs -o size=8m logs ${logs}`);
  writeFileSync(join(state, REGULARS_FILE.name), REGULARS_FILE.text);
  const log = join(logs, "log");
  let logReader = null;
  if (world.shape.log === "pipe") {
    sh(`mkfifo ${log}`);
    // Open for writing too, so that the reader sees no end between two processes.
    const stdio = [openSync(log, "r+"), openSync(join(folder, "log"), "a"), "ignore"] as const;
    logReader = spawn("cat", [], { stdio: [...stdio] });
  }
  return {
    name,
    kind,
    host: addHost(folder, world.servers.length + 1),
    folder,
    state,
    config: join(folder, "azimuth.yaml"),
    log,
    logReader,
    program: 0,
    status: "stopped",
    life: 0,
    hasTypo: false,
    env: {},
  };
}

function commandLine(world: World, server: Server, args: readonly string[], program: number) {
  return [...server.host.enter, process.execPath, world.programs[program]!.launcher, ...args];
}

export function composeVerbLine(world: World, server: Server, verb: "serve" | "announce") {
  const line = commandLine(world, server, [verb, server.config], server.program);
  return ["prlimit", `--nofile=${DESCRIPTORS_MAX}`, ...line];
}

/** Starts a verb that keeps running, as a supervisor does. */
export function spawnVerb(world: World, server: Server, verb: "serve" | "announce"): void {
  const [program, ...words] = composeVerbLine(world, server, verb);
  const log = openSync(server.log, "a");
  const env = { ...process.env, ...server.env };
  spawn(program!, words, { stdio: ["ignore", log, log], env });
  closeSync(log);
}

/** Processes with this verb. An upgrade starts one that is no child of the drill. */
export function processesOf(server: Server, verb = "serve"): number[] {
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  return pids.filter((pid) => {
    try {
      const words = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
      const isHere =
        statSync(`/proc/${pid}/ns/net`).ino === statSync(server.host.namespaceFile).ino;
      return words.includes(verb) && isHere;
    } catch {
      // It has ended meanwhile.
      return false;
    }
  });
}

export function signal(server: Server, name: NodeJS.Signals, verb = "serve"): void {
  for (const pid of processesOf(server, verb)) {
    try {
      process.kill(pid, name);
    } catch {
      // It has ended meanwhile.
    }
  }
}

/** Resolves when the server sends any answer. */
export async function start(world: World, server: Server): Promise<void> {
  server.status = "starting";
  server.life += 1;
  spawnVerb(world, server, "serve");
  await eventually("D6", "a server starts", async () => {
    const { rcode } = await ask(server.host.v4, "calm.example", "SOA");
    if (rcode !== "TIMEOUT") return null;
    if (processesOf(server).length > 0) return `${server.name} does not answer`;
    throw new Broken("D6", "a server starts", `${server.name} has ended at its start`);
  });
  server.status = "running";
}

export async function stop(server: Server, how: "SIGKILL" | "SIGTERM"): Promise<void> {
  server.status = "stopped";
  const pids = processesOf(server);
  signal(server, how);
  // The command line of a process is gone before its sockets are closed.
  const isAlive = (pid: number) => statSync(`/proc/${pid}`, { throwIfNoEntry: false });
  await eventually("D6", "a server stops when it is told to", () => {
    return pids.some(isAlive) ? `${server.name} still runs after ${how}` : null;
  });
}

/** Runs the command line on the host of the server. */
export async function command(
  world: World,
  server: Server,
  args: readonly string[],
  program = server.program,
): Promise<Outcome> {
  const line = commandLine(world, server, [...args, "--config", server.config], program);
  const what = `${server.name}: azimuth ${args.join(" ")}`;
  const outcome = await runCommand(world, line, what, server.env);

  // The drill's files are meant to replace its rollbacks, so it follows the advice of the refusal.
  const base = /To apply them as they are, use --base (\d+)/.exec(outcome.text)?.[1];
  return base === undefined ? outcome : command(world, server, [...args, "--base", base], program);
}

/** Runs the command line on another host, which has only the server's address, a token and the certificate. */
export function commandByApi(
  world: World,
  server: Server,
  args: readonly string[],
): Promise<Outcome> {
  const line = [process.execPath, world.programs[0]!.launcher, ...args];
  return runCommand(world, line, `by the API of ${server.name}: azimuth ${args.join(" ")}`, {
    AZIMUTH_SERVER: `https://${server.host.v4}:8443`,
    AZIMUTH_TOKEN_FILE: join(world.folder, "token"),
    AZIMUTH_CA: join(world.folder, `${server.name}.pem`),
  });
}

async function runCommand(
  world: World,
  line: readonly string[],
  what: string,
  env: object,
): Promise<Outcome> {
  const outcome = await run(line, { timeoutMs: 4 * PATIENCE_MS * slowdown(), env });
  world.note(`${what} → ${outcome.code}: ${outcome.text.split("\n").slice(-3).join(" / ")}`);
  if (outcome.code === null) throw new Broken("D2", "a command ends", `${what} hangs`);
  if (outcome.code === 70) throw new Broken("D6", "a command has no internal error", outcome.text);
  return outcome;
}

const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });

export interface Reply {
  /** 0 without a reply. */
  readonly status: number;
  readonly text: string;
}

export function api(
  server: Server,
  method: string,
  path: string,
  body?: object,
  token = API_TOKEN,
): Promise<Reply> {
  const headers = {
    authorization: `Bearer ${token}`,
    ...(body && { "content-type": "application/json" }),
  };
  // A change may wait long for other servers, and a read is repeated by its caller.
  const timeoutMs = Math.round((method === "GET" ? 10_000 : 2 * PATIENCE_MS) * slowdown());
  const options = { method, headers, agent, signal: AbortSignal.timeout(timeoutMs) };
  return new Promise((resolve) => {
    const fail = (error: Error) => resolve({ status: 0, text: error.message });
    request(`https://${server.host.v4}:8443${path}`, options, (reply) => {
      const done = (parts: Buffer[]) =>
        resolve({ status: reply.statusCode!, text: parts.join("") });
      reply.toArray().then(done, fail);
    })
      .on("error", fail)
      .end(body && JSON.stringify(body));
  });
}
