// SPDX-License-Identifier: Apache-2.0
/**
 * The fastify application: it serves the routes, with limits, access checks and one format for
 * errors.
 *
 * Only fastify's router, timeouts, limits and graceful shutdown are used. Its schemas and its
 * logger are not: the routes check their queries themselves, and only refused or failed requests
 * are logged.
 *
 * Invariants
 *   H1  Every reply that is not 2xx, or the result of a health check, is a problem document
 *       (RFC 9457). Below the paths of PowerDNS it has the form of that API.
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
import { dialectRows, discoveryReply, toPowerDnsError } from "../../features/powerdns/rows.ts";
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
import { buildAuditEntry } from "./audit.ts";
import { type BrowserRequests, watchBrowserRequests } from "./browser-requests.ts";
import { carryOut, type Passer, passOnOrCarryOut } from "./carry-out.ts";
import { boundConnections } from "./connections.ts";
import {
  BODY_MAX,
  bodyTooLarge,
  createGate,
  type GateRequest,
  NO_BODY,
  type Refusal,
  type Refused,
} from "./gate.ts";
import { createGrpcServer, type GrpcServer } from "./grpc/server.ts";
import { isLoopbackAddress } from "./guard.ts";
import {
  admitLargeBody,
  hasLargeBody,
  isExemptFromTimeout,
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
  /** Returns certificate, key and authorities. It is the same object until one of them changes. */
  tls(): TlsOptions;
  requestsPerSecond(): number;
  /** Whether routes of this kind need no credentials. */
  isOpen(what: OpenKind): boolean;
  rules(): AccessRules;
}

/** A `Passer` has what handlers need, and on a follower passes requests on to the cluster. */
export interface AppOptions extends Passer {
  /** The address that the API listens on, to check the Host header; null on a Unix socket. */
  readonly address: string | null;
  /** The control socket of this server, by which a client may name it. */
  readonly socketPath?: string | null;
  /** Without it, only plain HTTP on a loopback address is served. */
  readonly access?: Access | null;
  readonly sessions?: SessionService | undefined;
  readonly onRefused?: (why: Refusal) => void;
  readonly onBrowserRequest?: (request: BrowserRequest) => void;
  /**
   * Gets a breach (a broken invariant) after its request was answered. By default the breach is
   * thrown uncaught in the thread.
   */
  readonly onBreach?: (error: Breach) => void;
}

/** Default limit of a JSON body in octets: some ten thousand records. */
const JSON_MAX = 1024 * 1024;
const jsonMaxOf = ({ bodyMax = JSON_MAX }: Partial<RouteRow>): number => bodyMax;
/** Octets of all headers of a request. */
const HEADERS_MAX = 8192;
/** A whole request must arrive within this time, or its connection is closed. */
const REQUEST_TIMEOUT_MS = 10_000;
/** An idle connection is kept this long: just longer than a scraper's pause before a retry. */
const IDLE_TIMEOUT_MS = 5_000;
/** How often the timeouts are checked. Node's default is 30 s. */
const TIMEOUT_POLL_MS = 1000;
/** Simultaneous connections. Only a faulty client needs more. */
export const CONNECTIONS_MAX = 256;
/** Characters of one parameter of a path: the longest name in text with every octet escaped twice. */
const PARAM_MAX = 4096;

/** Limits the log lines about refused requests of one network: ten, then one a minute. */
const REFUSAL_LOG_RATE = { atOnce: 10, perSecond: 1 / 60 } as const;

export const OPENAPI_PATH = "/api/v1/openapi.json";

const servedRoutes = [...routes, ...dialectRows];

/**
 * Replaces fastify's schema compilers, which take megabytes and are left out of the compiled
 * program.
 */
function noSchemas(): never {
  throw new Breach("a route has a schema for fastify");
}

