// SPDX-License-Identifier: Apache-2.0
/**
 * Programs that know how busy a machine is, from Debian's packages: each on loopback with a port and
 * files of its own, until the end of the test.
 */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { httpRequest, until } from "../daemon.ts";
import { findDaemon } from "../peers/peers.ts";
import { freePort } from "../ports.ts";

export interface LoadServer {
  readonly port: number;
  /** Its files. */
  readonly folder: string;
}

/** False, or why a test with these programs is skipped. */
export function skipWithout(...names: readonly string[]): string | false {
  const missing = names.filter((name) => findDaemon(name) === null);
  return missing.length > 0 && `needs ${missing.join(", ")} (scripts/install-peers.sh)`;
}

/** Starts a program that listens on `port`; `path` answers as soon as it does. */
async function start(
  t: TestContext,
  name: string,
  path: string,
  argsOf: (folder: string, port: number) => readonly string[],
): Promise<LoadServer> {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-load-"));
  const port = await freePort();
  const child = spawn(findDaemon(name)!, argsOf(folder, port), {
    stdio: ["ignore", "ignore", "pipe"],
    cwd: folder,
  });
  let said = "";
  child.stderr.on("data", (chunk) => {
    said += chunk;
  });
  const ended = new Promise((resolve) => child.once("exit", resolve));
  t.after(async () => {
    child.kill("SIGKILL");
    await ended;
    rmSync(folder, { recursive: true, force: true });
  });
  await until(`${name} answers`, async () => {
    if (child.exitCode !== null) throw new Error(`${name} has ended: ${said}`);
    return (await httpRequest(`http://127.0.0.1:${port}${path}`)).status < 500;
  });
  return { port, folder };
}

/**
 * Serves the files of its folder, with `more` directives of a server. One process, so that nothing is left
 * over.
 */
export function startNginx(t: TestContext, more = ""): Promise<LoadServer> {
  return start(t, "nginx", "/", (folder, port) => {
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((kind) => `${kind}_temp_path ${folder}/${kind};`)
      .join(" ");
    const config = `daemon off; master_process off; pid ${folder}/pid; error_log stderr;
events {}
http {
  access_log off; ${temporary}
  server { listen 127.0.0.1:${port}; root ${folder}; ${more} }
}
`;
    writeFileSync(join(folder, "nginx.conf"), config);
    return ["-e", "stderr", "-p", folder, "-c", join(folder, "nginx.conf")];
  });
}

/** Its exporter is part of it; the proxy `edge` takes 50 connections. */
export function startHaproxy(t: TestContext): Promise<LoadServer> {
  return start(t, "haproxy", "/metrics", (folder, port) => {
    const config = `defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
frontend edge
  bind 127.0.0.1:${port}
  maxconn 50
  http-request use-service prometheus-exporter if { path /metrics }
`;
    writeFileSync(join(folder, "haproxy.cfg"), config);
    return ["-db", "-f", join(folder, "haproxy.cfg")];
  });
}

export function startNodeExporter(t: TestContext): Promise<LoadServer> {
  return start(t, "prometheus-node-exporter", "/metrics", (_, port) => [
    `--web.listen-address=127.0.0.1:${port}`,
    "--collector.disable-defaults",
    "--collector.loadavg",
    "--collector.netdev",
  ]);
}
