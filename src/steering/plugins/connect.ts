// SPDX-License-Identifier: Apache-2.0
/**
 * Opens a connection to a target, with TLS if the kind of probe uses it.
 *
 * The handshake accepts any certificate, and the certificate is checked afterwards. Otherwise the
 * dates of an expired certificate would be unknown, when they matter most. Nothing is sent before
 * the check. Sessions are not resumed, because a resumed session has no certificate.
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
  /** Closes it at once, without TLS by a reset. */
  readonly drop: () => void;
}

/**
 * Settles the attempt if there is no connection, else calls `ready`. `protocol` is what is asked for
 * by ALPN (RFC 7301), if any. Returns what gives up.
 */
export function openConnection(
  target: ProbeTarget,
  protocol: string | null,
  tools: ProbeTools,
  settle: Settle,
  ready: (connection: Connection) => void,
): () => void {
  const { address, port, family, probe } = target;
  const { certificate = "", key = "" } = target.load ?? {};
  const context = hasTls(probe.kind) ? tools.secureContext(probe.ca, certificate, key) : null;
  if (typeof context === "string") {
    settle.abstained(context);
    return () => {};
  }
  const raw = connect({ host: address, port, family, noDelay: true });
  // Stays: what a kept or dropped connection reports later is of no interest.
  raw.on("error", settle.broken);
  if (context === null) {
    // Thousands of probes per second would otherwise leave as many sockets in TIME_WAIT.
    const drop = () => resetSocket(raw);
    raw.once("connect", () => ready({ socket: raw, certificate: null, drop }));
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
  // No reset: the socket below is in the hands of TLS, which may be shutting it down.
  const drop = () => void socket.destroy();
  socket.on("error", settle.broken);
  socket.once("secureConnect", () => {
    const certificate = datesOf(socket);
    settle.shown(certificate);
    const refusal = probe.verify ? refusalOf(socket, name) : null;
    if (refusal === null) ready({ socket, certificate, drop });
    else settle.failed(refusal);
  });
  return drop;
}

/** The name that the certificate must match: `sni`, the host without its port, or the address. */
export function certificateName({ address, probe: { host, sni } }: ProbeTarget): string {
  if (sni !== undefined) return sni;
  if (host === "") return address;
  if (isIP(host) !== 0) return host;
  return /^\[(.+)\](:\d+)?$/.exec(host)?.[1] ?? host.replace(/:\d+$/, "");
}

/**
 * Host header or `:authority` (RFC 9110 §7.2, RFC 9113 §8.3.1): the probe's host as it is written, else
 * the address, with its port where that is not the one of the scheme. No port is added to a host that
 * is given: the site has the one that clients use, which need not be the one that is probed.
 */
export function authorityOf({ address, port, family, probe }: ProbeTarget): string {
  if (probe.host !== "") return probe.host;
  const host = family === 6 ? `[${address}]` : address;
  return port === (hasTls(probe.kind) ? 443 : 80) ? host : `${host}:${port}`;
}

function datesOf(socket: TLSSocket): CertificateDates | null {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return null;
  const secs = (date: string) => Math.floor(Date.parse(date) / 1000);
  return { fromSecs: secs(certificate.validFrom), toSecs: secs(certificate.validTo) };
}

/**
 * Whether the certificate is for `name`. Node falls back to the common name where no subjectAltName
 * holds a DNS name; browsers do not (RFC 9110 §4.3.4, RFC 9525 §2).
 */
function checkIdentity(name: string, certificate: PeerCertificate): Error | undefined {
  const subject = { ...certificate.subject, CN: "" };
  const error = checkServerIdentity(name, { ...certificate, subject });
  const isFallback = error !== undefined && checkServerIdentity(name, certificate) === undefined;
  return isFallback ? Object.assign(error, { code: COMMON_NAME_ONLY }) : error;
}

/** Why the certificate is not accepted; null if it is. */
function refusalOf(socket: TLSSocket, name: string): string | null {
  if (socket.authorized) return null;
  // A text at run time, whatever its type says.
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