/** Creates the application. It does not listen yet. */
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

  // The caller of each admitted request. A request on the control socket has none, and counts as
  // its owner.
  const callers = new WeakMap<FastifyRequest, Caller>();
  const withoutBody = servedRoutes.filter(
    ({ body, upload }) => body === null && upload === undefined,
  );
  const browsers = watchBrowserRequests(app, options.onBrowserRequest);
  if (address !== null) admitCallers(app, address, options, callers, browsers);
  app.addHook("onRequest", beforeBody);

  for (const row of withoutBody) addRoute(app, row, options, callers);
  // Each kind of body gets a fastify context of its own, so that its parser does not apply to the
  // other routes.
  app.register(async (inner) => {
    // The text is parsed later, when the work queue runs the request.
    inner.addContentTypeParser("application/json", { parseAs: "string" }, (_, text, done) =>
      done(null, text),
    );
    for (const row of routes) if (row.body !== null) addRoute(inner, row, options, callers);
  });
  app.register(async (inner) => {
    inner.addContentTypeParser("*", (_, content, done) => done(null, content));
    for (const row of servedRoutes)
      if (row.upload !== undefined) addRoute(inner, row, options, callers);
  });

  // `rights: "own"` opens a route to callers that are limited to zones.
  app.get(OPENAPI_PATH, { config: { role: "read", rights: "own" } }, (_, reply) =>
    send(reply, replyWithOpenApi()),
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
  // `openAs` lets clients without credentials in, while sign-in is configured.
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

/**
 * Adds the console and the other static pages. They show nothing about any zone, so tokens that are
 * limited to zones get them too.
 */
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

/**
 * Answers unknown paths, and drops the Content-Type of a request without a body. Fastify would
 * otherwise refuse both for the type or the lack of a body.
 */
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

let cachedOpenApi: Reply | null = null;

/**
 * Builds the OpenAPI document at the first request, because that takes as long as creating the
 * whole application.
 */
function replyWithOpenApi(): Reply {
  cachedOpenApi ??= jsonReply(openApiDocument());
  return cachedOpenApi;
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
    const { headers, method } = request;
    const tls = "encrypted" in request.raw.socket ? (request.raw.socket as TLSSocket) : null;
    const sender = { headers, method, peer: peerOf(request), tls };
    const admitted = admit(sender, configOf(request), request.params as Params);
    // A result with `role` is a caller. One without it is a refusal.
    if ("role" in admitted) {
      callers.set(request, admitted);
      done();
      return;
    }

    const { why, reply: refusal } = admitted;
    browsers.noteRefusal(request, why);
    // The next data on this connection may be the body that was refused.
    if (why === "body" || why === "rate") reply.header("connection", "close");
    send(reply, refusal);
  });
}

type Params = Readonly<Record<string, string>>;

