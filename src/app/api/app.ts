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

import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from "fastify";
import { OPENAPI_PATH } from "../../base/common/api.ts";
import { Breach } from "../../base/common/assert.ts";
import { dialectRows, discoveryReply } from "../../features/powerdns/rows.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { admitCallers, callerOf, configOf, type Params, peerOf } from "./admission.ts";
import {
  type AppOptions,
  CONNECTIONS_MAX,
  HEADERS_MAX,
  IDLE_TIMEOUT_MS,
  PARAM_MAX,
  REQUEST_TIMEOUT_MS,
  TIMEOUT_POLL_MS,
} from "./app-options.ts";
import { watchBrowserRequests } from "./browser-requests.ts";
import { boundConnections } from "./connections.ts";
import { BODY_MAX } from "./gate.ts";
import { openApiDocument } from "./openapi.ts";
import { pageReply, pageRows } from "./page.ts";
import { answerFailure, answerGarbage, errorToRefusal, send } from "./replies.ts";
import { routes } from "./routes.ts";
import { addRoute } from "./serve-route.ts";
import { createShortWay } from "./short-way.ts";
import { CALLBACK_PATH, OIDC_PATH, SIGN_IN_PATH, signInReply } from "./sign-in.ts";
import { createOidcSignIn } from "./sign-in-oidc.ts";

const servedRoutes = [...routes, ...dialectRows];

const HTTP_OPTIONS = {
  maxHeaderSize: HEADERS_MAX,
  headersTimeout: REQUEST_TIMEOUT_MS,
  connectionsCheckingInterval: TIMEOUT_POLL_MS,
  /** A request without a body then has no stream events. Older versions of Node.js ignore it. */
  optimizeEmptyRequests: true,
};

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
    http: HTTP_OPTIONS,
    routerOptions: { maxParamLength: PARAM_MAX },
    clientErrorHandler: answerGarbage,
    frameworkErrors: (error, _request, reply) => {
      send(reply, problemReply(error.statusCode ?? 400, error.message));
    },
  });
  boundConnections(app.server, CONNECTIONS_MAX);
  app.removeAllContentTypeParsers();

  app.decorateRequest("caller", null);
  const browsers = watchBrowserRequests(app, options.onBrowserRequest);
  const admit = address === null ? null : admitCallers(app, address, options, browsers);
  app.server.off("request", app.routing);
  app.server.on("request", createShortWay(app, options, admit, app.routing));
  app.addHook("onRequest", beforeBody);
  // The option `forceCloseConnections` would apply only after `app.listen`.
  app.addHook("preClose", async () => app.server.closeAllConnections());

  app.register(async (inner) => addRoutes(inner, options));
  handleErrors(app, options);
  return app;
}

function addRoutes(app: FastifyInstance, options: AppOptions): void {
  const withoutBody = servedRoutes.filter(
    ({ body, upload }) => body === null && upload === undefined,
  );
  for (const row of withoutBody) addRoute(app, row, options);
  // Each kind of body gets a fastify context of its own, so that its parser does not apply to the
  // other routes.
  app.register((inner, _options, registered) => {
    // The text is parsed later, when the work queue runs the request.
    inner.addContentTypeParser("application/json", { parseAs: "string" }, (_, text, done) =>
      done(null, text),
    );
    for (const row of routes) if (row.body !== null) addRoute(inner, row, options);
    registered();
  });
  app.register((inner, _options, registered) => {
    inner.addContentTypeParser("*", (_, content, done) => done(null, content));
    for (const row of servedRoutes) if (row.upload !== undefined) addRoute(inner, row, options);
    registered();
  });

  // `rights: "own"` opens a route to callers that are limited to zones.
  app.get(OPENAPI_PATH, { config: { role: "read", rights: "own" } }, (_, reply) =>
    send(reply, replyWithOpenApi()),
  );
  addPages(app);
  app.get(SIGN_IN_PATH, { config: { role: "read", rights: "own" } }, (request, reply) => {
    const caller = callerOf(request);
    return send(reply, signInReply(caller, (request.query as Params)["role"]));
  });
  addOidcSignIn(app, options);
}

function addOidcSignIn(app: FastifyInstance, options: AppOptions): void {
  const answer = createOidcSignIn(options);
  const config = { role: "read", rights: "own", openAs: "sign-in" };
  for (const path of [OIDC_PATH, CALLBACK_PATH]) {
    app.get(path, { config }, async (request, reply) => {
      const query = new URLSearchParams(/\?.*/.exec(request.url)?.[0]);
      const visit = { query, headers: request.headers, peer: peerOf(request.raw) };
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

function handleErrors(app: FastifyInstance, options: AppOptions): void {
  app.setErrorHandler((error, request, reply) => {
    const refusal = errorToRefusal(error, configOf(request));
    if (refusal !== null) return send(reply, refusal);
    answerFailure(reply.hijack().raw, error, options);
  });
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
