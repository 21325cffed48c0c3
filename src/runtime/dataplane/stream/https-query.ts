// SPDX-License-Identifier: Apache-2.0
/**
 * Converts an HTTP request to a DNS message, or to an error status (RFC 8484 §4.1, RFC 9110 §15.5).
 *
 * It works in the same way for HTTP/1.1 and HTTP/2.
 */
import { HEADER_SIZE, TCP_SIZE_MAX } from "../../../base/layout/limits.ts";

export const DNS_MESSAGE_TYPE = "application/dns-message";

export interface HttpQuery {
  readonly method: string;
  /** Path and query of the URI. */
  readonly target: string;
  readonly contentType: string;
}

/**
 * The result of reading a request: the DNS message, a sign that it follows in the body, or an error
 * status.
 */
export type HttpHead =
  | { readonly kind: "message"; readonly octets: Uint8Array }
  | { readonly kind: "body" }
  | { readonly kind: "refused"; readonly status: number };

const refused = (status: number): HttpHead => ({ kind: "refused", status });

/**
 * Returns the path and query of an HTTP/1.1 request target. A client may send the whole URI, and a
 * server must accept it (RFC 9112 §3.2.2).
 */
export function originForm(target: string): string {
  const origin = /^https?:\/\/[^/?#]*/i.exec(target);
  if (origin === null) return target;
  const rest = target.slice(origin[0].length);
  return rest.startsWith("/") ? rest : `/${rest}`;
}

/** Examines the request line and headers. `path` is the path at which the server offers DNS. */
export function readHttpsQueryHead(
  { method, target, contentType }: HttpQuery,
  path: string,
): HttpHead {
  const queryStart = target.indexOf("?");
  if ((queryStart < 0 ? target : target.slice(0, queryStart)) !== path) return refused(404);

  if (method === "POST") {
    const type = contentType.split(";")[0]!.trim().toLowerCase();
    return type === DNS_MESSAGE_TYPE ? { kind: "body" } : refused(415);
  }

  if (method !== "GET") return refused(405);
  const text = queryStart < 0 ? null : new URLSearchParams(target.slice(queryStart + 1)).get("dns");
  // base64url has no padding here (RFC 8484 §6), and a single character left over encodes no octet.
  if (text === null || !/^[\w-]+$/.test(text) || text.length % 4 === 1) return refused(400);
  return readHttpsQueryBody(Buffer.from(text, "base64url"));
}

/** Checks the size of a message, from a complete body or from the URI. */
export function readHttpsQueryBody(octets: Uint8Array): HttpHead {
  if (octets.length > TCP_SIZE_MAX) return refused(413);
  return octets.length < HEADER_SIZE ? refused(400) : { kind: "message", octets };
}
