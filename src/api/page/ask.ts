// SPDX-License-Identifier: Apache-2.0
/** Requests to the server that this page comes from. */
import type { Problem } from "../../http/problem.ts";

/** A reply with another status than 2xx. */
export class Refusal extends Error {
  readonly reasons: readonly string[];
  readonly status: number;

  constructor(detail: string, reasons: readonly string[] = [], status = 0) {
    super(detail);
    this.reasons = reasons;
    this.status = status;
  }
}

/**
 * The URL of a path of the API. Behind a proxy the page may be in a folder, and the API is in the
 * same one. It has no name and password, since `fetch` refuses those.
 */
export function urlOf(path: string): string {
  return location.origin + location.pathname.replace(/\/[^/]*$/, "") + path;
}

export async function ask<T>(path: string): Promise<T> {
  return (await send<T>(path, "GET")).document;
}

/** With `ifMatch` a change is made only if what it changes has that tag yet; "*" stands for any. */
export async function change<T>(path: string, ifMatch: string): Promise<Tagged<T>> {
  return send<T>(path, "POST", { "if-match": ifMatch });
}

interface Tagged<T> {
  readonly document: T;
  /** The ETag that the thing has now. */
  readonly tag: string;
}

async function send<T>(path: string, method: string, headers: object = {}): Promise<Tagged<T>> {
  const reply = await fetch(urlOf(path), {
    method,
    headers: { accept: "application/json", ...headers },
  });
  const isJson = reply.headers.get("content-type")?.includes("json") === true;
  if (reply.ok && isJson) {
    return { document: (await reply.json()) as T, tag: reply.headers.get("etag") ?? "*" };
  }
  const { detail, reasons } = (isJson ? await reply.json() : {}) as Partial<Problem>;
  throw new Refusal(detail ?? `The server sent status ${reply.status}.`, reasons, reply.status);
}

/**
 * A document that is large and seldom changes: it is fetched again when `stamp` is another one, and at
 * the latest after `mostMs`.
 */
export function createSlow(mostMs: number): <T>(path: string, stamp: string) => Promise<T> {
  let known: { path: string; stamp: string; at: number; document: unknown } | null = null;
  return async <T>(path: string, stamp: string) => {
    const at = performance.now();
    const isYoung = known !== null && at - known.at < mostMs;
    if (!isYoung || known!.path !== path || known!.stamp !== stamp) {
      known = { path, stamp, at, document: await ask(path) };
    }
    return known!.document as T;
  };
}
