// SPDX-License-Identifier: Apache-2.0
/**
 * Sends one POST request with JSON to an external server.
 *
 * Invariants
 *   P1  Redirects are not followed, because they could send the content to another server.
 *   P2  The whole request may take TIMEOUT_MS. Only as much of the reply's body is read as the
 *       caller asks for.
 *   P3  No error message contains a part of the URL or of a secret, because both may be secret.
 */
import type { IncomingMessage } from "node:http";
import type { SecureContext } from "node:tls";
import { reasonOf } from "../../base/common/reason.ts";
import { sendRequest } from "../../base/system/http-client.ts";

const TIMEOUT_MS = 10_000;

export interface JsonPost {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** The trusted authorities for an https URL; null for http. */
  readonly secureContext: SecureContext | null;
  readonly timeoutMs?: number;
}

export interface PostReply {
  readonly status: number;
  readonly retryAfter: string | undefined;
  /** The beginning of the body. */
  readonly body: string;
}

/**
 * Resolves to null if the receiver accepts the request, or else to an error message. Never rejects.
 */
export async function postJson(post: JsonPost): Promise<string | null> {
  const reply = await exchangeJson(post, 0);
  if (typeof reply === "string") return reply;
  const { status } = reply;
  return status >= 200 && status < 300 ? null : `it answered with status ${status}`;
}

/**
 * Resolves to the reply with up to `bodyMax` characters of its body, or to an error message. Never
 * rejects.
 */
export async function exchangeJson(post: JsonPost, bodyMax: number): Promise<PostReply | string> {
  const { url, body, secureContext, timeoutMs = TIMEOUT_MS } = post;
  const headers = {
    "content-type": "application/json",
    "content-length": body.length,
    "user-agent": "azimuth",
    ...post.headers,
  };
  const signal = AbortSignal.timeout(timeoutMs);

  try {
    const response = await sendRequest({
      url: new URL(url),
      method: "POST",
      headers,
      body,
      signal,
      secureContext: secureContext ?? undefined,
    });
    const { statusCode: status = 0, headers: replyHeaders } = response;
    return {
      status,
      retryAfter: replyHeaders["retry-after"],
      body: await readBodyStart(response, bodyMax),
    };
  } catch (error) {
    if (signal.aborted) return `no answer within ${timeoutMs / 1000} seconds`;
    return (error as NodeJS.ErrnoException).code ?? reasonOf(error);
  }
}

async function readBodyStart(response: IncomingMessage, lengthMax: number): Promise<string> {
  let text = "";
  try {
    for await (const piece of lengthMax > 0 ? response.setEncoding("utf8") : []) {
      text += piece;
      if (text.length >= lengthMax) break;
    }
  } catch {
    // Once the status has arrived it counts, even if the body is cut off.
  }
  response.destroy();
  return text.slice(0, lengthMax);
}
