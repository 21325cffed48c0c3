// SPDX-License-Identifier: Apache-2.0
/**
 * Leaves a large REST body unread until the memory budget admits its request. So a hundred waiting
 * imports take no more memory than their sockets. An admitted request has a turn: memory that is
 * reserved until the turn is ended.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { type Reply, rawReply } from "../../runtime/http/problem.ts";
import type { RouteRow } from "../../runtime/http/route.ts";
import type { Caller } from "./access.ts";
import { refuseCaller } from "./carry-out.ts";
import { awaitRequestTurn, LARGE_BODY_SIZE, replyToRefusal } from "./request-budget.ts";

export interface LargeBody {
  readonly row: RouteRow;
  readonly caller: Caller;
  readonly params: Readonly<Record<string, string>>;
  readonly response: ServerResponse;
  /** How long the body may take once it has its turn. Milliseconds. */
  readonly arrivalMs: number;
}

/** The functions that end the turns of requests whose handlers have not begun. */
const turns = new WeakMap<IncomingMessage, () => void>();

/** Connections with a file or a large body. The usual request timeout does not apply to them. */
const exemptSockets = new WeakSet<Socket>();

export const isExemptFromTimeout = (socket: Socket): boolean => exemptSockets.has(socket);

export function liftTimeLimit(response: ServerResponse): void {
  const { socket } = response.req;
  exemptSockets.add(socket);
  response.once("close", () => exemptSockets.delete(socket));
}

/** False also for a body over `bodyMax`, which is refused for its size anyway. */
export function hasLargeBody(request: IncomingMessage, bodyMax: number): boolean {
  const size = readBodySize(request);
  return size === null ? bodyMax > LARGE_BODY_SIZE : size > LARGE_BODY_SIZE && size <= bodyMax;
}

/**
 * Resolves with the refusal, or with null when the body may be read. A caller without the right is
 * refused at once. Rejects if the client goes away.
 */
export async function admitLargeBody(body: LargeBody): Promise<Reply | null> {
  const { row, caller, params, response } = body;
  const forbidden = refuseCaller(row, caller, params);
  if (forbidden !== null) return forbidden;

  liftTimeLimit(response);
  const refusal = await awaitTurn(body).then(() => null, replyToRefusal);
  // A route that takes a file has its own limits.
  if (refusal === null && row.upload === undefined) limitArrival(body);
  return refusal;
}

/**
 * Hands the turn to the handler, which ends it with the returned function, because a change
 * continues after its client has left.
 */
export function takeTurn(request: IncomingMessage): () => void {
  const end = turns.get(request) ?? (() => {});
  turns.delete(request);
  return end;
}

/** The size that a request announces; null for a body in chunks. */
function readBodySize({ headers }: IncomingMessage): number | null {
  return headers["transfer-encoding"] === undefined ? Number(headers["content-length"] ?? 0) : null;
}

/** How long a body in chunks may take to show that it is small, and how often it is looked at. */
const PEEK_MS = { max: 1000, step: 5 } as const;

/**
 * Returns the size of a body in chunks, or null if it is still arriving. Node.js buffers the first
 * 64 KiB by itself. This polls, because a listener would consume the end of an empty body.
 */
async function peekBodySize(request: IncomingMessage): Promise<number | null> {
  const mayBeSmall = () => !request.destroyed && request.readableLength <= LARGE_BODY_SIZE;
  for (let ms = 0; !request.complete && mayBeSmall() && ms < PEEK_MS.max; ms += PEEK_MS.step)
    await pause(PEEK_MS.step);
  return request.complete ? request.readableLength : null;
}

async function awaitTurn({ row, params, response }: LargeBody): Promise<void> {
  const request = response.req;
  const clientGone = new AbortController();
  response.once("close", () => {
    clientGone.abort();
    takeTurn(request)();
  });

  const size = readBodySize(request) ?? (await peekBodySize(request));
  if (size !== null && size <= LARGE_BODY_SIZE) return;

  const end = await awaitRequestTurn({ row, params, size, signal: clientGone.signal });
  if (clientGone.signal.aborted) end();
  else turns.set(request, end);
}

function limitArrival({ response, arrivalMs }: LargeBody): void {
  const { req: request } = response;
  const refuse = (): void => {
    if (request.complete) return;
    const reply = rawReply(408, "The body did not arrive in time.");
    request.socket.end(reply, () => request.socket.destroy());
  };

  const timer = setTimeout(refuse, arrivalMs).unref();
  response.once("close", () => clearTimeout(timer));
}
