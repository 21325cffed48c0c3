// SPDX-License-Identifier: Apache-2.0
/** Requests to the public API of the server that the console comes from. */
import type { FieldError, Problem } from "../../../runtime/http/problem.ts";

/** A server that is frozen must not look like a quiet one. */
const READ_TIMEOUT_MS = 15_000;
const CHANGE_TIMEOUT_MS = 120_000;

/** A reply with another status than 2xx. The status is 0 if there was no reply. */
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

export function refusalOf(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  return new Refusal({ detail: error instanceof Error ? error.message : String(error) });
}

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** The query of all rates and troubles: in a cluster they count every server. */
export const CLUSTER = { scope: "cluster" } as const;

/** `?a=1`, without the values that are empty or false; "" if none is left. */
export function queryText(query: Query): string {
  const given = Object.entries(query).filter(([, one]) => (one ?? "") !== "" && one !== false);
  const text = new URLSearchParams(given.map(([key, one]) => [key, String(one)])).toString();
  return text === "" ? "" : `?${text}`;
}

/** A path of the API, with each part escaped: `apiPath(["zones", name], { limit: 50 })`. */
export function apiPath(parts: readonly string[], query: Query = {}): string {
  return `/api/v1/${parts.map(encodeURIComponent).join("/")}${queryText(query)}`;
}

/**
 * Behind a proxy the console may be in a folder, and the API is in the same one. The URL has no name
 * and password, since `fetch` refuses those.
 */
export function urlOf(path: string): string {
  return location.origin + location.pathname.replace(/\/[^/]*$/, "") + path;
}

export interface Answer<T> {
  /** Parsed if it is JSON, else the text. */
  readonly data: T;
  readonly text: string;
  /** The ETag; "" if there is none. */
  readonly tag: string;
  /** The cursor of the next part of a list; "" after the last one. */
  readonly next: string;
  readonly headers: Headers;
}

export interface RequestOptions {
  /** Sent as JSON. */
  readonly body?: unknown;
  /** The change is made only if what it changes still has this ETag. */
  readonly ifMatch?: string | undefined;
  /** The change is made only if the thing does not exist. */
  readonly ifNew?: boolean;
  /** A read that may take as long as a change, such as its preview. */
  readonly isCostly?: boolean;
  /** Closes the connection, which ends a long search on the server. */
  readonly signal?: AbortSignal;
}

export type Method = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/** Rejects with a `Refusal`. */
export async function request<T>(
  method: Method,
  path: string,
  { body, ifMatch = "", ifNew = false, isCostly = false, signal }: RequestOptions = {},
): Promise<Answer<T>> {
  const sent = new Headers({ accept: "application/json" });
  if (body !== undefined) sent.set("content-type", "application/json");
  if (ifMatch !== "") sent.set("if-match", ifMatch);
  if (ifNew) sent.set("if-none-match", "*");
  const isRead = method === "GET";
  if (!isRead) sent.set("prefer", "handling=strict, harm=refuse");
  const timeout = AbortSignal.timeout(isRead && !isCostly ? READ_TIMEOUT_MS : CHANGE_TIMEOUT_MS);
  let reply: Response;
  let text: string;
  try {
    reply = await fetch(urlOf(path), {
      method,
      headers: sent,
      body: body === undefined ? null : JSON.stringify(body),
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    text = await reply.text();
  } catch {
    const doubt =
      isRead || path.includes("dryRun=true")
        ? ""
        : " Check whether the change was made before you repeat it.";
    throw new Refusal({ detail: `The server does not answer.${doubt}` });
  }
  const { headers, status } = reply;
  const isJson = text !== "" && headers.get("content-type")?.includes("json") === true;
  const data = isJson ? JSON.parse(text) : text;
  if (!reply.ok) {
    const problem = isJson ? data : {};
    throw new Refusal({ detail: `The server sent status ${status}.`, ...problem, status });
  }
  const [, words = ""] = /\?([^>]*)>; rel="next"/.exec(headers.get("link") ?? "") ?? [];
  const next = new URLSearchParams(words).get("cursor") ?? "";
  return { data, text, tag: headers.get("etag") ?? "", next, headers };
}
