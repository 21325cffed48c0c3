// SPDX-License-Identifier: Apache-2.0
/** Requests of sources: bounded in time and size, with errors in words for an operator. */
import type { IncomingMessage } from "node:http";
import { textOf } from "../../base/common/text.ts";
import type { HttpSettings } from "../../steering/resource/listings.ts";
import { createAuthorities } from "../net/authorities.ts";
import { type HttpRequest, readBody, sendRequest } from "../net/http-client.ts";
import { createTokens } from "../net/token-file.ts";
import { DOCUMENT_SIZE_MAX, parseJson } from "./shapes.ts";

const ERROR_SIZE_MAX = 16_384;
/** Characters of a server's own words in a message. */
const QUOTE_SIZE_MAX = 200;

export interface SourceRequest extends Omit<HttpRequest, "signal" | "headers"> {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  /** For all of it: the connection, the headers and `read`. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Sends a request, and gives what `read` makes of the response. The connection ends with it. */
export async function exchange<T>(
  { timeoutMs, signal, headers, ...request }: SourceRequest,
  read: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const ending = new AbortController();
  const end = (): void => ending.abort();
  const timer = setTimeout(end, timeoutMs);
  signal.addEventListener("abort", end);
  let response: IncomingMessage | undefined;
  try {
    response = await sendRequest({
      ...request,
      headers: { "user-agent": "azimuth", accept: "application/json", ...headers },
      signal: ending.signal,
    });
    const result = await read(response);
    // A body without a length just ends when its connection is closed.
    ending.signal.throwIfAborted();
    return result;
  } catch (error) {
    const { host } = request.url;
    if (ending.signal.aborted) {
      throw new Error(`${host}: no complete reply within ${timeoutMs / 1000} seconds`);
    }
    const words = connectionText((error as NodeJS.ErrnoException).code);
    throw words === null ? error : new Error(`${host}: ${words}`, { cause: error });
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", end);
    response?.destroy();
  }
}

/** Null for an error that is not one of the connection. */
function connectionText(code: unknown): string | null {
  if (typeof code !== "string") return null;
  if (code === "ECONNREFUSED") return "connection refused";
  if (code === "ECONNRESET" || code === "EPIPE") return "the connection was cut";
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") return "the name cannot be resolved";
  if (code.startsWith("HPE_")) return "the reply is not valid HTTP";
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return "its certificate is for another name";
  if (code === "CERT_HAS_EXPIRED") return "its certificate has expired";
  if (/^(UNABLE_TO|SELF_SIGNED|DEPTH_ZERO|CERT_SIGNATURE)/.test(code)) {
    return "its certificate is not signed by a trusted authority";
  }
  if (/ALERT.*(CERT|UNKNOWN_CA)/.test(code)) return "it requires another client certificate";
  return code === "EPROTO" ? "the TLS handshake failed" : `the connection failed (${code})`;
}

export async function readJson(response: IncomingMessage): Promise<unknown> {
  const tooLarge = `the reply has more than ${DOCUMENT_SIZE_MAX} bytes`;
  return parseJson(textOf(await readBody(response, DOCUMENT_SIZE_MAX, tooLarge)));
}

/** The body of a refusal; "" if it cannot be had. */
export function readRefusal(response: IncomingMessage): Promise<string> {
  return readBody(response, ERROR_SIZE_MAX).then(String, () => "");
}

/** A server's words, made fit for one line of a log. */
export function quoted(text: string): string {
  return text
    .slice(0, QUOTE_SIZE_MAX)
    .replace(/[^!-~]+/g, " ")
    .trim();
}

const authorities = createAuthorities();
const tokens = createTokens();

/** The present content of the files that the settings name. Throws if one is unusable. */
export function credentialsOf({ url, ca, certificate, keyFile, tokenFile }: HttpSettings) {
  const secureContext = url.startsWith("https:")
    ? authorities(ca, certificate, keyFile)
    : undefined;
  if (typeof secureContext === "string") throw new Error(secureContext);
  return { secureContext, token: tokenFile === "" ? "" : tokenOf(tokenFile) };
}

export function tokenOf(file: string): string {
  const token = tokens(file);
  if (typeof token !== "string") throw new Error(`${file}: ${token.message}`);
  return token;
}
