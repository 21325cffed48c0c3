// SPDX-License-Identifier: Apache-2.0
/**
 * Sends one POST request with JSON to an external server.
 *
 * Invariants
 *   P1  Redirects are not followed, because they could send the content to another server.
 *   P2  The whole request may take TIMEOUT_MS. Of the body only as much is read as is asked for.
 *   P3  No error message contains a part of the URL or of a secret, because both may be secret.
 */
import type { SecureContext } from "node:tls";
import { reasonOf } from "../base/reason.ts";

const TIMEOUT_MS = 10_000;

export interface JsonPost {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** Whom an https URL is trusted to; null for http. */
  readonly secureContext: SecureContext | null;
  readonly timeoutMs?: number;
}

export interface PostReply {
  readonly status: number;
  readonly retryAfter: string | undefined;
  /** Its beginning. */
  readonly body: string;
}

/** Null if the receiver has taken it, else why not. Never rejects. */
export async function postJson(wanted: JsonPost): Promise<string | null> {
  const reply = await exchangeJson(wanted, 0);
  if (typeof reply === "string") return reply;
  const { status } = reply;
  return status >= 200 && status < 300 ? null : `it answered with status ${status}`;
}

/** The reply with up to `bodyMax` characters of its body, or why there is none. Never rejects. */
export function exchangeJson(wanted: JsonPost, bodyMax: number): Promise<PostReply | string> {
  const { url, body, secureContext, timeoutMs = TIMEOUT_MS } = wanted;
  const headers = {
    "content-type": "application/json",
    "content-length": body.length,
    "user-agent": "azimuth",
    ...wanted.headers,
  };
  return new Promise((resolve) => {
    // Loaded with the first request: most servers send none.
    const { request: begin } = process.getBuiltinModule(
      url.startsWith("https:") ? "node:https" : "node:http",
    );
    const secure = secureContext === null ? {} : { secureContext };
    const options = { method: "POST", headers, agent: false, ...secure };
    let reply: PostReply | null = null;
    const request = begin(url, options, (response) => {
      const head = {
        status: response.statusCode ?? 0,
        retryAfter: response.headers["retry-after"],
      };
      let text = "";
      const take = (part: string): void => {
        text = (text + part).slice(0, bodyMax);
        reply = { ...head, body: text };
        if (text.length === bodyMax) finish("");
      };
      response.setEncoding("utf8").on("data", take);
      response.on("error", () => {}).on("close", () => finish(""));
      take("");
    });
    // Once the status has come, it counts, whatever becomes of the body.
    const finish = (reason: string): void => {
      clearTimeout(timer);
      resolve(reply ?? reason);
      request.destroy();
    };
    const timer = setTimeout(
      () => finish(`no answer within ${timeoutMs / 1000} seconds`),
      timeoutMs,
    );
    request.on("error", (error: NodeJS.ErrnoException) => finish(error.code ?? reasonOf(error)));
    request.end(body);
  });
}
