// SPDX-License-Identifier: Apache-2.0
/**
 * The fastify application: it serves the routes, with limits, access checks and one format for
 * errors.
 *
 * Used from fastify are the parser of paths, timeouts, limits and the graceful shutdown. Its
 * schemas and its logger are not used: the routes check their queries themselves, and only refused
 * or failed requests are logged.
 *
 * Invariants
 *   H1  Every reply that is not 2xx or a condition is a problem document (RFC 9457). Below the paths
 *       of PowerDNS it has the form of that API.
 *   H2  A body is accepted only if the route has one: as JSON, up to the size that the route needs, or
 *       as a file, which the route reads itself.
 *   H3  A broken invariant is answered with 500 and then thrown uncaught, so that the supervisor
 *       restarts the thread. Any other failure of a route is logged and answered.
 */

import type { Socket } from "node:net";
import { Readable } from "node:stream";
import type { TLSSocket, TlsOptions } from "node:tls";
import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from "fastify";
import { Breach } from "../../base/common/assert.ts";
import { dialectRows, discoveryReply, inDialect } from "../../features/powerdns/rows.ts";
import type { SessionService } from "../../features/sessions/service.ts";
import type { BrowserRequest } from "../../runtime/http/browser-request.ts";
import { withRelativeLink } from "../../runtime/http/paging.ts";
import { jsonReply, problemReply, type Reply, rawReply } from "../../runtime/http/problem.ts";
import type { OpenKind, RouteRow } from "../../runtime/http/route.ts";
import { BUSY, queueWork } from "../../runtime/http/work-queue.ts";
import { USER_HEADER } from "../../state/documents/documents.ts";
import {
  type AccessRules,
  type Caller,
  type Credentials,
  DEFAULT_RULES,
  SOCKET_OWNER,
} from "./access.ts";
import { auditEntry } from "./audit.ts";
import { type BrowserRequests, watchBrowserRequests } from "./browser-requests.ts";
import { carryOut, type Passer, passOnOrCarryOut } from "./carry-out.ts";
import { boundConnections } from "./connections.ts";
import {
  BODY_MAX,
  bodyTooLarge,
  createGate,
  type Knock,
  NO_BODY,
  type Refusal,
  type Refused,
} from "./gate.ts";
import { createGrpcServer, type GrpcServer } from "./grpc/server.ts";
import { isLoopbackAddress } from "./guard.ts";
import {
  admitLargeBody,
  hasLargeBody,
  isUnhurried,
  liftTimeLimit,
  takeTurn,
} from "./large-bodies.ts";
import { openApiDocument } from "./openapi.ts";
import { createPace, plainAddress } from "./pace.ts";
import { pageReply, pageRows } from "./page.ts";
import { sendPieces } from "./pieces.ts";
import { routes } from "./routes.ts";
import { acceptTls } from "./secure.ts";
import { CALLBACK_PATH, OIDC_PATH, SIGN_IN_PATH, signInReply } from "./sign-in.ts";
import { createOidcSignIn } from "./sign-in-oidc.ts";

/** The access rights and the encryption of the API over TCP. */
export interface Access extends Credentials {
  /** Certificate, key and authorities; the same record until one of them changes. */
  tls(): TlsOptions;
  requestsPerSecond(): number;
  /** Whether routes of this kind need no credentials. */
  isOpen(what: OpenKind): boolean;
  rules(): AccessRules;
}

export interface AppOptions extends Passer {
  /** The address listened on, for the check of hosts; null on a Unix socket, which has none. */
  readonly address: string | null;
  /** The control socket of this server, by which a client may name it. */
  readonly socketPath?: string | null;
  /** Without it, only plain HTTP on a loopback address is served. */
  readonly access?: Access | null;
  readonly sessions?: SessionService | undefined;
  readonly onRefused?: (why: Refusal) => void;
  readonly onBrowserRequest?: (request: BrowserRequest) => void;
  /** Gets a breach after its request was answered; throws it to the thread unless given. */
  readonly onBreach?: (error: Breach) => void;
}

