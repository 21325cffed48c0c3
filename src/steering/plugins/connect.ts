// SPDX-License-Identifier: Apache-2.0
/**
 * Opens a connection to the target of a probe or a load request, with TLS if the kind of probe uses
 * it.
 *
 * The handshake accepts any certificate, and the certificate is checked afterwards. Otherwise the
 * dates of an expired certificate would be unknown just when they matter most. Nothing is sent
 * before the check. Sessions are not resumed, because a resumed session has no certificate.
 */
import { connect, isIP, type Socket } from "node:net";
import {
  checkServerIdentity,
  connect as connectTls,
  type PeerCertificate,
  type TLSSocket,
} from "node:tls";
import { hasTls } from "../../base/common/probe.ts";
import { resetSocket } from "../../base/common/reset.ts";
import type { CertificateDates, ProbeTarget } from "../health/types.ts";
import type { ProbeTools, Settle } from "./probe.ts";

/** A connection that a request can be made on. */
export interface Connection {
  readonly socket: Socket;
  readonly certificate: CertificateDates | null;
  /** Sets the receiver of its data. A chunk is valid only during the call. */
  readonly read: (onData: (chunk: Buffer) => void) => void;
  /** Closes it at once. A connection without TLS is reset. */
  readonly drop: () => void;
}

/**
 * Calls `ready` with the connection, or ends the attempt through `settle` if it cannot be made.
 * `protocol` is offered by ALPN (RFC 7301), if given. Returns a function that aborts the
 * connection. With `readsDirectly`, a connection without TLS has no readable stream.
 */
export function openConnection(
  target: ProbeTarget,
  protocol: string | null,
  tools: ProbeTools,
  settle: Settle,
  ready: (connection: Connection) => void,
  readsDirectly = false,
): () => void {
  const { address, port, family, probe } = target;
  // Only a request for load can have a client certificate.
  const { certificate = "", key = "" } = target.load ?? {};
  // Null means no TLS. A string is a local error, so the prober abstains: it gives no verdict.
  const context = hasTls(probe.kind) ? tools.secureContext(probe.ca, certificate, key) : null;
  if (typeof context === "string") {
    settle.abstained(context);
    return () => {};
  }

  const reader = readsDirectly && context === null ? createDirectReader() : null;
  const raw = connect({ host: address, port, family, noDelay: true, onread: reader?.onread });
  // The listener is never removed, so that later errors of a kept or dropped connection are
  // ignored.
  raw.on("error", settle.broken);
  if (context === null) {
    // Thousands of probes per second would otherwise leave as many sockets in TIME_WAIT.
    const drop = () => resetSocket(raw);
    const read = reader?.read ?? readStream(raw);
    raw.once("connect", () => ready({ socket: raw, certificate: null, read, drop }));
    return drop;
  }

  const name = certificateName(target);
  const socket = connectTls({
    socket: raw,
    secureContext: context,
    // An address is no server name (RFC 6066 §3).
    ...(isIP(name) === 0 ? { servername: name } : {}),
    ...(protocol === null ? {} : { ALPNProtocols: [protocol] }),
    rejectUnauthorized: false,
    checkServerIdentity: (_, certificate) => checkIdentity(name, certificate),
  });
  // No reset here: TLS owns the underlying socket, and may be shutting it down.
  const drop = () => void socket.destroy();

  socket.on("error", settle.broken);
  socket.once("secureConnect", () => {
    const certificate = readCertificateDates(socket);
    // Records the dates for the result, even if the certificate is refused below.
    settle.shown(certificate);
    const refusal = probe.verify ? explainCertificateRefusal(socket, name) : null;
    if (refusal === null) ready({ socket, certificate, read: readStream(socket), drop });
    else settle.failed(refusal);
  });
  return drop;
}

const readStream =
  (socket: Socket): Connection["read"] =>
  (onData) =>
    void socket.on("data", onData);

/** All direct readers of a thread share it, so a response needs no memory of its own. */
let sharedBuffer: Buffer | undefined;

function createDirectReader() {
  sharedBuffer ??= Buffer.alloc(64 * 1024);
  let receive: (chunk: Buffer) => void = () => {};
  const callback = (size: number): boolean => {
    receive(sharedBuffer!.subarray(0, size));
    return true;
  };
  const read: Connection["read"] = (onData) => {
    receive = onData;
  };
  return { onread: { buffer: sharedBuffer, callback }, read };
}

/** The name that the certificate must match: `sni`, the host without its port, or the address. */
export function certificateName({ address, probe: { host, sni } }: ProbeTarget): string {
  if (sni !== undefined) return sni;
  if (host === "") return address;
  if (isIP(host) !== 0) return host;
  // Removes the brackets of an IPv6 address, and the port.
  return /^\[(.+)\](:\d+)?$/.exec(host)?.[1] ?? host.replace(/:\d+$/, "");
}

/**
 * Returns the Host header or `:authority` (RFC 9110 §7.2, RFC 9113 §8.3.1). It is the probe's host
 * as written, or else the address with any non-default port. No port is added to a configured host,
 * because the port that clients use need not be the probed one.
 */
export function buildProbeAuthority({ address, port, family, probe }: ProbeTarget): string {
  if (probe.host !== "") return probe.host;
  const host = family === 6 ? `[${address}]` : address;
  return port === (hasTls(probe.kind) ? 443 : 80) ? host : `${host}:${port}`;
}

function readCertificateDates(socket: TLSSocket): CertificateDates | null {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return null;
  const secs = (date: string) => Math.floor(Date.parse(date) / 1000);
  return { fromSecs: secs(certificate.validFrom), toSecs: secs(certificate.validTo) };
}

/**
 * Returns an error unless the certificate is for `name`. Node falls back to the common name where
 * no subjectAltName holds a DNS name; browsers do not (RFC 9110 §4.3.4, RFC 9525 §2). So the check
 * runs with the common name blanked. A failure that the common name would have prevented gets its
 * own code.
 */
function checkIdentity(name: string, certificate: PeerCertificate): Error | undefined {
  const subject = { ...certificate.subject, CN: "" };
  const error = checkServerIdentity(name, { ...certificate, subject });
  const isFallback = error !== undefined && checkServerIdentity(name, certificate) === undefined;
  return isFallback ? Object.assign(error, { code: COMMON_NAME_ONLY }) : error;
}

/** Why the certificate is not accepted; null if it is. */
function explainCertificateRefusal(socket: TLSSocket, name: string): string | null {
  if (socket.authorized) return null;
  // It is a string at run time, although it is typed as an Error.
  const code = String(socket.authorizationError);
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return `the certificate is not for ${name}`;
  return REFUSALS[code] ?? `the certificate is not accepted: ${code}`;
}

const COMMON_NAME_ONLY = "COMMON_NAME_ONLY";
const UNTRUSTED = "the certificate is not signed by a trusted authority";
const REFUSALS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "the certificate has expired",
  CERT_NOT_YET_VALID: "the certificate is not valid yet",
  [COMMON_NAME_ONLY]:
    "the certificate has the host only as common name, not as subjectAltName, so clients reject it",
  DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
};
