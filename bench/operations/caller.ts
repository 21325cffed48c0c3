// SPDX-License-Identifier: Apache-2.0
/** Makes the calls of calls.ts, and finds the command or route of each in the tables of the product. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { routes } from "../../src/app/api/routes.ts";
import { verbs } from "../../src/app/cli/verbs.ts";
import type { RouteRow } from "../../src/runtime/http/route.ts";

export interface Target {
  readonly program: string;
  /** Where the commands run. */
  readonly folder: string;
  /** Has the configuration and the state of the server. */
  readonly server: string;
  /** These two are for the requests that a follower passes on. All others use the control socket. */
  readonly port: number;
  readonly token: string;
}

export interface Outcome {
  readonly label: string;
  readonly ms: number;
  readonly output: string;
}

export const labelRoute = ({ method, path }: RouteRow): string => `${method} ${path}`;
export const labelCommand = ({ name }: { readonly name: string }): string => `azimuth ${name}`;

/** Throws unless the call succeeds. */
export function makeCall(target: Target, line: string): Promise<Outcome> {
  const [, method, path, body] = /^([A-Z]+) (\S+) ?(.*)$/.exec(line) ?? [];
  if (method === undefined) return runCommand(target, line);
  return sendRequest(target, method, path!.startsWith("/") ? path! : `/api/v1/${path}`, body!);
}

async function runCommand({ program, folder, server }: Target, line: string): Promise<Outcome> {
  const verb = verbs.findLast(({ name }) => `${line} `.startsWith(`${name} `))!;
  const args = [program, ...line.split(" ")];
  if (verb.options.some(({ flags }) => flags.includes("--config")) && !args.includes("--config"))
    args.push("--config", join(server, "azimuth.yaml"));
  const options = { cwd: folder, maxBuffer: 2 ** 28 };

  const begunAt = performance.now();
  const { stdout } = await promisify(execFile)(process.execPath, args, options).catch((error) => {
    throw new Error(`exit code ${error.code}: ${(error.stderr || error.stdout).slice(-400)}`);
  });
  return { label: labelCommand(verb), ms: performance.now() - begunAt, output: stdout };
}

async function sendRequest(target: Target, method: string, path: string, body: string) {
  const row = findRoute(method, path.split("?")[0]!);
  const headers = {
    ...(row.body && { "content-type": "application/json" }),
    ...(row.isPassedOn && { authorization: `Bearer ${target.token}` }),
  };
  const to = row.isPassedOn
    ? { host: "127.0.0.1", port: target.port }
    : { socketPath: join(target.server, "state/control.sock") };

  const begunAt = performance.now();
  const sent = request({ ...to, method, path, headers, agent: false }).end(body);
  const [reply] = (await once(sent, "response")) as [IncomingMessage];
  const output = await text(reply);
  if (reply.statusCode! >= 400) throw new Error(`status ${reply.statusCode}: ${output}`);
  return { label: labelRoute(row), ms: performance.now() - begunAt, output };
}

/** As in the server, a fixed word goes before a parameter. */
function findRoute(method: string, path: string): RouteRow {
  const countParams = (row: RouteRow): number => row.path.split(":").length;
  return routes
    .filter((row) => row.method === method)
    .filter((row) => new RegExp(`^${row.path.replace(/:\w+/g, "[^/]+")}$`).test(path))
    .sort((a, b) => countParams(a) - countParams(b))[0]!;
}