/** Octets of a body: some ten thousand records. */
const JSON_MAX = 1024 * 1024;
const jsonMaxOf = ({ bodyMax = JSON_MAX }: Partial<RouteRow>): number => bodyMax;
/** Octets of all headers of a request. */
const HEADERS_MAX = 8192;
/** A whole request comes within this time, or its connection is closed. */
const REQUEST_TIMEOUT_MS = 10_000;
/** An idle connection is kept this long: longer than the pause of a scraper's retry, no more. */
const IDLE_TIMEOUT_MS = 5_000;
/** How often that is checked; every 30 s unless given. */
const TIMEOUT_POLL_MS = 1000;
/** Connections at a time; more than that on one machine is a client gone wild. */
export const CONNECTIONS_MAX = 256;
/** Characters of one parameter of a path: the longest name in text with every octet escaped twice. */
const PARAM_MAX = 4096;

/** Lines of the log about refused requests of one network: ten, then one in a minute. */
const LINES = { atOnce: 10, perSecond: 1 / 60 } as const;

export const OPENAPI_PATH = "/api/v1/openapi.json";

const served = [...routes, ...dialectRows];

/** In place of fastify's compilers of schemas, which take megabytes and are left out of the compiled program. */
function noSchemas(): never {
  throw new Breach("a route has a schema for fastify");
}

/** Makes the application; it listens nowhere yet. */
export function createApp(options: AppOptions): FastifyInstance {
  const { address } = options;
  const app = fastify({
    logger: false,
    schemaController: {
      compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas },
    },
    bodyLimit: BODY_MAX,
    requestTimeout: REQUEST_TIMEOUT_MS,
    keepAliveTimeout: IDLE_TIMEOUT_MS,
    forceCloseConnections: true,
    http: {
      maxHeaderSize: HEADERS_MAX,
      headersTimeout: REQUEST_TIMEOUT_MS,
      connectionsCheckingInterval: TIMEOUT_POLL_MS,
    },
    routerOptions: { maxParamLength: PARAM_MAX },
    clientErrorHandler: answerGarbage,
    frameworkErrors: (error, _request, reply) => {
      send(reply, problemReply(error.statusCode ?? 400, error.message));
    },
  });
  boundConnections(app.server, CONNECTIONS_MAX);
  app.removeAllContentTypeParsers();
  const callers = new WeakMap<FastifyRequest, Caller>();
  const plain = served.filter(({ body, upload }) => body === null && upload === undefined);
  const browsers = watchBrowserRequests(app, options.onBrowserRequest);
  if (address !== null) admitCallers(app, address, options, callers, browsers);
  app.addHook("onRequest", beforeBody);
  for (const row of plain) addRoute(app, row, options, callers);
  // In a context of its own, so that the others go on knowing no type of content.
  app.register(async (inner) => {
    // The text is parsed when the request has its turn.
    inner.addContentTypeParser("application/json", { parseAs: "string" }, (_, text, done) =>
      done(null, text),
    );
    for (const row of routes) if (row.body !== null) addRoute(inner, row, options, callers);
  });
  app.register(async (inner) => {
    inner.addContentTypeParser("*", (_, content, done) => done(null, content));
    for (const row of served) if (row.upload !== undefined) addRoute(inner, row, options, callers);
  });
  app.get(OPENAPI_PATH, { config: { role: "read", rights: "own" } }, (_, reply) =>
    send(reply, describe()),
  );
  addPages(app);
  app.get(SIGN_IN_PATH, { config: { role: "read", rights: "own" } }, (request, reply) => {
    const caller = callers.get(request) ?? SOCKET_OWNER;
    return send(reply, signInReply(caller, (request.query as Params)["role"]));
  });
  addOidcSignIn(app, options);
  handleErrors(app, options);
  return app;
}

function addOidcSignIn(app: FastifyInstance, options: AppOptions): void {
  const answer = createOidcSignIn(options);
  const config = { role: "read", rights: "own", openAs: "sign-in" };
  for (const path of [OIDC_PATH, CALLBACK_PATH]) {
    app.get(path, { config }, async (request, reply) => {
      const query = new URLSearchParams(/\?.*/.exec(request.url)?.[0]);
      const visit = { query, headers: request.headers, peer: peerOf(request) };
      const { cookies, ...outcome } = await answer(path, visit);
      if (cookies !== undefined) reply.raw.setHeader("set-cookie", cookies);
      return send(reply, outcome);
    });
  }
}

