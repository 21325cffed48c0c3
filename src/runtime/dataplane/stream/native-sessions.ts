// SPDX-License-Identifier: Apache-2.0
/**
 * TLS and HTTP/2 of the addon as TypeScript sees them: the certificate in force, and the sessions of
 * connections that have left the pump. A session converts octets, and never touches its socket.
 *
 * Other side: native/src/addon/sessions_handle.cc. It trusts that a session has not been released, and that
 * only one of HTTP/2 is asked for requests.
 */
import type { LoadedTls } from "../../net/tls-files.ts";
import type { HttpQuery } from "./https-query.ts";

/** What is spoken in a session. Twin: `Protocol` of native/src/stream/session.hh. */
export const PROTOCOLS = ["handshake", "frames", "http/1.1", "h2"] as const;

export interface Http2Request extends HttpQuery {
  readonly id: number;
  /** Missing while more is to come. The request is then given again, unless it has its response. */
  readonly body?: Uint8Array;
}

export interface Sessions {
  /** Puts a certificate in force. False if Node.js has no OpenSSL for the addon, or if that refuses it. */
  load(
    chain: Uint8Array,
    key: Uint8Array,
    suites: string,
    ciphers: string,
    httpsPath: string,
    ticketKeys: Uint8Array,
    clientCa: Uint8Array,
  ): boolean;
  /** Whether Node.js has nghttp2 for the addon. */
  hasHttp2(): boolean;
  /** Takes octets from the socket, and gives their plain text. HTTP/2 has requests instead. */
  open(session: number, wire: Uint8Array): Uint8Array;
  /** Gives all that is to be sent, with `plain` at its end. */
  seal(session: number, plain: Uint8Array): Uint8Array;
  /** Gives the last octets to be sent. */
  shutDown(session: number): Uint8Array;
  /** Index in PROTOCOLS. */
  protocol(session: number): number;
  /** The client has closed it, or has broken the protocol. */
  hasEnded(session: number): boolean;
  isTls13(session: number): boolean;
  /** DER. Empty unless `clientCa` vouches for it. */
  clientCertificate(session: number): Uint8Array;
  takeRequest(session: number): Http2Request | null;
  /** The id of the request that was taken last, here or by the pump. */
  lastTaken(session: number): number;
  /** `fields` are names and values, the status first. Length and date are added. */
  respond(session: number, id: number, body: Uint8Array, ...fields: readonly string[]): void;
  /** Octets of responses that wait for `seal`, or for the client's window. */
  held(session: number): number;
  /** Sends GOAWAY. The session ends after the responses to the requests so far. */
  refuseMore(session: number): void;
  release(session: number): void;
}

/** Gives the addon the certificate and the ciphers that Node.js has accepted. */
export function loadCertificate(
  sessions: Sessions,
  { options }: LoadedTls,
  httpsPath: string,
  ticketKeys: Uint8Array,
): boolean {
  const names = options.ciphers!.split(":");
  // OpenSSL has one list for TLS 1.3, and one for older versions.
  const listOf = (isTls13: boolean): string =>
    names.filter((name) => name.startsWith("TLS_") === isTls13).join(":");
  const [chain, key] = [Buffer.from(options.cert as Buffer), Buffer.from(options.key as Buffer)];
  const clientCa = Buffer.from((options.ca ?? "") as Buffer);
  return sessions.load(chain, key, listOf(true), listOf(false), httpsPath, ticketKeys, clientCa);
}
