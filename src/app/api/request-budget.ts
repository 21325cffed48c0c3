// SPDX-License-Identifier: Apache-2.0
/**
 * Reserves memory from the server's memory budget for a request with a large body, and turns the
 * budget's refusals into HTTP replies.
 */

import { estimateRequest } from "../../base/system/budget/estimates.ts";
import { findRefusal } from "../../base/system/budget/room.ts";
import { beginWork, REQUEST_WAIT_MS } from "../../base/system/budget/work.ts";
import { codeReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import type { RouteRow } from "../../runtime/http/route.ts";

/**
 * Bodies up to this size never wait, so drains, reports and challenges overtake a queue of imports.
 * Octets.
 */
export const LARGE_BODY_SIZE = 16 * 1024;

export interface LargeRequest {
  readonly row: RouteRow;
  readonly params: Readonly<Record<string, string>>;
  /** Octets; null if the client has not declared the size. */
  readonly size: number | null;
  /** Aborts the wait. */
  readonly signal?: AbortSignal;
}

/** Resolves with the function to call when the request is done. Rejects with a refusal. */
export function awaitRequestTurn({ row, params, size, signal }: LargeRequest): Promise<() => void> {
  const subject = `${row.id} ${params["zone"] ?? ""}`.trim();
  const { need, needMin } = estimateRequest(size ?? row.bodyMax ?? LARGE_BODY_SIZE);

  return beginWork({
    name: { kind: "the request", subject, input: String(size ?? Date.now()) },
    stage: "intake",
    need,
    needMin: size === null ? 0 : needMin,
    waitMsMax: REQUEST_WAIT_MS,
    signal,
  });
}

/** The reply for a refusal of the budget. Throws any other error. */
export function replyToRefusal(error: unknown): Reply {
  const refusal = findRefusal(error);
  if (refusal === null) throw error;

  const detail = `The request is refused, and nothing has changed: ${(error as Error).message}.`;
  if (refusal.kind === "shortage") return codeReply(413, "memory-short", detail);
  if (refusal.kind === "set-aside") return problemReply(422, detail);
  return { ...problemReply(503, `${detail} Try again.`), headers: { "retry-after": "10" } };
}