/** They show nothing about any zone, so tokens with rights get them too. */
function addPages(app: FastifyInstance): void {
  for (const row of pageRows) {
    const config = { role: "read", rights: "own", openAs: row.openAs };
    app.get(row.path, { config }, async (request, reply) => {
      // Clients of PowerDNS ask here for its version.
      const version = row.path === "/api" ? discoveryReply(request.headers) : null;
      if (version !== null) return send(reply, version);
      const { status, headers, body } = await pageReply(row, request.headers);
      return reply.code(status).headers(headers).send(body);
    });
  }
}

/** What fastify would otherwise refuse for the type or the lack of a body. */
function beforeBody(request: FastifyRequest, reply: FastifyReply, done: () => void): void {
  if (request.is404) {
    answerUnknown(request, reply);
    return;
  }
  const { headers } = request.raw;
  const { "content-length": size = 0, "transfer-encoding": coding } = headers;
  // Many clients send their usual type with every request.
  if (Number(size) === 0 && coding === undefined) delete headers["content-type"];
  done();
}

let description: Reply | null = null;

/** Made when somebody asks: it takes as long as all the rest of an application. */
function describe(): Reply {
  description ??= jsonReply(openApiDocument());
  return description;
}

/** Checks and records the caller of a request over TCP. The control socket has all rights. */
function admitCallers(
  app: FastifyInstance,
  address: string,
  options: AppOptions,
  callers: WeakMap<FastifyRequest, Caller>,
  browsers: BrowserRequests,
): void {
  const admit = createAdmission(address, options);
  const { access = null } = options;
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
    const { headers, method } = request;
    const tls = "encrypted" in request.raw.socket ? (request.raw.socket as TLSSocket) : null;
    const who = { headers, method, peer: peerOf(request), tls };
    const admitted = admit(who, configOf(request), request.params as Params);
    if ("role" in admitted) {
      callers.set(request, admitted);
      done();
      return;
    }
    const { why, reply: refusal } = admitted;
    browsers.noteRefusal(request, why);
    // What else comes on this connection may be the body that was refused.
    if (why === "body" || why === "rate") reply.header("connection", "close");
    send(reply, refusal);
  });
}

type Params = Readonly<Record<string, string>>;

type Admit = (
  who: Pick<Knock, "headers" | "method" | "peer" | "tls"> & { readonly follower?: string },
  row: Partial<RouteRow>,
  params?: Params,
) => Caller | Refused;

