// SPDX-License-Identifier: Apache-2.0
/**
 * Protects the API on a loopback address, where some or all routes need no token: programs on this
 * machine may use them, but web pages from other sites may not.
 *
 * A loopback address cannot be reached from the network, but from a browser on the same machine.
 * Two checks refuse foreign pages:
 *
 *   G1  The header Host must name this machine. A page whose name was made to resolve to 127.0.0.1
 *       (DNS rebinding) sends its own name; the answer is 421.
 *   G2  A request that changes something must have no Origin other than our own. A page may send
 *       such a request without seeing the answer (request forgery); the answer is 403.
 *
 *   G3  A request may name the control socket of the server that it is meant for. Another server
 *       answers it with 421. The command line sends such requests when that socket is missing.
 *
 * A request without a Host is accepted: only HTTP/1.0 allows that, and no browser uses it.
 *
 * RFC 9110 §7.2, §7.4; RFC 6454 §7.
 */
import { addressText } from "../../base/common/address.ts";
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import { SOCKET_HEADER } from "../../state/documents/documents.ts";
import { parseAddress } from "../../steering/geo/prefix.ts";

export interface GuardedRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
}

/**
 * Checks the headers Host (G1) and Origin (G2) of a request over TCP. Returns the refusal, or null.
 * `address` is the listener's own, and `publicOrigin` that of the operator's proxy, or "".
 */
export function refuseForeignPage(
  request: GuardedRequest,
  address: string,
  publicOrigin = "",
): Reply | null {
  const host = request.headers["host"];
  const proxyHost = publicOrigin === "" ? null : parseHost(new URL(publicOrigin).host);
  const isProxy = typeof host === "string" && parseHost(host) === proxyHost;
  if (typeof host === "string" && !isProxy && !isLocalHost(parseHost(host), address)) {
    const advice = `Use localhost or ${address}, or set node.apiAccess.publicUrl.`;
    return problemReply(421, `The host ${JSON.stringify(host)} is not allowed. ${advice}`);
  }

  if (request.method === "GET" || request.method === "HEAD") return null;
  const origin = request.headers["origin"];
  const allowedOrigins = isProxy ? [] : [`http://${String(host)}`, `https://${String(host)}`];
  if (publicOrigin !== "") allowedOrigins.push(publicOrigin);
  if (origin !== undefined && !allowedOrigins.includes(String(origin))) {
    return problemReply(
      403,
      `Web pages from the origin ${JSON.stringify(origin)} are not allowed to change anything. If that is the address of the console, set node.apiAccess.publicUrl.`,
    );
  }
  return null;
}

/** Refuses a request that names the control socket of another server (G3). */
export function refuseMisdirected(
  request: GuardedRequest,
  socketPath: string | null,
): Reply | null {
  const intendedSocket = request.headers[SOCKET_HEADER];
  if (intendedSocket === undefined || intendedSocket === encodeURIComponent(socketPath ?? ""))
    return null;
  return problemReply(421, "The request is meant for another server, which does not listen here.");
}

/** 127.0.0.0/8 or ::1, written as an address. */
export function isLoopbackAddress(text: string): boolean {
  const address = parseAddress(text);
  if (address === null) return false;
  return address.family === 4 ? address.octets[0] === 127 : addressText(address.octets) === "::1";
}

function isLocalHost(host: string, address: string): boolean {
  return host === "localhost" || host === address || isLoopbackAddress(host);
}

/** Nearly all requests have the same Host. */
const lastHost = { text: "", host: "" };

/** The host of `host:port` in lower case, without port, brackets and final dot. */
function parseHost(text: string): string {
  if (text === lastHost.text) return lastHost.host;

  const match = /^(?:\[([^\]]*)\]|([^:[\]]*))(?::\d{1,5})?$/.exec(text);
  lastHost.text = text;
  lastHost.host = (match?.[1] ?? match?.[2] ?? "").toLowerCase().replace(/\.$/, "");
  return lastHost.host;
}
