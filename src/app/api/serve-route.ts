// SPDX-License-Identifier: Apache-2.0
/**
 * Serves one route through fastify: it admits the body, queues the request and sends the reply.
 */

import type { ServerResponse } from "node:http";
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
import { send, writeReply } from "./replies.ts";
import { LARGE_BODY_SIZE } from "./request-budget.ts";

/**
 * Registers one route. `onRequest` makes a large body wait for memory, the handler queues the
 * request, and `serve` runs it.
 */
export function addRoute(app: FastifyInstance, row: RouteRow, options: AppOptions): void {
  const { body, upload } = row;
  const serve = (request: FastifyRequest, reply: FastifyReply, refusal?: Reply): void => {
    const document = body === null ? {} : readJson(request.body);
    if (typeof document === "string") {
      send(reply, problemReply(400, document));
      return;
    }

    serveRequest(row, options, reply.raw, {
      query: request.query as ApiRequest["query"],
      params: request.params as Params,
      body: document.body,
      caller: callerOf(request),
      onFailure: (error) => void reply.send(error),
      upload: upload === undefined ? undefined : openUpload(request, reply),
      refusal,
    });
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
    handler: (request, reply) => queueRequest(row, reply.raw, () => serve(request, reply)),
  });
}

export function queueRequest(row: RouteRow, response: ServerResponse, serve: () => void): void {
  const isQueued = queueWork(row.id, () => {
    // A change is made even if its client has not waited for the reply.
    if (row.method !== "GET" || !response.req.socket.destroyed) serve();
  });
  if (!isQueued) writeReply(response, BUSY);
}

/**
 * `refusal` is set if a large body was refused unread. The request still goes through `carryOut`, so
 * that it is audited.
 */
interface RequestParts
  extends Pick<ApiRequest, "query" | "params" | "body" | "caller" | "upload" | "refusal"> {
  readonly onFailure: (error: unknown) => void;
}

/** Runs an admitted request, and sends its reply. */
export function serveRequest(
  row: RouteRow,
  options: AppOptions,
  response: ServerResponse,
  parts: RequestParts,
): void {
  const request = response.req;
  const { headers } = request;
  const isGone = (): boolean => request.socket.destroyed;
  const memory = new ReplyMemory(row.id, isGone);

  const apiRequest: ApiRequest = {
    query: parts.query,
    params: parts.params,
    accept: headers.accept ?? "",
    peer: options.address === null ? null : peerOf(request),
    caller: parts.caller,
    user: headers[USER_HEADER]?.toString(),
    ifMatch: headers["if-match"],
    ifNoneMatch: headers["if-none-match"],
    isGone,
    memory,
    body: parts.body,
    upload: parts.upload,
    refusal: parts.refusal,
  };

  // A turn is the memory that was reserved for a large body. This takes over the duty to release it.
  const endTurn = takeTurn(request);
  const onFailure = (error: unknown): void => {
    endTurn();
    parts.onFailure(error);
  };
  const onBrokenReply = (err: unknown): void =>
    options.log.error({ err, path: request.url }, "API request failed");
  // A proxy may add a prefix to the path, so the link to the next page is then made relative.
  const hasProxy = Boolean(options.access?.rules().publicOrigin);
  const onReply = (outcome: Reply): void => {
    endTurn();
    const reply = hasProxy ? withRelativeLink(outcome, row.path) : outcome;
    writeReply(response, reply, memory, onBrokenReply);
  };

  if (parts.refusal === undefined)
    passOnOrCarryOut(row, options, apiRequest, headers, onReply, onFailure);
  else carryOut(row, options, apiRequest, onReply, onFailure);

  // Most replies are complete by now, and too small to be counted.
  if (!response.writableEnded || memory.octets > 0) response.on("close", () => memory.release());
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
