// SPDX-License-Identifier: Apache-2.0
/**
 * Fills the code caches of a compiled program, for packages whose server may not write them
 * (src/base/system/code-cache.ts). It runs a small server on loopback twice: from its files, and from its saved table.
 *
 *   node scripts/warm-cache.ts <folder>/bin/azimuth.mjs
 *
 * The caches fit only the Node.js that runs this script. It imports nothing of the sources, which an image lacks.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";

/** The probe fails at once, and so starts the threads of failover. */
const CONFIG = `
node: { listen: ["127.0.0.1:0"], workers: 1, api: off, log: { level: error } }
pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
probes:
  port: { kind: tcp, port: 1 }
pools:
  web:
    probes: [port]
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.1, probeAddress: 127.0.0.1 }
maps:
  world: { database: builtin }
policies:
  nearest: { map: world, pool: web, order: nearest }
zones:
  example.org: { file: example.org.zone, steer: { www: nearest } }
`;
const ZONE = "$TTL 60\n@ SOA ns1 root 1 7200 3600 1209600 60\n@ NS ns1\nns1 A 192.0.2.53\n";
const COMMANDS = ["check", "endpoints", "zones", "reload", "explain www.example.org"];
const WAIT_MS = { step: 200, max: 120_000 } as const;

const launcher = resolve(process.argv[2]!);
const cwd = mkdtempSync(join(tmpdir(), "azimuth-warm-"));
// Other settings could lead a command to another server, or give V8 other flags.
const options = { cwd, env: {} };
try {
  writeFileSync(join(cwd, "azimuth.yaml"), CONFIG);
  writeFileSync(join(cwd, "example.org.zone"), ZONE);
  await runServer(COMMANDS);
  await runServer([]);
} finally {
  rmSync(cwd, { recursive: true, force: true });
}

async function runServer(commands: readonly string[]): Promise<void> {
  const server = spawn(process.execPath, [launcher, "serve"], { ...options, stdio: "inherit" });
  const ended = once(server, "exit");
  try {
    const deadline = performance.now() + WAIT_MS.max;
    while (!(await runCommand("status").catch(() => null))) {
      if (server.exitCode !== null || performance.now() > deadline)
        throw new Error("the server did not become ready");
      await pause(WAIT_MS.step);
    }
    for (const command of commands) await runCommand(command);
  } finally {
    server.kill();
    await ended;
  }
}

function runCommand(line: string): Promise<unknown> {
  return promisify(execFile)(process.execPath, [launcher, ...line.split(" ")], options);
}