export function createAdmission(
  address: string,
  { access = null, log, onRefused, onChange, socketPath = null }: AppOptions,
): Admit {
  const gate = createGate({
    address,
    socketPath,
    credentials: access ?? NOBODY,
    requestsPerSecond: access?.requestsPerSecond ?? (() => 1),
    isOpen: access?.isOpen ?? (() => false),
    rules: access?.rules ?? (() => DEFAULT_RULES),
  });
  // A client that is refused all day long must not fill the disk.
  const lines = createPace({ rate: () => LINES.perSecond, size: () => LINES.atOnce });
  return (who, row, params = {}) => {
    const { role = null, otherwise, body = null, upload, openAs, rights } = row;
    const { headers, peer, follower } = who;
    const authorization = headers["authorization"] as string | undefined;
    const bodyMax = upload !== undefined ? Infinity : body === null ? 0 : jsonMaxOf(row);
    const admitted = gate({
      ...who,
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
    if (caller !== undefined && row.id !== undefined && row.method !== "GET") {
      const user = headers[USER_HEADER]?.toString();
      const request = { operation: row.id, params, query: {}, user, caller, peer, follower };
      const entry = auditEntry(request, admitted.reply, new Date());
      if (entry !== null) onChange?.(entry);
    }
    if (lines.wait(peer) === 0) {
      lines.take(peer);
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

/** Without an address the connection has ended meanwhile, and nobody gets the reply. */
const peerOf = ({ ip }: FastifyRequest): string => plainAddress((ip as string | undefined) ?? "");

const configOf = ({ routeOptions }: FastifyRequest): Partial<RouteRow> =>
  routeOptions.config as Partial<RouteRow>;

const NOBODY: Credentials = { ofToken: () => null, ofCertificate: () => null };

function handleErrors(app: FastifyInstance, { log, onBreach = throwLater }: AppOptions): void {
  app.setErrorHandler((error, request, reply) => {
    const refusal = refusalOf(error, configOf(request));
    if (refusal !== null) return send(reply, refusal);
    log.error({ err: error, path: request.url }, "API request failed");
    send(
      reply,
      problemReply(500, "An internal error occurred. The reason is in the log of the server."),
    );
    if (error instanceof Breach) onBreach(error);
  });
}

function addRoute(
  app: FastifyInstance,
  row: RouteRow,
  { address, ...recorder }: AppOptions,
  callers: WeakMap<FastifyRequest, Caller>,
): void {
  const { body, upload } = row;
  const serve = (request: FastifyRequest, reply: FastifyReply, refusal?: Reply): void => {
    const { headers } = request;
    const document = body === null ? {} : readJson(request.body);
    if (typeof document === "string") {
      send(reply, problemReply(400, document));
      return;
    }
    const ask = {
      query: request.query as Readonly<Record<string, unknown>>,
      params: request.params as Readonly<Record<string, string>>,
      accept: headers.accept ?? "",
      peer: address === null ? null : peerOf(request),
      caller: callers.get(request) ?? SOCKET_OWNER,
      user: headers[USER_HEADER]?.toString(),
      ifMatch: headers["if-match"],
      ifNoneMatch: headers["if-none-match"],
      prefer: headers["prefer"]?.toString(),
      isGone: () => request.raw.socket.destroyed,
      ...document,
      ...(upload === undefined ? {} : { upload: uploadOf(request, reply) }),
      ...(refusal && { refusal }),
    };
    const endTurn = takeTurn(request.raw);
    const failed = (error: unknown): void => {
      endTurn();
      reply.send(error);
    };
    const broken = (err: unknown): void =>
      recorder.log.error({ err, path: request.url }, "API request failed");
    const hasProxy = Boolean(recorder.access?.rules().publicOrigin);
    const answer = (outcome: Reply): void => {
      endTurn();
      send(reply, hasProxy ? withRelativeLink(outcome, row.path) : outcome, broken);
    };
    if (refusal === undefined)
      passOnOrCarryOut(row, recorder, ask, request.headers, answer, failed);
    else carryOut(row, recorder, ask, answer, failed);
  };
  const bodyMax = body === null ? (row.bodyMax ?? 0) : jsonMaxOf(row);
  const onRequest = (request: FastifyRequest, reply: FastifyReply, done: () => void): void => {
    if (!hasLargeBody(request.raw, bodyMax)) return void done();
    const caller = callers.get(request) ?? SOCKET_OWNER;
    const params = request.params as Params;
    admitLargeBody({
      row,
      caller,
      params,
      response: reply.raw,
      arrivalMs: REQUEST_TIMEOUT_MS,
    }).then(
      (refusal) => (refusal === null ? done() : serve(request, reply, refusal)),
      (error) => request.raw.socket.destroyed || reply.send(error),
    );
  };
  app.route({
    method: row.method,
    url: row.path,
    config: { ...row },
    ...(body === null ? {} : { bodyLimit: jsonMaxOf(row) }),
    onRequest,
    // Without a promise: most routes wait for nothing.
    handler: (request, reply) => {
      const isTaken = queueWork(row.id, () => {
        // A change is made even if its client has not waited for the reply.
        if (row.method !== "GET" || !request.raw.socket.destroyed) serve(request, reply);
      });
      if (!isTaken) send(reply, BUSY);
    },
  });
}

function uploadOf({ body }: FastifyRequest, reply: FastifyReply): Readable {
  liftTimeLimit(reply.raw);
  return (body as Readable | undefined) ?? Readable.from([]);
}

/** The document of a body, or why it is not valid JSON. */
function readJson(text: unknown): { readonly body?: unknown } | string {
  if (typeof text !== "string") return {};
  try {
    return { body: JSON.parse(text) };
  } catch (error) {
    return `The body is not valid JSON: ${(error as Error).message}.`;
  }
}

/**
 * Written past fastify, which would look for schemas and hooks that there are none of. `broken` gets the
 * failure of a reply that has begun.
 */
function send(reply: FastifyReply, given: Reply, broken?: (error: unknown) => void): FastifyReply {
  const { raw } = reply.hijack();
  if (raw.headersSent || raw.destroyed) {
    given.release?.();
    return reply;
  }
  const { status, media, body, headers, pieces } = inDialect(reply.request.url, given);
  // Fastify sets it, too, when it stops to read a body.
  const last = reply.hasHeader("connection") ? { connection: "close" } : {};
  const common = {
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    ...headers,
    ...last,
  };
  if (pieces !== undefined) {
    sendPieces(raw, status, { "content-type": media, ...common }, pieces)
      .catch(broken)
      .finally(given.release);
    return reply;
  }
  const size = Buffer.byteLength(body);
  const content = status === 204 ? {} : { "content-type": media, "content-length": size };
  raw.writeHead(status, { ...content, ...common });
  // Where all characters are ASCII both are the same, and this is quicker.
  raw.end(body, size === body.length ? "latin1" : "utf8");
  return reply;
}

/** The path is not ours, or it is and the method is not. */
function answerUnknown(request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const path = request.url.split("?", 1)[0]!;
  const signInPaths = [SIGN_IN_PATH, OIDC_PATH, CALLBACK_PATH];
  const texts = [OPENAPI_PATH, ...signInPaths, ...pageRows.map((row) => row.path)];
  const methods = [...served, ...texts.map((one) => ({ path: one, method: "GET" as const }))]
    .filter((row) => patternOf(row.path).test(path))
    .flatMap((row) => (row.method === "GET" ? ["GET", "HEAD"] : [row.method]));
  if (methods.length === 0) {
    return send(
      reply,
      problemReply(404, `${path} does not exist. ${OPENAPI_PATH} lists all paths.`),
    );
  }
  const allow = methods.join(", ");
  const refusal = problemReply(405, `${path} allows ${allow}, not ${request.method}.`);
  return send(reply, { ...refusal, headers: { allow } });
}

function patternOf(path: string): RegExp {
  const escaped = path.replaceAll(/[.]/g, "\\$&").replaceAll(/:\w+/g, "[^/]+");
  return new RegExp(`^${escaped}$`);
}

/** What fastify refused itself, such as a body; null if the failure is ours. */
function refusalOf(error: unknown, row: Partial<RouteRow>): Reply | null {
  const { statusCode, message } = error as { statusCode?: number; message?: string };
  if (statusCode === undefined || statusCode < 400 || statusCode >= 500) return null;
  if (statusCode !== 415 && statusCode !== 413) {
    return problemReply(statusCode, message ?? "The request is not valid.");
  }
  if (!row.body) return problemReply(statusCode, NO_BODY);
  return statusCode === 413
    ? bodyTooLarge(jsonMaxOf(row))
    : problemReply(415, "The body must be JSON, with Content-Type: application/json.");
}

/** Octets that are no HTTP: the parser has no request, so the reply is written by hand. */
function answerGarbage(error: Error & { code?: string }, socket: Socket): void {
  if (error.code === "ERR_HTTP_REQUEST_TIMEOUT" && isUnhurried(socket)) return;
  if (error.code === "ECONNRESET" || !socket.writable) {
    socket.destroy();
    return;
  }
  const status = CLIENT_ERRORS[error.code ?? ""] ?? 400;
  socket.end(rawReply(status, "The request is not valid HTTP."));
}

const CLIENT_ERRORS: Readonly<Record<string, number>> = {
  HPE_HEADER_OVERFLOW: 431,
  ERR_HTTP_REQUEST_TIMEOUT: 408,
};

function throwLater(error: Breach): void {
  setImmediate(() => {
    throw error;
  });
}
