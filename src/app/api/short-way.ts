// SPDX-License-Identifier: Apache-2.0
/**
 * Serves the routes that are asked for each client of an application (`isFrequent`) without fastify's
 * request, reply and hooks. Gate, handler and replies are those of all other routes. Anything
 * unusual, such as a body or HEAD, is left to fastify.
 */

import type { RequestListener } from "node:http";
import type { FastifyInstance } from "fastify";
import { compile, strictObject } from "zod";
import type { RouteRow } from "../../runtime/http/route.ts";
import { SOCKET_OWNER } from "./access.ts";
import { type Admit, describeSender, refuseSender } from "./admission.ts";
import type { AppOptions } from "./app-options.ts";
import { answerFailure } from "./replies.ts";
import { routes } from "./routes.ts";
import { queueRequest, serveRequest } from "./serve-route.ts";

const NO_PARAMS = {};

/** `admit` is null on the control socket. `next` gets all other requests. */
export function createShortWay(
  app: FastifyInstance,
  options: AppOptions,
  admit: Admit | null,
  next: RequestListener,
): RequestListener {
  const ways = routes
    .filter((row) => row.isFrequent)
    .map((row) => ({ row: withCompiledQuery(row), start: `${row.path}?` }));

  return (request, response) => {
    const { url = "", method, headers } = request;
    const row = ways.find(({ start }) => url.startsWith(start))?.row;
    const hasBody = (headers["content-length"] ?? headers["transfer-encoding"]) !== undefined;
    if (row === undefined || method !== "GET" || hasBody) return next(request, response);

    const onFailure = (error: unknown): void => answerFailure(response, error, options);
    try {
      const caller = admit?.(describeSender(request), row) ?? SOCKET_OWNER;
      if (!("role" in caller)) return refuseSender(response, caller);

      const query = app.findRoute({ method, url }).searchParams;
      const parts = { query, params: NO_PARAMS, body: undefined, caller, onFailure };
      queueRequest(row, response, () => serveRequest(row, options, response, parts));
    } catch (error) {
      onFailure(error);
    }
  };
}

/** Zod generates a function from the schema at the first request, and is itself asked only for errors. */
function withCompiledQuery(row: RouteRow): RouteRow {
  let schema: RouteRow["query"] | undefined;
  return {
    ...row,
    handle(view, request) {
      // Zod would take the deferred fields of the original for a cycle.
      schema ??= compile(strictObject(row.query.shape), { strict: true });
      return row.handle(view, request, schema);
    },
  };
}
