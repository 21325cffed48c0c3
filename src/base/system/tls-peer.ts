// SPDX-License-Identifier: Apache-2.0
/**
 * The options of TLS that decide whether a peer is accepted: the trusted authorities, and the name
 * of a server. Every file `ca` or `clientCa` goes through here.
 */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { PeerCertificate } from "node:tls";

/** The extended key usages of TLS (RFC 5280 §4.2.1.12), each with its identifier in DER. */
export const KEY_PURPOSES = {
  serverAuth: { oid: "1.3.6.1.5.5.7.3.1", der: "06082b06010505070301" },
  clientAuth: { oid: "1.3.6.1.5.5.7.3.2", der: "06082b06010505070302" },
} as const;
type KeyPurpose = (typeof KEY_PURPOSES)[keyof typeof KEY_PURPOSES];

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const DER_SEQUENCE = 0x30;

/**
 * Returns the option `ca` for a PEM file, in which an intermediate authority counts without its root.
 *
 * OpenSSL ends a chain only at a root, or at a certificate that is marked as trusted. Node's option
 * `allowPartialTrustChain` does not reach a `tls.Server` or the addon, but all read the marks.
 */
export function markTrustAnchors(pem: Uint8Array | string): Buffer {
  const text = Buffer.from(pem).toString("latin1");
  const blocks = text.match(PEM_CERTIFICATE) ?? [];
  const certificates = new Map(blocks.flatMap(parseBlock));
  const all = [...certificates.values()];

  const marked = text.replace(PEM_CERTIFICATE, (block) => {
    const certificate = certificates.get(block);
    return certificate && needsMark(certificate, all) ? encodeTrusted(certificate) : block;
  });
  return Buffer.from(marked, "latin1");
}

/** Returns the certificates of a PEM file. Throws if one is damaged. */
export function parseCertificates(pem: Uint8Array | string): readonly X509Certificate[] {
  const blocks = Buffer.from(pem).toString("latin1").match(PEM_CERTIFICATE) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

/** A certificate without the extension serves every purpose. */
export function servesPurpose({ keyUsage }: X509Certificate, { oid }: KeyPurpose): boolean {
  return keyUsage?.includes(oid) ?? true;
}

/**
 * Returns the options of a client that accepts only a certificate for `name`, a host name or an
 * address. An address is not sent as server name (RFC 6066 §3): Node.js 25 and later would throw.
 */
export function expectServerName(name: string) {
  return {
    servername: isIP(name) === 0 ? name : "",
    checkServerIdentity: (_: string, certificate: PeerCertificate) =>
      process.getBuiltinModule("node:tls").checkServerIdentity(name, certificate),
  };
}

function parseBlock(block: string): [string, X509Certificate][] {
  try {
    return [[block, new X509Certificate(block)]];
  } catch {
    // A damaged block is left to OpenSSL.
    return [];
  }
}

/** OpenSSL does not check the dates of a marked certificate, so an expired one gets no mark. */
function needsMark(certificate: X509Certificate, all: readonly X509Certificate[]): boolean {
  if (!certificate.ca || certificate.checkIssued(certificate)) return false;
  const hasIssuer = all.some((issuer) => certificate.checkIssued(issuer));
  return !hasIssuer && Date.now() <= Date.parse(certificate.validTo);
}

/**
 * Writes what `openssl x509 -addtrust` does: the certificate, followed by the purposes for which it
 * is trusted. A mark overrides the certificate's own purposes, so it repeats them.
 */
function encodeTrusted(certificate: X509Certificate): string {
  const purposes = Object.values(KEY_PURPOSES).filter((purpose) =>
    servesPurpose(certificate, purpose),
  );
  const oids = Buffer.from(purposes.map(({ der }) => der).join(""), "hex");
  const head = Buffer.of(DER_SEQUENCE, oids.length + 2, DER_SEQUENCE, oids.length);

  const base64 = Buffer.concat([certificate.raw, head, oids]).toString("base64");
  const lines = base64.replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`;
}
