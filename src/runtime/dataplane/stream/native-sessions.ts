// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the addon's TLS and HTTP/2, and loads the certificate into it. JavaScript uses this for
 * connections that the C++ pump has handed over. A session only converts octets, and never touches
 * its socket.
 *
 * Other side: native/src/addon/sessions_handle.cc. It assumes that a session has not been released,
 * and that requests are taken only from HTTP/2 sessions.
 */
import type { LoadedTls } from "../../net/tls-files.ts";
import type { HttpQuery } from "./https-query.ts";

/** The protocol of a session. Twin: `Protocol` of native/src/stream/session.hh. */
export const PROTOCOLS = ["handshake", "frames", "http/1.1", "h2"] as const;

export interface Http2Request extends HttpQuery {
  readonly id: number;
  /**
   * Missing while the body is incomplete. The request is then returned again later, unless it has
   * been responded to.
   */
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
  /**
   * Decrypts octets from the socket, and returns the plain text. With HTTP/2, use `takeRequest` for
   * the result.
   */
  open(session: number, wire: Uint8Array): Uint8Array;
  /** Encrypts `plain`, and returns it after all other octets that wait to be sent. */
  seal(session: number, plain: Uint8Array): Uint8Array;
  /** Ends the session, and returns the last octets to send. */
  shutDown(session: number): Uint8Array;
  /** Index in PROTOCOLS. */
  protocol(session: number): number;
  /** The client has closed it, or has broken the protocol. */
  hasEnded(session: number): boolean;
  isTls13(session: number): boolean;
  /** The certificate in DER; empty unless it verifies against `clientCa`. */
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
  const cipherNames = options.ciphers!.split(":");
  // OpenSSL has one list for TLS 1.3, and one for older versions.
  const joinCiphers = (isTls13: boolean): string =>
    cipherNames.filter((name) => name.startsWith("TLS_") === isTls13).join(":");

  const [chain, key] = [Buffer.from(options.cert as Buffer), Buffer.from(options.key as Buffer)];
  const clientCa = Buffer.from((options.ca ?? "") as Buffer);
  return sessions.load(
    chain,
    key,
    joinCiphers(true),
    joinCiphers(false),
    httpsPath,
    ticketKeys,
    clientCa,
  );
}
