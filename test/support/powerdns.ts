// SPDX-License-Identifier: Apache-2.0
/** A client of the PowerDNS API, and a real PowerDNS on SQLite to compare with. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { type ApiReply, type Site, until } from "./daemon.ts";
import { findDaemon, stopDaemon } from "./peers.ts";
import { freePort } from "./ports.ts";

export const KEY = "a-key-for-the-tests-of-powerdns";
export const SERVER = "/api/v1/servers/localhost";

/** `line` is a method and a path, below that of the server unless it begins with /api. */
export type Ask = (
  line: string,
  body?: unknown,
  headers?: Readonly<Record<string, string>>,
) => Promise<ApiReply>;

/** A body that is a string is sent as it is. */
export function clientOf(url: string, key = KEY): Ask {
  return (line, body = undefined, more = {}) => {
    const [method, path = ""] = line.split(" ");
    const sent = typeof body === "string" ? body : (JSON.stringify(body) ?? "");
    const headers = {
      "x-api-key": key,
      accept: "application/json",
      ...(sent === "" ? {} : { "content-type": "application/json" }),
      "content-length": Buffer.byteLength(sent),
      ...more,
    };
    const address = url + (path.startsWith("/api") ? path : SERVER + path);
    return new Promise((resolve, reject) => {
      const outgoing = request(address, { method, headers, agent: false }, (response) => {
        const read = async (): Promise<ApiReply> => {
          const text = Buffer.concat(await response.toArray()).toString();
          const isJson = /json/.test(response.headers["content-type"] ?? "") && text !== "";
          const { statusCode: status = 0, headers } = response;
          return { status, text, headers, body: isJson ? JSON.parse(text) : null };
        };
        read().then(resolve, reject);
      });
      outgoing.on("error", reject).end(sent);
    });
  };
}

/** An RRset of a PATCH. */
export function replace(name: string, type: string, ...contents: readonly string[]) {
  const records = contents.map((content) => ({ content, disabled: false }));
  return { name, type, ttl: 60, changetype: "REPLACE", records };
}

export const remove = (name: string, type: string) => ({ name, type, changetype: "DELETE" });

/** The content of a LUA record in which octoDNS sends a dynamic record, without the script itself. */
export function dynamicContent(type: string, pools: object, rules: readonly object[]): string {
  const payload = Buffer.from(JSON.stringify({ pools, rules })).toString("base64");
  const encoded = payload.replaceAll("+", "-").replaceAll("/", "_");
  return `${type} ";-- octodns-dynamic:v1:${encoded}\nreturn '192.0.2.1'"`;
}

export const poolOf = (...values: readonly string[]) => ({
  values: values.map((value) => ({ value })),
});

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
export async function startPowerDns(site: Pick<Site, "path" | "atEnd">): Promise<PowerDns> {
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
