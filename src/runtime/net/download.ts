// SPDX-License-Identifier: Apache-2.0
/**
 * Downloads one document over HTTP or HTTPS, with limits on size and time, and skips it if it is
 * unchanged.
 *
 * Invariants
 *   D1  Every download ends: after `timeoutMs` in total, after IDLE_MS without data, or when it
 *       exceeds `sizeMax`.
 *   D2  Vendors redirect to storage with signed URLs. User name and password are sent to the first
 *       server only, and redirects from https to http are refused.
 *   D3  No error message contains a part of a URL, because it may be secret.
 *   D4  An https URL is fetched through the operator's proxy, if that is enabled (http-client.ts).
 */
import type { IncomingMessage } from "node:http";
import type { SecureContext } from "node:tls";
import { reasonOf } from "../../base/common/reason.ts";
import { readBody, sendRequest } from "../../base/system/http-client.ts";
import { explainUnreachable } from "./unreachable.ts";

const REDIRECTS_MAX = 5;
const IDLE_MS = 30_000;

export interface DownloadRequest {
  readonly url: string;
  /** `user:password`, or "". */
  readonly credentials: string;
  /** Octets. */
  readonly sizeMax: number;
  readonly timeoutMs: number;
  /** The trusted authorities for https URLs; called only for those. */
  readonly secureContext: () => SecureContext | string;
  /** The version from the last download, for a conditional request. */
  readonly known?: Version | undefined;
}

/** The validators of a document (RFC 9110 §8.8). */
export interface Version {
  readonly etag: string;
  readonly lastModified: string;
}

export type Downloaded =
  | { readonly kind: "document"; readonly octets: Uint8Array; readonly version: Version }
  | { readonly kind: "unchanged" }
  | { readonly kind: "failed"; readonly reason: string };

/** Never rejects. */
export async function download(request: DownloadRequest): Promise<Downloaded> {
  const signal = AbortSignal.timeout(request.timeoutMs);
  const firstUrl = new URL(request.url);
  let url = firstUrl;

  try {
    for (let i = 0; i <= REDIRECTS_MAX; i += 1) {
      const response = await sendGet(request, url, url.origin === firstUrl.origin, signal);
      const { statusCode = 0, headers } = response;
      if (statusCode === 304) return { kind: "unchanged" };
      if (statusCode === 200) {
        const { etag = "", "last-modified": lastModified = "" } = headers;
        const tooLarge = `the document has more than ${request.sizeMax} bytes`;
        const octets = await readBody(response, request.sizeMax, tooLarge);
        return { kind: "document", octets, version: { etag, lastModified } };
      }

      response.destroy();
      if (statusCode < 300 || statusCode > 399 || headers.location === undefined) {
        return failed(`the server answered with status ${statusCode}`);
      }
      const next = URL.parse(headers.location, url.href);
      const isAllowed = next?.protocol === "https:" || next?.protocol === url.protocol;
      if (next === null || !isAllowed) {
        return failed("the server redirects to an address that is not allowed");
      }
      url = next;
    }
    return failed(`the server redirects more than ${REDIRECTS_MAX} times`);
  } catch (error) {
    if (signal.aborted) return failed(`it took longer than ${request.timeoutMs / 1000} seconds`);
    // The message of an error with a code may name the host (D3).
    const { code } = error as NodeJS.ErrnoException;
    if (code === undefined) return failed(reasonOf(error));
    return failed(`the server is unreachable: ${explainUnreachable(url, error, code)}`);
  }
}

function failed(reason: string): Downloaded {
  return { kind: "failed", reason };
}

function sendGet(
  { credentials, secureContext, known }: DownloadRequest,
  url: URL,
  isFirstOrigin: boolean,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const context = url.protocol === "https:" ? secureContext() : undefined;
  if (typeof context === "string") return Promise.reject(new Error(context));

  const headers: Record<string, string> = { "user-agent": "azimuth", accept: "*/*" };
  if (isFirstOrigin && credentials !== "") {
    headers["authorization"] = `Basic ${Buffer.from(credentials).toString("base64")}`;
  }
  if (known?.etag) headers["if-none-match"] = known.etag;
  else if (known?.lastModified) headers["if-modified-since"] = known.lastModified;

  const idle = { ms: IDLE_MS, message: `the server sent nothing for ${IDLE_MS / 1000} seconds` };
  return sendRequest({ url, headers, signal, idle, secureContext: context, mayUseProxy: true });
}
