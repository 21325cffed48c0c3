// SPDX-License-Identifier: Apache-2.0
/**
 * Serves one route through fastify: it admits the body, queues the request and sends the reply.
 */

import { Readable } from "node:stream";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { withRelativeLink } from "../../runtime/http/paging.ts";
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import { ReplyMemory } from "../../runtime/http/reply-memory.ts";
import type { RouteRow } from "../../runtime/http/route.ts";
import { BUSY, queueWork } from "../../runtime/http/work-queue.ts";
import { USER_HEADER } from "../../state/documents/documents.ts";
import { callerOf, type Params, peerOf } from "./admission.ts";
import { type AppOptions, jsonMaxOf, REQUEST_TIMEOUT_MS } from "./app-options.ts";
import { type ApiRequest, carryOut, passOnOrCarryOut } from "./carry-out.ts";
import { admitLargeBody, hasLargeBody, liftTimeLimit, takeTurn } from "./large-bodies.ts";
import { send } from "./replies.ts";
import { LARGE_BODY_SIZE } from "./request-budget.ts";

/**
 * Registers one route. `onRequest` makes a large body wait for memory, the handler queues the
 * request, and `serve` runs it.
 */
export function addRoute(
  app: FastifyInstance,
  row: RouteRow,
  { address, ...recorder }: AppOptions,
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

    const isGone = (): boolean => request.raw.socket.destroyed;
    const memory = new ReplyMemory(row.id, isGone);

    const apiRequest: ApiRequest = {
      query: request.query as Readonly<Record<string, unknown>>,
      params: request.params as Readonly<Record<string, string>>,
      accept: headers.accept ?? "",
      peer: address === null ? null : peerOf(request),
      caller: callerOf(request),
      user: headers[USER_HEADER]?.toString(),
      ifMatch: headers["if-match"],
      ifNoneMatch: headers["if-none-match"],
      isGone,
      memory,
      body: document.body,
      upload: upload === undefined ? undefined : openUpload(request, reply),
      refusal,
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
      send(reply, hasProxy ? withRelativeLink(outcome, row.path) : outcome, memory, onBrokenReply);
    };

    if (refusal === undefined)
      passOnOrCarryOut(row, recorder, apiRequest, request.headers, onReply, onFailure);
    else carryOut(row, recorder, apiRequest, onReply, onFailure);

    // Most replies are complete by now, and too small to be counted.
    if (!reply.raw.writableEnded || memory.octets > 0)
      reply.raw.on("close", () => memory.release());
  };

  const bodyMax = body === null ? (row.bodyMax ?? 0) : jsonMaxOf(row);
  // A large body is read only when the memory budget admits it.
  const onRequest = (request: FastifyRequest, reply: FastifyReply, done: () => void): void => {
    if (!hasLargeBody(request.raw, bodyMax)) return void done();
    const caller = callerOf(request);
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
    onRequest: bodyMax > LARGE_BODY_SIZE ? [onRequest] : [],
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
