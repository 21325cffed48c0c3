// SPDX-License-Identifier: Apache-2.0
/**
 * Runs an example: its machines, Azimuth in front of them, and a way to stop and start machines.
 *
 * Everything is in this one process, on loopback, with nothing but npm. Orders come as lines in this
 * terminal (`stop fra`) or from another one by HTTP (`curl -X POST http://127.0.0.1:8084/stop/fra`).
 */
import { rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { start } from "../src/app/server/launch.ts";
import { apiCall } from "../src/base/common/api.ts";
import { defaultCountryFile } from "../src/base/system/default-country.ts";
import { HEALTH_FILE_NAME } from "../src/features/probes/health-file.ts";
import { LEARNED_FILE_NAME } from "../src/features/probes/learned-file.ts";
import { SAVED_TABLE_NAME } from "../src/runtime/dataplane/saved/saved-name.ts";
import { CONTROL_SOCKET_NAME } from "../src/runtime/http/socket.ts";
import { askServer } from "../src/runtime/terminal/client.ts";
import { loadConfig } from "../src/state/config/load.ts";
import { type Machines, startMachines } from "./machines.ts";

const HOST = "127.0.0.1";

export interface Example {
  /** Path of its azimuth.yaml. */
  readonly configFile: string;
  /** Where orders are taken by HTTP. */
  readonly controlPort: number;
  /** Printed when it serves: what to try. */
  readonly welcome: string;
  /** Starts the machines; by default one for each endpoint of the configuration. */
  readonly surround?: typeof startMachines;
}

/** Serves until Ctrl-C, SIGTERM or the line `quit`. */
export async function runExample(example: Example): Promise<void> {
  const { configFile, controlPort, welcome, surround = startMachines } = example;
  const { value } = loadConfig(configFile, { defaultCountryFile: defaultCountryFile() });
  if (value === null) fail(new Error(`\`azimuth check ${configFile}\` lists the errors`));
  const machines = await surround(value.state).catch(fail);
  await listen(machines, controlPort).catch(fail);
  // The machines are new, so what the last run knew of their health and load is wrong.
  for (const name of [HEALTH_FILE_NAME, LEARNED_FILE_NAME, SAVED_TABLE_NAME]) {
    rmSync(join(value.node.stateFolder, name), { force: true });
  }
  const daemon = await start(configFile).catch(fail);
  await daemon.serving;
  const printLink = async (): Promise<void> => {
    const socket = join(value.node.stateFolder, CONTROL_SOCKET_NAME);
    const reply = await askServer(socket, apiCall("createLink"), null, "example");
    if (reply.kind !== "document") return;
    print(`The console shows why a client gets its answer: ${reply.document.url}`);
    print('This link signs you in once. Type "console" for another.\n');
  };
  process.stdout.write(welcome);
  await printLink();

  const input = createInterface({ input: process.stdin });
  let ending = false;
  const end = async (): Promise<void> => {
    if (ending) return;
    ending = true;
    input.close();
    await daemon.stop();
    // The sockets of the machines end with the process.
    process.exit(0);
  };
  input.on("line", (line) => {
    const words = line.trim().split(/\s+/);
    const [verb] = words;
    if (verb === "quit" || verb === "exit") void end();
    else if (verb === "console") void printLink();
    else if (verb !== "") void obey(machines, words).then(print);
  });
  process.on("SIGINT", () => void end());
  process.on("SIGTERM", () => void end());
  process.on("SIGHUP", () => daemon.reload());
}

/** Takes orders by HTTP: `POST /stop/fra`, `POST /start/fra`; `GET /` lists the machines. */
function listen(machines: Machines, port: number): Promise<void> {
  const server = createServer((request, response) => void reply(machines, request, response));
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, HOST, resolve);
  });
}

async function reply(
  machines: Machines,
  { method, url = "/" }: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const [, ...words] = url.split("/");
  if (!words[0]) {
    response.end(`${machines.list()}\n`);
  } else if (method !== "POST") {
    response.writeHead(405, { allow: "POST" }).end("use curl -X POST\n");
  } else {
    response.end(`${await obey(machines, words)}\n`);
  }
}

async function obey(machines: Machines, words: readonly string[]): Promise<string> {
  return words[0] === "list" ? machines.list() : machines.obey(words).catch(reasonOf);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

function reasonOf(error: unknown): string {
  const { code, address, port, message } = error as NodeJS.ErrnoException & {
    readonly address?: string;
    readonly port?: number;
  };
  if (code === "EADDRINUSE" && port !== undefined) {
    return `another program uses ${address}:${port}; stop it, or change the port of the example`;
  }
  if (code === "EADDRNOTAVAIL") {
    return `this system has no address ${address}; on macOS: sudo ifconfig lo0 alias ${address}`;
  }
  return message;
}

function fail(error: unknown): never {
  process.stderr.write(`azimuth example: ${reasonOf(error)}\n`);
  process.exit(1);
}
