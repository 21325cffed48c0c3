// SPDX-License-Identifier: Apache-2.0
/**
 * Downloads one document of unknown size and duration.
 *
 * Invariants
 *   D1  Every download ends: after `timeoutMs` in total, after IDLE_MS without data, or when it
 *       exceeds `sizeMax`.
 *   D2  Vendors redirect to storage with signed URLs. User name and password are sent to the first
 *       server only, and redirects from https to http are refused.
 *   D3  No error message contains a part of a URL, because it may be secret.
 */
import type { IncomingMessage } from "node:http";
import type { SecureContext } from "node:tls";
import { reasonOf } from "../base/reason.ts";

const REDIRECTS_MAX = 5;
/** Between two pieces, and before the first. Milliseconds. */
const IDLE_MS = 30_000;

export interface DownloadRequest {
  readonly url: string;
  /** `user:password`, or "". */
  readonly credentials: string;
  /** Octets. */
  readonly sizeMax: number;
  readonly timeoutMs: number;
  /** Whom https URLs are trusted to; asked for the first of them. */
  readonly secureContext: () => SecureContext | string;
  /** What the last answer had: an equal document is not sent again. */
  readonly known?: Version | undefined;
}

/** What a server says of the version of a document. */
export interface Version {
  readonly etag: string;
  readonly lastModified: string;
}

export type Downloaded =
  | { readonly kind: "document"; readonly octets: Uint8Array; readonly version: Version }
  | { readonly kind: "unchanged" }
  | { readonly kind: "failed"; readonly reason: string };

/** Never rejects. */
export async function download(wish: DownloadRequest): Promise<Downloaded> {
  const signal = AbortSignal.timeout(wish.timeoutMs);
  const first = new URL(wish.url);
  let url = first;
  try {
    for (let i = 0; i <= REDIRECTS_MAX; i += 1) {
      const response = await get(wish, url, url.origin === first.origin, signal);
      const { statusCode = 0, headers } = response;
      if (statusCode === 304) return { kind: "unchanged" };
      if (statusCode === 200) {
        const { etag = "", "last-modified": lastModified = "" } = headers;
        const octets = await bodyOf(response, wish.sizeMax);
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
    if (signal.aborted) return failed(`it took longer than ${wish.timeoutMs / 1000} seconds`);
    return failed((error as NodeJS.ErrnoException).code ?? reasonOf(error));
  }
}

function failed(reason: string): Downloaded {
  return { kind: "failed", reason };
}

function get(
  { credentials, secureContext, known }: DownloadRequest,
  url: URL,
  isFirst: boolean,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const isSecure = url.protocol === "https:";
  const context = isSecure ? secureContext() : null;
  if (typeof context === "string") return Promise.reject(new Error(context));
  const headers: Record<string, string> = { "user-agent": "azimuth", accept: "*/*" };
  if (isFirst && credentials !== "") {
    headers["authorization"] = `Basic ${Buffer.from(credentials).toString("base64")}`;
  }
  if (known?.etag) headers["if-none-match"] = known.etag;
  else if (known?.lastModified) headers["if-modified-since"] = known.lastModified;
  return new Promise((resolve, reject) => {
    const { request: begin } = process.getBuiltinModule(isSecure ? "node:https" : "node:http");
    const secure = context === null ? {} : { secureContext: context };
    const request = begin(url, { headers, agent: false, signal, timeout: IDLE_MS, ...secure });
    request.on("timeout", () => {
      request.destroy(new Error(`the server sent nothing for ${IDLE_MS / 1000} seconds`));
    });
    request.on("error", reject);
    request.on("response", resolve);
    request.end();
  });
}

async function bodyOf(response: IncomingMessage, sizeMax: number): Promise<Uint8Array> {
  const tooLarge = new Error(`the document has more than ${sizeMax} bytes`);
  if (Number(response.headers["content-length"] ?? 0) > sizeMax) {
    response.destroy();
    throw tooLarge;
  }
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    size += piece.length;
    if (size > sizeMax) throw tooLarge;
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}
