// SPDX-License-Identifier: Apache-2.0
/**
 * Admits the callers of the API over TCP. It opens the port to TLS and gRPC, and passes each
 * request through the gate (gate.ts).
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { TLSSocket } from "node:tls";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { Breach } from "../../base/common/assert.ts";
import type { RouteRow } from "../../runtime/http/route.ts";
import { USER_HEADER } from "../../state/documents/documents.ts";
import { type Caller, type Credentials, DEFAULT_RULES, SOCKET_OWNER } from "./access.ts";
import {
  type AppOptions,
  CONNECTIONS_MAX,
  JSON_MAX,
  jsonMaxOf,
  REQUEST_TIMEOUT_MS,
  throwLater,
} from "./app-options.ts";
import { buildAuditEntry } from "./audit.ts";
import type { BrowserRequests } from "./browser-requests.ts";
import { createGate, type GateRequest, type Refused } from "./gate.ts";
import { createGrpcServer, type GrpcServer } from "./grpc/server.ts";
import { isLoopbackAddress } from "./guard.ts";
import { createPace, plainAddress } from "./pace.ts";
import { writeReply } from "./replies.ts";
import { acceptTls } from "./secure.ts";

/** Limits the log lines about refused requests of one network: ten, then one a minute. */
const REFUSAL_LOG_RATE = { atOnce: 10, perSecond: 1 / 60 } as const;

declare module "fastify" {
  interface FastifyRequest {
    /** Set when a request over TCP is admitted. */
    caller: Caller | null;
  }
}

/** A request on the control socket counts as one of its owner. */
export const callerOf = ({ caller }: FastifyRequest): Caller => caller ?? SOCKET_OWNER;

/** Checks and records the caller of a request over TCP. The control socket has all rights. */
export function admitCallers(
  app: FastifyInstance,
  address: string,
  options: AppOptions,
  browsers: BrowserRequests,
): Admit {
  const admit = createAdmission(address, options);
  const { access = null } = options;
  // The port takes TLS, and on loopback plain HTTP too. Connections with HTTP/2 go to gRPC.
  if (access !== null) {
    const grpc = openGrpc(options, admit);
    const close = acceptTls(app.server, {
      tls: access.tls,
      plain: isLoopbackAddress(address),
      onPlainRefused: browsers.notePlain,
      http2: grpc.accept,
      waitingMax: CONNECTIONS_MAX,
      waitMs: REQUEST_TIMEOUT_MS,
    });
    app.addHook("preClose", async () => {
      close();
      grpc.close();
    });
  }

  app.addHook("onRequest", (request, reply, done) => {
    const sender = describeSender(request.raw);
    const admitted = admit(sender, configOf(request), request.params as Params);
    // A result with `role` is a caller. One without it is a refusal.
    if ("role" in admitted) {
      request.caller = admitted;
      done();
      return;
    }

    browsers.noteRefusal(request, admitted.why);
    refuseSender(reply.hijack().raw, admitted);
  });
  return admit;
}

export function describeSender(request: IncomingMessage): Parameters<Admit>[0] {
  const { headers, method = "", socket } = request;
  const tls = "encrypted" in socket ? (socket as TLSSocket) : null;
  return { headers, method, peer: peerOf(request), tls };
}

export function refuseSender(response: ServerResponse, { why, reply }: Refused): void {
  // The next data on this connection may be the body that was refused.
  if (why === "body" || why === "rate") response.setHeader("connection", "close");
  writeReply(response, reply);
}

export type Params = Readonly<Record<string, string>>;

/** Returns the caller of a request if it may use the route, or else the refusal. */
export type Admit = (
  sender: Pick<GateRequest, "headers" | "method" | "peer" | "tls"> & { readonly follower?: string },
  row: Partial<RouteRow>,
  params?: Params,
) => Caller | Refused;

/** Wraps the gate, and also counts, audits and logs its refusals. */
export function createAdmission(
  address: string,
  { access = null, log, onRefused, onChange, socketPath = null }: AppOptions,
): Admit {
  const gate = createGate({
    address,
    socketPath,
    credentials: access ?? NO_CREDENTIALS,
    requestsPerSecond: access?.requestsPerSecond ?? (() => 1),
    isOpen: access?.isOpen ?? (() => false),
    rules: access?.rules ?? (() => DEFAULT_RULES),
  });
  // A client that is refused all day long must not fill the disk.
  const logPace = createPace({
    rate: () => REFUSAL_LOG_RATE.perSecond,
    size: () => REFUSAL_LOG_RATE.atOnce,
  });

  return (sender, row, params = {}) => {
    // `otherwise` gives advice to a caller that lacks the role. `openAs` marks a route that the
    // operator may open to all.
    const { role = null, otherwise, body = null, upload, openAs, rights } = row;
    const { headers, method, peer, tls, follower } = sender;
    const authorization = headers["authorization"] as string | undefined;
    // A file may have any size.
    const bodyMax = upload !== undefined ? Infinity : body === null ? 0 : jsonMaxOf(row);
    const admitted = gate({
      headers,
      method,
      peer,
      tls,
      authorization,
      apiKey: headers["x-api-key"]?.toString(),
      expectsApiKey: row.service === "powerdns",
      role,
      rights,
      bodyMax,
      openAs,
      otherwise: otherwise?.(),
    });
    if ("role" in admitted) return admitted;

    const { why, caller } = admitted;
    onRefused?.(why);
    // A change that was refused for lack of rights is audited. Only that refusal has a caller.
    if (caller !== undefined && row.id !== undefined && row.method !== "GET") {
      const user = headers[USER_HEADER]?.toString();
      const request = { operation: row.id, params, query: {}, user, caller, peer, follower };
      const entry = buildAuditEntry(request, admitted.reply, new Date());
      if (entry !== null) onChange?.(entry);
    }

    // A wait of 0 means that this network may cause another log line.
    if (logPace.wait(peer) === 0) {
      logPace.take(peer);
      const { host, origin } = headers;
      log.warn({ why, peer, follower, host, origin }, "API request refused");
    }
    return admitted;
  };
}

function openGrpc({ onBreach = throwLater, ...recorder }: AppOptions, admit: Admit): GrpcServer {
  return createGrpcServer({
    ...recorder,
    admit,
    sizeMax: JSON_MAX,
    connectionsMax: CONNECTIONS_MAX,
    timeoutMs: REQUEST_TIMEOUT_MS,
    onFailure(error, path) {
      recorder.log.error({ err: error, path }, "API request failed");
      if (error instanceof Breach) onBreach(error);
    },
  });
}

/**
 * The address is missing if the connection has ended meanwhile. The reply is then not delivered
 * anyway.
 */
export const peerOf = ({ socket }: IncomingMessage): string =>
  plainAddress(socket.remoteAddress ?? "");

export const configOf = ({ routeOptions }: FastifyRequest): Partial<RouteRow> =>
  routeOptions.config as Partial<RouteRow>;

const NO_CREDENTIALS: Credentials = { ofToken: () => null, ofCertificate: () => null };
