// SPDX-License-Identifier: Apache-2.0
/** `npm run example:cluster`: three servers on loopback that share one configuration. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { apiCall } from "../../src/base/common/api.ts";
import { askCluster } from "../../src/cluster/client.ts";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import { askServer } from "../../src/runtime/terminal/client.ts";
import type { ClusterDocument } from "../../src/state/revision/documents.ts";

const HERE = import.meta.dirname;
const AZIMUTH = join(HERE, "../../bin/azimuth.mjs");
const FOLDER = join(HERE, "state");
const NAMES = ["ns1", "ns2", "ns3"] as const;
const START_MS_MAX = 300_000;

const WELCOME = `
ns1, ns2 and ns3 answer on 127.0.0.1:5331, 5332 and 5333. In a second terminal:

  dig @127.0.0.1 -p 5332 www.example.org +short
  alias az='node bin/azimuth.mjs'
  az fleet -c examples/cluster/state/ns1/azimuth.yaml

Change an address in examples/cluster/zones/example.org.zone, and give it to all three by any of them:

  az apply examples/cluster/azimuth.yaml -c examples/cluster/state/ns2/azimuth.yaml

Here: "kill ns1" ends a server without warning, "start ns1" starts it again, "quit" ends all.
"console ns2" prints a link to the console of that server.

`;

const configOf = (name: string): string => join(FOLDER, name, "azimuth.yaml");

/** Each server has a folder of its own; a file with all three certificates is their authority. */
function writeConfigurations(): void {
  rmSync(FOLDER, { recursive: true, force: true });
  const pems = NAMES.map((name) => makeSelfSigned([name]));
  NAMES.forEach((name, i) => {
    mkdirSync(join(FOLDER, name), { recursive: true });
    writeFileSync(join(FOLDER, name, "cert.pem"), pems[i]!.certificate);
    writeFileSync(join(FOLDER, name, "key.pem"), pems[i]!.key, { mode: 0o600 });
    writeFileSync(join(FOLDER, "servers.pem"), pems.map((pem) => pem.certificate).join(""));
    const text = `node:
  name: ${name}
  listen: ["127.0.0.1:533${i + 1}"]
  workers: 1
  api: 127.0.0.1:833${i + 1}
  log: { level: warn }
  cluster:
    servers: { ns1: "127.0.0.1:5341", ns2: "127.0.0.1:5342", ns3: "127.0.0.1:5343" }
    certificate: cert.pem
    key: key.pem
    ca: ../servers.pem
`;
    writeFileSync(configOf(name), text);
  });
}

const servers = new Map<string, ChildProcess>();

function startServer(name: string): void {
  const child = spawn(process.execPath, [AZIMUTH, "serve", configOf(name)], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  servers.set(name, child);
  child.on("exit", () => {
    if (servers.get(name) === child) servers.delete(name);
  });
}

const socketOf = (name: string): string => join(FOLDER, name, "state/control.sock");

async function printLink(name: string): Promise<void> {
  const reply = await askServer(socketOf(name), apiCall("createLink"), null, "example");
  const text = reply.kind === "document" ? reply.document.url : "it does not answer";
  process.stdout.write(`The console of ${name}: ${text}\n`);
}

async function clusterOf(name: string): Promise<ClusterDocument | null> {
  const reply = await askCluster(socketOf(name), { kind: "fleet" });
  return reply.kind === "answer" ? (reply.value as ClusterDocument) : null;
}

async function untilLed(): Promise<void> {
  const until = Date.now() + START_MS_MAX;
  while (((await clusterOf("ns1"))?.leader ?? "") === "") {
    if (Date.now() > until || servers.size < NAMES.length)
      throw new Error("a server did not start");
    await pause(200);
  }
}

async function end(code: number): Promise<never> {
  const ended = [...servers.values()].map((child) => {
    const exit = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGTERM");
    return exit;
  });
  await Promise.all(ended);
  process.exit(code);
}

function obey(verb: string, name: string): string {
  const child = servers.get(name);
  if (verb === "kill" && child !== undefined) {
    child.kill("SIGKILL");
    return `${name} is gone`;
  }
  if (verb === "start" && child === undefined && NAMES.some((one) => one === name)) {
    startServer(name);
    return `${name} starts`;
  }
  return `kill or start one of ${NAMES.join(", ")}, or quit. Running: ${[...servers.keys()].join(", ")}`;
}

process.on("SIGINT", () => void end(0));
process.on("SIGTERM", () => void end(0));
writeConfigurations();
process.stdout.write("Three servers start, and found a cluster …\n");
for (const name of NAMES) startServer(name);
try {
  await untilLed();
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  await end(1);
}
process.stdout.write("They agree on their first revision:\n\n");
const first = [join(HERE, "azimuth.yaml"), "-c", configOf("ns1"), "--yes", "--reason", "start"];
const applied = spawn(process.execPath, [AZIMUTH, "apply", ...first], { stdio: "inherit" });
await new Promise((resolve) => applied.once("exit", resolve));
process.stdout.write(WELCOME);
await printLink("ns1");
createInterface({ input: process.stdin }).on("line", (line) => {
  const [verb = "", name = ""] = line.trim().split(/\s+/);
  if (verb === "quit") void end(0);
  else if (verb === "console") void printLink(name || "ns1");
  else process.stdout.write(`${obey(verb, name)}\n`);
});
