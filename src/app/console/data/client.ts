// SPDX-License-Identifier: Apache-2.0
/**
 * The HTTP client of the console. It sends requests to the public API of the server that served the
 * page, and turns every failure into a `Refusal`.
 */
import { type ApiCall, readNextCursor } from "../../../base/common/api.ts";
import type { FieldError, Problem } from "../../../runtime/http/problem.ts";
import { fetchWithSession } from "./link-session.ts";

/** Reads time out, so that a frozen server does not look like one without news. */
const READ_TIMEOUT_MS = 15_000;
const CHANGE_TIMEOUT_MS = 120_000;

/** A failed request: a reply whose status is not 2xx, or no reply at all (status 0). */
export class Refusal extends Error {
  readonly status: number;
  readonly code: Problem["code"];
  readonly reasons: readonly string[];
  readonly errors: readonly FieldError[];
  readonly tags: Problem["tags"];
  readonly signInUrl: Problem["signInUrl"];

  constructor(problem: Partial<Problem>) {
    const { detail = "", status = 0, code, reasons = [], errors = [], tags, signInUrl } = problem;
    super(detail);
    this.status = status;
    this.code = code;
    this.reasons = reasons;
    this.errors = errors;
    this.tags = tags;
    this.signInUrl = signInUrl;
  }
}

export function errorToRefusal(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  return new Refusal({ detail: error instanceof Error ? error.message : String(error) });
}

/** Rethrows the error of an undo. The API's advice on a conflict works only on the command line. */
export function rewordUndoConflict(error: unknown): never {
  const { status, reasons } = errorToRefusal(error);
  if (status !== 409 || reasons.length === 0) throw error;
  const detail = "Not undone: a later change would be lost. Undo that one first.";
  throw new Refusal({ status, detail, reasons });
}

/** The query parameter that makes rates and troubles cover all servers of a cluster. */
export const CLUSTER_SCOPE = { scope: "cluster" } as const;

/**
 * Returns the full URL of an API path. Behind a proxy the console may have a path prefix, which the
 * API shares. The URL has no user name and password, because `fetch` refuses those.
 */
export function apiPathToUrl(path: string): string {
  return location.origin + location.pathname.replace(/\/[^/]*$/, "") + path;
}

export interface Answer<T> {
  /** Parsed if it is JSON, else the text. */
  readonly data: T;
  readonly text: string;
  /** The ETag; "" if there is none. */
  readonly tag: string;
  /** The cursor of the next page of a list; "" on the last page. */
  readonly next: string;
  readonly headers: Headers;
}

export interface RequestOptions {
  /** Gives a read the long timeout of a change, as a preview needs. */
  readonly isCostly?: boolean;
  /** Closes the connection, which ends a long search on the server. */
  readonly signal?: AbortSignal;
}

/** Rejects with a `Refusal`. */
export async function request<T>(
  { method, path, body, ifMatch = "" }: ApiCall<T>,
  { isCostly = false, signal }: RequestOptions = {},
): Promise<Answer<T>> {
  const requestHeaders = new Headers({ accept: "application/json" });
  if (body !== undefined) requestHeaders.set("content-type", "application/json");
  if (ifMatch !== "") requestHeaders.set("if-match", ifMatch);
  const isRead = method === "GET";

  const timeout = AbortSignal.timeout(isRead && !isCostly ? READ_TIMEOUT_MS : CHANGE_TIMEOUT_MS);
  let reply: Response;
  let text: string;
  try {
    reply = await fetchWithSession(apiPathToUrl(path), {
      method,
      headers: requestHeaders,
      body: body === undefined ? null : JSON.stringify(body),
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    text = await reply.text();
  } catch {
    // A request that may have changed something is not safe to repeat. A dry run changes nothing.
    const advice =
      isRead || path.includes("dryRun=true")
        ? ""
        : " Check whether the change was made before you repeat it.";
    throw new Refusal({ detail: `The server does not answer.${advice}` });
  }

  const { headers, status } = reply;
  const isJson = text !== "" && headers.get("content-type")?.includes("json") === true;
  const data = isJson ? JSON.parse(text) : text;
  if (!reply.ok) {
    const problem = isJson ? data : {};
    throw new Refusal({ detail: `The server sent status ${status}.`, ...problem, status });
  }

  const next = readNextCursor(headers.get("link") ?? "");
  return { data, text, tag: headers.get("etag") ?? "", next, headers };
}
