// SPDX-License-Identifier: Apache-2.0
/**
 * Holds a large body of REST back until its request has its turn in the budget of memory. It stays unread meanwhile,
 * so a hundred waiting imports take no more memory than their sockets.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { RouteRow } from "../http/route.ts";
import { awaitRequestTurn, LARGE_BODY_SIZE } from "./request-budget.ts";

/** The functions that end the turns of requests whose handlers have not begun. */
const turns = new WeakMap<IncomingMessage, () => void>();

/** The size that a request announces; null for a body in chunks. */
function readBodySize({ headers }: IncomingMessage): number | null {
  return headers["transfer-encoding"] === undefined ? Number(headers["content-length"] ?? 0) : null;
}

/** False also for a body over `bodyMax`, which is refused for that. */
export function hasLargeBody(request: IncomingMessage, bodyMax: number): boolean {
  const size = readBodySize(request);
  return size === null ? bodyMax > LARGE_BODY_SIZE : size > LARGE_BODY_SIZE && size <= bodyMax;
}

/** Rejects with a refusal, or if the client goes away. */
export async function awaitBodyTurn(
  row: RouteRow,
  params: Readonly<Record<string, string>>,
  response: ServerResponse,
): Promise<void> {
  const request = response.req;
  const gone = new AbortController();
  response.once("close", () => {
    gone.abort();
    takeTurn(request)();
  });

  const size = readBodySize(request);
  const end = await awaitRequestTurn({ row, params, size, signal: gone.signal });
  if (gone.signal.aborted) end();
  else turns.set(request, end);
}

/** For the handler, which ends the turn itself: a change goes on after its client has left. */
export function takeTurn(request: IncomingMessage): () => void {
  const end = turns.get(request) ?? (() => {});
  turns.delete(request);
  return end;
}
