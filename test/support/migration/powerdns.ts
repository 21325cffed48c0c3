// SPDX-License-Identifier: Apache-2.0
/** A real PowerDNS on SQLite to compare with. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { type Site, until } from "../daemon.ts";
import { findDaemon, stopDaemon } from "../peers/peers.ts";
import { freePort } from "../ports.ts";
import { type Ask, clientOf, KEY } from "./powerdns-client.ts";

/** Where the Debian package pdns-backend-sqlite3 is installed or unpacked. */
const ROOT = process.env["PDNS_SQLITE_ROOT"] ?? "/";
const [backend] = globSync(join(ROOT, "usr/lib/*/pdns/libgsqlite3backend.so"));

export const skipPowerDns = (): string | false =>
  (backend === undefined || findDaemon("pdns_server") === null) &&
  "needs the Debian packages pdns-server and pdns-backend-sqlite3";

export interface PowerDns {
  readonly url: string;
  /** Of DNS, on 127.0.0.1. */
  readonly port: number;
  readonly pid: number;
  readonly ask: Ask;
}

/** It sends nothing by itself: no NOTIFY, no transfer request, no poll for security notices. */
export async function startPowerDns(
  site: Pick<Site, "path" | "atEnd">,
  more: Readonly<Record<string, string>> = {},
): Promise<PowerDns> {
  const folder = site.path("pdns");
  mkdirSync(folder);
  const database = new DatabaseSync(join(folder, "zones.db"));
  const schema = join(ROOT, "usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql");
  database.exec(`PRAGMA journal_mode = WAL; ${readFileSync(schema, "utf8")}`);
  database.close();
  const [port, apiPort] = [await freePort(), await freePort()];
  const settings = {
    "module-dir": dirname(backend!),
    launch: "gsqlite3",
    "gsqlite3-database": join(folder, "zones.db"),
    "gsqlite3-dnssec": "yes",
    "socket-dir": folder,
    "local-address": "127.0.0.1",
    "local-port": port,
    "security-poll-suffix": "",
    "only-notify": "",
    "disable-syslog": "yes",
    api: "yes",
    "api-key": KEY,
    "webserver-address": "127.0.0.1",
    "webserver-port": apiPort,
    ...more,
  };
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(join(folder, "pdns.conf"), lines.join(""));
  const child = spawn(findDaemon("pdns_server")!, [`--config-dir=${folder}`], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.on("data", (part) => {
    log = (log + part).slice(-4096);
  });
  site.atEnd(() => stopDaemon(child));
  const url = `http://127.0.0.1:${apiPort}`;
  const ask = clientOf(url);
  await until("PowerDNS listens", async () => child.exitCode !== null || (await ask("GET ")));
  assert.equal(child.exitCode, null, log);
  return { url, port, pid: child.pid!, ask };
}
