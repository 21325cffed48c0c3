// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the HTTP requests of server, commands and agent. Probes open their own connections
 * (src/steering/plugins/http-line.ts).
 *
 * It uses node:http. `fetch` supports neither Unix sockets nor a TLS context, and undici, which is
 * behind it, takes 15 MiB more. Errors are passed on unchanged: each caller has its own words for them.
 *
 * Invariants
 *   H1  Redirects are not followed, because they could send a secret to another server.
 *   H2  Each request has its own connection, unless it is given a pool.
 *   H3  node:http and node:https are loaded with the first request: most servers send none.
 *   H4  A request goes through a proxy only if its caller and the operator both ask for that. Many machines
 *       set HTTPS_PROXY for all programs, and that proxy may not reach internal servers.
 */

import type { Agent, ClientRequest, IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import type { SecureContext } from "node:tls";
import { requireRoom } from "./budget/room.ts";

export interface HttpRequest extends Omit<RequestOptions, "agent" | "timeout"> {
  /** In place of `protocol`, `host`, `port` and `path`. */
  readonly url?: URL;
  readonly body?: string | Uint8Array | undefined;
  /** For https: the trusted authorities, and the client certificate. */
  readonly secureContext?: SecureContext | undefined;
  readonly pool?: ConnectionPool;
  /** For https without a pool: follows HTTPS_PROXY and NO_PROXY, if NODE_USE_ENV_PROXY is 1. */
  readonly mayUseProxy?: boolean;
  /** Ends the request with this message if no data arrives for so long, also within the body. */
  readonly idle?: { readonly ms: number; readonly message: string };
}

/** Resolves when the headers have arrived. The caller reads the body, or destroys the response. */
export function sendRequest(request: HttpRequest): Promise<IncomingMessage> {
  const { url, body, pool, idle, mayUseProxy = false, ...rest } = request;
  const isSecure = (url ?? rest).protocol === "https:";
  return new Promise((resolve, reject) => {
    const agent = pool?.agent(isSecure) ?? createAgent(isSecure, { mayUseProxy });
    const options = { ...rest, agent, timeout: idle?.ms };
    const { request: startRequest } = loadHttpModule(isSecure);
    const outgoing = url === undefined ? startRequest(options) : startRequest(url, options);

    let incoming: IncomingMessage | null = null;
    outgoing.on("response", (response) => {
      incoming = response;
      resolve(response);
    });
    if (idle) outgoing.on("timeout", () => (incoming ?? outgoing).destroy(new Error(idle.message)));
    outgoing.on("error", reject);
    if (rest.signal) rejectAtEarlyAbort(outgoing, rest.signal, reject);
    outgoing.end(body);
  });
}

/** A request has no socket while a proxy's tunnel is being built, and Node.js then reports no abort. */
function rejectAtEarlyAbort(
  outgoing: ClientRequest,
  signal: AbortSignal,
  reject: (reason: unknown) => void,
): void {
  const onAbort = (): void => reject(signal.reason);
  const stopListening = (): void => signal.removeEventListener("abort", onAbort);
  signal.addEventListener("abort", onAbort);
  outgoing.once("socket", stopListening).once("close", stopListening);
}

/** Whether the operator has enabled a proxy (H4). NODE_USE_ENV_PROXY is Node's own switch. */
export function readProxyState(): "none" | "ignored" | "used" {
  const { env } = process;
  if (!env["https_proxy"] && !env["HTTPS_PROXY"]) return "none";
  return env["NODE_USE_ENV_PROXY"] === "1" ? "used" : "ignored";
}

function createAgent(isSecure: boolean, { keepAlive = false, mayUseProxy = false }): Agent {
  const usesProxy = isSecure && mayUseProxy && readProxyState() === "used";
  // Node.js knows `proxyEnv` since 22.21 and 24.5. Earlier versions connect directly.
  const options = { keepAlive, ...(usesProxy && { proxyEnv: process.env }) };
  return new (loadHttpModule(isSecure).Agent)(options);
}

export async function readBody(
  response: IncomingMessage,
  sizeMax = Number.POSITIVE_INFINITY,
  tooLarge = "the reply is too large",
): Promise<Buffer> {
  if (Number(response.headers["content-length"] ?? 0) > sizeMax) {
    response.destroy();
    throw new Error(tooLarge);
  }

  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    size += piece.length;
    if (size > sizeMax) throw new Error(tooLarge);
    // Joining the pieces will take as much again.
    requireRoom(size);
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}

export interface ConnectionPool {
  agent(isSecure: boolean): Agent;
  /** Also ends running requests. */
  close(): void;
}

export function createConnectionPool({ mayUseProxy = false } = {}): ConnectionPool {
  const agents = new Map<boolean, Agent>();
  return {
    agent(isSecure) {
      const agent = agents.get(isSecure) ?? createAgent(isSecure, { keepAlive: true, mayUseProxy });
      agents.set(isSecure, agent);
      return agent;
    },
    close() {
      for (const agent of agents.values()) agent.destroy();
    },
  };
}

/** Loads the module on first use (H3). An `import` would evaluate every export, and one loads undici. */
export function loadHttpModule(
  isSecure: boolean,
): Pick<typeof import("node:http"), "request" | "Agent"> {
  return isSecure ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http");
}
