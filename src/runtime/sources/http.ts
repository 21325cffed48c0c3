// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the HTTP requests of the discovery sources (URL, Consul, Kubernetes). They are limited in
 * time and size, and their errors are worded for an operator.
 */
import type { IncomingMessage } from "node:http";
import { requireText } from "../../base/common/text.ts";
import { type HttpRequest, readBody, sendRequest } from "../../base/system/http-client.ts";
import type { HttpSettings } from "../../steering/resource/listings.ts";
import { createTlsContextCache } from "../net/authorities.ts";
import { createTokenCache } from "../net/token-file.ts";
import { DOCUMENT_SIZE_MAX, parseJson } from "./shapes.ts";

const ERROR_SIZE_MAX = 16_384;
const QUOTE_SIZE_MAX = 200;

export interface SourceRequest extends Omit<HttpRequest, "signal" | "headers"> {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  /** Covers connecting, the headers and `read`. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/**
 * Sends a request, and returns the result of `read` on the response. The connection is closed
 * afterwards.
 */
export async function exchange<T>(
  { timeoutMs, signal, headers, ...request }: SourceRequest,
  read: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const timeout = AbortSignal.timeout(timeoutMs);
  const ended = AbortSignal.any([signal, timeout]);

  let response: IncomingMessage | undefined;
  try {
    response = await sendRequest({
      ...request,
      headers: { "user-agent": "azimuth", accept: "application/json", ...headers },
      signal: ended,
    });
    const result = await read(response);
    // An abort looks like the normal end of a body without a length, so check for it.
    ended.throwIfAborted();
    return result;
  } catch (error) {
    const { host } = request.url;
    if (timeout.aborted) {
      throw new Error(`${host}: no complete reply within ${timeoutMs / 1000} seconds`);
    }
    const description = describeConnectionError((error as NodeJS.ErrnoException).code);
    throw description === null ? error : new Error(`${host}: ${description}`, { cause: error });
  } finally {
    response?.destroy();
  }
}

function describeConnectionError(code: unknown): string | null {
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
  return parseJson(requireText("the reply", await readBody(response, DOCUMENT_SIZE_MAX, tooLarge)));
}

/** Reads the body of an error response; "" if that fails. */
export function readRefusal(response: IncomingMessage): Promise<string> {
  return readBody(response, ERROR_SIZE_MAX).then(String, () => "");
}

/** Shortens a server's message and makes it safe for one line of a log. */
export function quoted(text: string): string {
  return text
    .slice(0, QUOTE_SIZE_MAX)
    .replace(/[^!-~]+/g, " ")
    .trim();
}

const loadTlsContext = createTlsContextCache();
const loadToken = createTokenCache();

/**
 * Loads the TLS context and token from the files that the settings name. Throws if one is unusable.
 */
export function loadSourceCredentials({ url, ca, certificate, keyFile, tokenFile }: HttpSettings) {
  const secureContext = url.startsWith("https:")
    ? loadTlsContext(ca, certificate, keyFile)
    : undefined;
  if (typeof secureContext === "string") throw new Error(secureContext);
  return { secureContext, token: tokenFile === "" ? "" : requireFileToken(tokenFile) };
}

export function requireFileToken(file: string): string {
  const token = loadToken(file);
  if (typeof token !== "string") throw new Error(`${file}: ${token.message}`);
  return token;
}