/** Returns the caller of a request if it may use the route, or else the refusal. */
type Admit = (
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
    const { headers, peer, follower } = sender;
    const authorization = headers["authorization"] as string | undefined;
    // A file may have any size.
    const bodyMax = upload !== undefined ? Infinity : body === null ? 0 : jsonMaxOf(row);
    const admitted = gate({
      ...sender,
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
const peerOf = ({ ip }: FastifyRequest): string => plainAddress((ip as string | undefined) ?? "");

const configOf = ({ routeOptions }: FastifyRequest): Partial<RouteRow> =>
  routeOptions.config as Partial<RouteRow>;

const NO_CREDENTIALS: Credentials = { ofToken: () => null, ofCertificate: () => null };

function handleErrors(app: FastifyInstance, { log, onBreach = throwLater }: AppOptions): void {
  app.setErrorHandler((error, request, reply) => {
    const refusal = errorToRefusal(error, configOf(request));
    if (refusal !== null) return send(reply, refusal);
    log.error({ err: error, path: request.url }, "API request failed");
    send(
      reply,
      problemReply(500, "An internal error occurred. The reason is in the log of the server."),
    );
    if (error instanceof Breach) onBreach(error);
  });
}

/**
 * Registers one route. `onRequest` makes a large body wait for memory, the handler queues the
 * request, and `serve` runs it.
 */
function addRoute(
  app: FastifyInstance,
  row: RouteRow,
  { address, ...recorder }: AppOptions,
  callers: WeakMap<FastifyRequest, Caller>,
): void {
  const { body, upload } = row;
  // `refusal` is set if a large body was refused unread. The request still goes through `carryOut`,
  // so that it is audited.
  const serve = (request: FastifyRequest, reply: FastifyReply, refusal?: Reply): void => {
    const { headers } = request;
    const document = body === null ? {} : readJson(request.body);
    if (typeof document === "string") {
      send(reply, problemReply(400, document));
      return;
    }

    const apiRequest = {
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
      ...(upload === undefined ? {} : { upload: openUpload(request, reply) }),
      ...(refusal && { refusal }),
    };

    // A turn is the memory that was reserved for a large body. This takes over the duty to release
    // it.
    const endTurn = takeTurn(request.raw);
    const onFailure = (error: unknown): void => {
      endTurn();
      reply.send(error);
    };
    const onBrokenReply = (err: unknown): void =>
      recorder.log.error({ err, path: request.url }, "API request failed");
    // A proxy may add a prefix to the path, so the link to the next page is then made relative.
    const hasProxy = Boolean(recorder.access?.rules().publicOrigin);
    const onReply = (outcome: Reply): void => {
      endTurn();
      send(reply, hasProxy ? withRelativeLink(outcome, row.path) : outcome, onBrokenReply);
    };

    if (refusal === undefined)
      passOnOrCarryOut(row, recorder, apiRequest, request.headers, onReply, onFailure);
    else carryOut(row, recorder, apiRequest, onReply, onFailure);
  };

  const bodyMax = body === null ? (row.bodyMax ?? 0) : jsonMaxOf(row);
  // A large body is read only when the memory budget admits it.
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
    // The handler returns no promise, because most routes are synchronous.
    handler: (request, reply) => {
      const isQueued = queueWork(row.id, () => {
        // A change is made even if its client has not waited for the reply.
        if (row.method !== "GET" || !request.raw.socket.destroyed) serve(request, reply);
      });
      if (!isQueued) send(reply, BUSY);
    },
  });
}

/** Returns the body as a stream. A file may take longer to arrive than the usual limit. */
function openUpload({ body }: FastifyRequest, reply: FastifyReply): Readable {
  liftTimeLimit(reply.raw);
  return (body as Readable | undefined) ?? Readable.from([]);
}

/** Parses a body. Returns a string with the reason if it is not valid JSON. */
function readJson(text: unknown): { readonly body?: unknown } | string {
  if (typeof text !== "string") return {};
  try {
    return { body: JSON.parse(text) };
  } catch (error) {
    return `The body is not valid JSON: ${(error as Error).message}.`;
  }
}

/**
 * Writes a reply directly, bypassing fastify, which would look for schemas and hooks although there
 * are none. `onBroken` gets the failure of a streamed reply that has begun.
 */
function send(
  reply: FastifyReply,
  outcome: Reply,
  onBroken?: (error: unknown) => void,
): FastifyReply {
  const { raw } = reply.hijack();
  if (raw.headersSent || raw.destroyed) {
    // The reply will not be sent, so what it holds is freed.
    outcome.release?.();
    return reply;
  }

  // This changes only errors below the paths of PowerDNS. A reply with `pieces` is streamed.
  const { status, media, body, headers, pieces } = toPowerDnsError(reply.request.url, outcome);
  // Fastify also sets this header when it stops reading a body.
  const closing = reply.hasHeader("connection") ? { connection: "close" } : {};
  const common = {
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    ...headers,
    ...closing,
  };

  if (pieces !== undefined) {
    sendPieces(raw, status, { "content-type": media, ...common }, pieces)
      .catch(onBroken)
      .finally(outcome.release);
    return reply;
  }

  const size = Buffer.byteLength(body);
  const content = status === 204 ? {} : { "content-type": media, "content-length": size };
  raw.writeHead(status, { ...content, ...common });
  // For ASCII text both encodings give the same octets, and latin1 is quicker.
  raw.end(body, size === body.length ? "latin1" : "utf8");
  return reply;
}

/** Answers 404 for an unknown path, or 405 if only the method is wrong. */
function answerUnknown(request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const path = request.url.split("?", 1)[0]!;
  const signInPaths = [SIGN_IN_PATH, OIDC_PATH, CALLBACK_PATH];
  const pagePaths = [OPENAPI_PATH, ...signInPaths, ...pageRows.map((row) => row.path)];
  const methods = [
    ...servedRoutes,
    ...pagePaths.map((pagePath) => ({ path: pagePath, method: "GET" as const })),
  ]
    .filter((row) => pathToRegExp(row.path).test(path))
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

/** Each parameter, such as `:zone`, matches one segment of the path. */
function pathToRegExp(path: string): RegExp {
  const escaped = path.replaceAll(/[.]/g, "\\$&").replaceAll(/:\w+/g, "[^/]+");
  return new RegExp(`^${escaped}$`);
}

/**
 * Returns the reply for a request that fastify itself refused, such as for its body; null if the
 * error is the server's own failure.
 */
function errorToRefusal(error: unknown, row: Partial<RouteRow>): Reply | null {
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

/**
 * Answers data that is not valid HTTP. There is no request object, so the reply is written directly
 * to the socket.
 */
function answerGarbage(error: Error & { code?: string }, socket: Socket): void {
  // A large body that waits for memory, or a file, is not bound by the usual time limit.
  if (error.code === "ERR_HTTP_REQUEST_TIMEOUT" && isExemptFromTimeout(socket)) return;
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
