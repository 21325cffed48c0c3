// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the server of a Debian package with the oldest supported C library, and asks it as two clients. Symbol
 * versions alone would not show a wrong platform, a missing file, or a server that falls back to TypeScript.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { isMessage, readMessage } from "../../src/dns/protocol/message.ts";
import { emulateOldestSystem, type Platform } from "./platforms.ts";
import { run } from "./run.ts";

/** An emulated server takes minutes to start on a busy machine. */
const PATIENCE_MS = 900_000;
const RETRY_MS = 1000;

/** Without the built-in database, whose compilation takes minutes in an emulator. */
const CONFIG = `
node: { listen: ["127.0.0.1:0"], workers: 1, state: ./state, api: off, limits: { tableMiB: 64 } }
pops:
  fra: { latitude: 50.11, longitude: 8.68 }
  iad: { latitude: 38.95, longitude: -77.45 }
pools:
  web: { endpoints: { fra1: { pop: fra, v4: 192.0.2.1 }, iad1: { pop: iad, v4: 198.51.100.1 } } }
maps:
  world:
    default: EU
    networks:
      de: { prefixes: [85.214.0.0/24], location: fra }
      us: { prefixes: [8.8.8.0/24], location: iad }
policies: { nearest: { map: world, pool: web } }
zones: { example.org: { file: example.org.zone, steer: { www: nearest } } }
`;
const ZONE = "$TTL 60\n@ SOA ns.invalid. host.invalid. 1 3600 600 86400 60\n@ NS ns.invalid.\n";

/** By client: in Germany, and in the United States. */
const ANSWERS = { "85.214.0.0/24": "192.0.2.1", "8.8.8.0/24": "198.51.100.1" };

export async function tryPackage(file: string, platform: Platform, folder: string): Promise<void> {
  run("dpkg-deb", ["--extract", file, folder]);
  writeFileSync(join(folder, "azimuth.yaml"), CONFIG);
  writeFileSync(join(folder, "example.org.zone"), ZONE);

  const program = join(folder, "usr/lib/azimuth/package");
  const command = [
    join(program, "node_modules/node/bin/node"),
    join(program, "bin/azimuth.mjs"),
    "serve",
  ];
  const [emulator, ...options] = emulateOldestSystem(platform);
  const server = spawn(emulator!, [...options, ...command], {
    cwd: folder,
    env: { PATH: process.env["PATH"] },
    stdio: ["ignore", "ignore", "pipe"],
    timeout: PATIENCE_MS,
    killSignal: "SIGKILL",
  });
  const closed = once(server, "close");
  let log = "";
  server.stderr.on("data", (part) => (log += part));

  const awaitAnswer = async (client: string): Promise<string> => {
    while (server.exitCode === null && server.signalCode === null) {
      const port = /"udp":\[[^\]]*"port":(\d+)\D/.exec(log)?.[1];
      const answer = port && (await askAddress(Number(port), client));
      if (answer) return answer;
      await pause(RETRY_MS);
    }
    throw new Error(`the server of ${file} has not answered\n${log}`);
  };

  try {
    for (const [client, address] of Object.entries(ANSWERS))
      assert.equal(await awaitAnswer(client), address);
    assert.match(log, /kernel native, pump native/);
    assert.match(readFileSync(`/proc/${server.pid}/maps`, "utf8"), /sysroot\/\S*\/libc[-.]/);
  } finally {
    server.kill("SIGKILL");
    await closed;
  }
}

/** Undefined while the zone is not served. */
async function askAddress(port: number, ecs: string): Promise<string | undefined> {
  const socket = createSocket("udp4");
  socket.send(composeQuery({ name: "www.example.org", type: "A", ecs }), port, "127.0.0.1");
  const [reply] = await Promise.race([once(socket, "message"), pause(RETRY_MS, [])]);
  socket.close();

  const message = reply && readMessage(new Uint8Array(reply));
  return message && isMessage(message) ? message.answers[0]?.rdata.join(".") : undefined;
}
