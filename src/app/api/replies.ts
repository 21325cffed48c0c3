// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the replies of the API, including those to requests that fastify or Node has refused. An
 * error is a problem document (H1 of app.ts).
 */

import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { FastifyReply } from "fastify";
import { Breach } from "../../base/common/assert.ts";
import { toPowerDnsError } from "../../features/powerdns/rows.ts";
import { problemReply, type Reply, rawReply } from "../../runtime/http/problem.ts";
import type { ReplyMemory } from "../../runtime/http/reply-memory.ts";
import type { RouteRow } from "../../runtime/http/route.ts";
import { type AppOptions, jsonMaxOf, throwLater } from "./app-options.ts";
import { bodyTooLarge, NO_BODY } from "./gate.ts";
import { isExemptFromTimeout } from "./large-bodies.ts";
import { endInTime, sendPieces } from "./pieces.ts";

/**
 * Writes a reply directly, bypassing fastify, which would look for schemas and hooks although there
 * are none.
 */
export function send(reply: FastifyReply, outcome: Reply): FastifyReply {
  // Fastify sets this header when it stops reading a body.
  const isLast = reply.hasHeader("connection") && !reply.raw.headersSent;
  if (isLast) reply.raw.setHeader("connection", "close");
  writeReply(reply.hijack().raw, outcome);
  return reply;
}

/** `onBroken` gets the failure of a streamed reply that has begun. */
export function writeReply(
  raw: ServerResponse,
  outcome: Reply,
  memory?: ReplyMemory,
  onBroken?: (error: unknown) => void,
): void {
  if (raw.headersSent || raw.destroyed) return;

  // This changes only errors below the paths of PowerDNS. A reply with `pieces` is streamed.
  const { status, media, body, headers, pieces } = toPowerDnsError(raw.req.url!, outcome);
  const head: OutgoingHttpHeaders = {};
  const size = Buffer.byteLength(body);
  if (status !== 204) head["content-type"] = media;
  if (status !== 204 && pieces === undefined) head["content-length"] = size;
  head["cache-control"] = "no-store";
  head["x-content-type-options"] = "nosniff";
  if (headers !== undefined) Object.assign(head, headers);

  if (pieces !== undefined) {
    if (outcome.holds !== undefined) memory?.hold(outcome.holds);
    sendPieces(raw, status, head, pieces).catch(onBroken);
    return;
  }

  // The socket takes a copy of the text.
  memory?.hold(2 * size);
  raw.writeHead(status, head);
  // For ASCII text both encodings give the same octets, and latin1 is quicker.
  endInTime(raw, body, size === body.length ? "latin1" : "utf8");
}

/** Logs a failure of the server itself, and answers it with 500 (H3 of app.ts). */
export function answerFailure(
  response: ServerResponse,
  error: unknown,
  { log, onBreach = throwLater }: AppOptions,
): void {
  log.error({ err: error, path: response.req.url }, "API request failed");
  const detail = "An internal error occurred. The reason is in the log of the server.";
  writeReply(response, problemReply(500, detail));
  if (error instanceof Breach) onBreach(error);
}

/**
 * Returns the reply for a request that fastify itself refused, such as for its body; null if the
 * error is the server's own failure.
 */
export function errorToRefusal(error: unknown, row: Partial<RouteRow>): Reply | null {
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
export function answerGarbage(error: Error & { code?: string }, socket: Socket): void {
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
