// SPDX-License-Identifier: Apache-2.0
/** The servers that are asked: Azimuth, and for each way one that does nothing but answer. */
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import { freePort } from "../../test/support/ports.ts";
import { RESOURCES, STEERED } from "../answers/served.ts";
import { pinned, startAzimuth } from "../support/server.ts";
import { steeredQueries, writeZone } from "../support/zones.ts";
import type { Way } from "./result.ts";

/** A protocol that can be asked for: a way, or REST over TLS. */
export type Transport = Way | "tls";

export interface Target {
  readonly pid: number;
  /** Host and port. */
  readonly at: (transport: Transport) => string;
  readonly stop: () => Promise<void>;
}

export async function startTarget(
  folder: string,
  program: string,
  cpu: number | undefined,
): Promise<Target> {
  mkdirSync(folder);
  const [api, doh] = [await freePort(), await freePort()];
  const { certificate, key } = makeSelfSigned(["127.0.0.1"]);
  writeFileSync(join(folder, "doh.crt"), certificate);
  writeFileSync(join(folder, "doh.key"), key);
  writeZone(join(folder, "bench.zone"), 1000);
  const server = await startAzimuth({
    folder,
    program,
    api: `127.0.0.1:${api}`,
    resources: RESOURCES,
    probe: STEERED,
    ...(cpu === undefined ? {} : { cpu }),
    nodeLines: [
      `tls: { certificate: doh.crt, key: doh.key, listenHttps: ["127.0.0.1:${doh}"] }`,
      `limits: { tcpConnections: 1000, tcpConnectionsPerClient: 1000, tcpConnectionsPerPrefix: 1000 }`,
    ],
  });
  const { pid, stop } = server;
  return { pid, stop, at: (transport) => `127.0.0.1:${transport === "doh" ? doh : api}` };
}

/** The least that a server in Node needs; `folder` has the certificate of `startTarget`. */
export async function startBare(
  transport: Transport,
  folder: string,
  cpu: number | undefined,
): Promise<Target> {
  const program = [process.execPath, join(import.meta.dirname, "bare.ts"), transport, folder];
  const command = pinned(program, cpu);
  const child = spawn(command[0]!, command.slice(1), { stdio: ["ignore", "pipe", "inherit"] });
  const kill = (): void => void child.kill("SIGKILL");
  process.on("exit", kill);
  const gone = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  const port = await new Promise<string>((resolve, reject) => {
    child.stdout.setEncoding("utf8").once("data", (text: string) => resolve(text.trim()));
    child.once("exit", (code) => reject(new Error(`the bare server ended with ${code}`)));
  });
  return {
    pid: child.pid!,
    at: () => `127.0.0.1:${port}`,
    stop: async () => {
      process.off("exit", kill);
      kill();
      await gone;
    },
  };
}

/** What k6/steps.js is to ask. */
export function k6Target(target: Target, way: Way): string {
  const at = target.at(way);
  return { rest: `http://${at}`, grpc: at, doh: `https://${at}/dns-query` }[way];
}

/** Requests for the steered name, each for another client network. */
export function urlsOf(target: Target, transport: Transport, count: number): readonly string[] {
  const queries = steeredQueries(STEERED, count);
  if (transport === "doh") {
    const base = `https://${target.at(transport)}/dns-query?dns=`;
    return queries.map((query) => base + Buffer.from(query).toString("base64url"));
  }
  const scheme = transport === "tls" ? "https" : "http";
  const base = `${scheme}://${target.at(transport)}/api/v1/select?name=${STEERED}&client=`;
  // The network is at the end of the query.
  return queries.map((query) => `${base}${query.subarray(-3).join(".")}.1`);
}
