// SPDX-License-Identifier: Apache-2.0
/**
 * Reads certificate and key from their files for use with TLS, or returns the reason why that
 * failed. The reason never contains a part of the key.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import type { PeerCertificate, SecureContext, SecureContextOptions } from "node:tls";
import { readRegular } from "../../base/system/file.ts";
import { expectServerName, markTrustAnchors } from "../../base/system/tls-peer.ts";

export const tls = () => process.getBuiltinModule("node:tls");

export interface TlsFiles {
  /** PEM: the certificate, then those between it and the root. Absolute path. */
  readonly certificate: string;
  /** PEM, without a passphrase. Absolute path. */
  readonly key: string;
  /** PEM: the authorities of client certificates. Absolute path. */
  readonly clientCa?: string;
}

export interface LoadedTls {
  readonly context: SecureContext;
  /** The options of `context`, for servers that add to it. */
  readonly options: SecureContextOptions;
  readonly expiresAt: Date;
  /** The certificate's SHA-256 fingerprint, in hexadecimal. */
  readonly fingerprint: string;
}

/** A certificate chain takes a few KiB, so a larger file is the wrong one. */
export const PEM_SIZE_MAX = 1024 * 1024;

/**
 * TLS 1.2 is allowed for clients that have nothing newer (RFC 9325 §3.1.1), but only with forward
 * secrecy.
 */
const CIPHERS = [
  "TLS_AES_128_GCM_SHA256",
  "TLS_AES_256_GCM_SHA384",
  "TLS_CHACHA20_POLY1305_SHA256",
  "ECDHE-ECDSA-AES128-GCM-SHA256",
  "ECDHE-RSA-AES128-GCM-SHA256",
  "ECDHE-ECDSA-AES256-GCM-SHA384",
  "ECDHE-RSA-AES256-GCM-SHA384",
  "ECDHE-ECDSA-CHACHA20-POLY1305",
  "ECDHE-RSA-CHACHA20-POLY1305",
].join(":");

export function loadTls({ certificate, key, clientCa }: TlsFiles): LoadedTls | string {
  const chain = readRegular(certificate, PEM_SIZE_MAX);
  if (typeof chain === "string") return `${certificate}: ${chain}`;
  const secret = readRegular(key, PEM_SIZE_MAX);
  if (typeof secret === "string") return `${key}: ${secret}`;

  const loaded = loadPem(chain, secret, { certificate, key });
  return typeof loaded === "string" || clientCa === undefined
    ? loaded
    : addClientAuthorities(loaded, clientCa);
}

function addClientAuthorities(loaded: LoadedTls, clientCa: string): LoadedTls | string {
  const pem = readRegular(clientCa, PEM_SIZE_MAX);
  if (typeof pem === "string") return `${clientCa}: ${pem}`;

  try {
    // Parse it first: a file without certificates would yield a context that trusts nobody.
    new X509Certificate(pem);
    // Without a session id context, OpenSSL fails every resumed handshake of a server that asks for
    // certificates.
    const options = { ...loaded.options, ca: markTrustAnchors(pem), sessionIdContext: "azimuth" };
    return { ...loaded, options, context: tls().createSecureContext(options) };
  } catch {
    return `${clientCa} has no PEM certificate`;
  }
}

/** Like `loadTls`, from the contents of the files. The paths are used only in error messages. */
export function loadPem(
  chain: Uint8Array,
  secret: Uint8Array,
  { certificate, key }: TlsFiles = { certificate: "the certificate", key: "the key" },
): LoadedTls | string {
  let leaf: X509Certificate;
  try {
    leaf = new X509Certificate(chain);
  } catch {
    return `${certificate} has no PEM certificate`;
  }

  let privateKey: KeyObject;
  try {
    privateKey = createPrivateKey(Buffer.from(secret));
  } catch {
    return `${key} has no PEM private key, or the key has a passphrase`;
  }
  if (!leaf.checkPrivateKey(privateKey)) return `${key} does not belong to ${certificate}`;

  try {
    const options = {
      cert: Buffer.from(chain),
      key: Buffer.from(secret),
      minVersion: "TLSv1.2",
      ciphers: CIPHERS,
      honorCipherOrder: true,
    } as const;
    const context = tls().createSecureContext(options);
    const expiresAt = new Date(leaf.validTo);
    return { context, options, expiresAt, fingerprint: leaf.fingerprint256 };
  } catch (error) {
    return `${certificate} cannot be used: ${(error as NodeJS.ErrnoException).code ?? "unknown"}`;
  }
}

/** Returns the options of a client that accepts only the cluster member `name`. */
export function expectMember(name: string) {
  return {
    // The listener gives no certificate to a client that names no server.
    servername: expectServerName(name).servername || "member",
    checkServerIdentity: (_: string, certificate: PeerCertificate) =>
      checkMemberIdentity(name, certificate),
  };
}

/**
 * Node's `checkServerIdentity` for the name of a cluster member. Node reads a name that ends in a
 * number, such as `fra.1`, as an IPv4 address and then finds no match. So an exact match is looked
 * for first. Such names occur by chance: Docker's host names are 12 hexadecimal digits, and one in
 * 280 has no letter.
 */
export function checkMemberIdentity(name: string, certificate: PeerCertificate): Error | undefined {
  // Node escapes commas inside a name, so one name cannot pose as two.
  const altNames = certificate.subjectaltname?.toLowerCase().split(", ") ?? [];
  const dnsNames = altNames.filter((altName) => altName.startsWith("dns:"));
  const commonName = `dns:${certificate.subject?.CN ?? ""}`.toLowerCase();
  const names = dnsNames.length > 0 ? dnsNames : [commonName];

  const isListed = /^[\w.-]+$/.test(name) && names.includes(`dns:${name.toLowerCase()}`);
  return isListed ? undefined : tls().checkServerIdentity(name, certificate);
}

/**
 * Whether the connections of a cluster accept the certificate for `name`.
 * `checkHost` of the certificate differs: it refuses fra_1.example.org for *.example.org, and accepts names with spaces.
 */
export function isCertificateFor(certificate: X509Certificate, name: string): boolean {
  const peerCertificate = certificate.toLegacyObject() as PeerCertificate;
  return checkMemberIdentity(name, peerCertificate) === undefined;
}

export function isValidNow({ validFrom, validTo }: X509Certificate): boolean {
  const now = Date.now();
  return Date.parse(validFrom) <= now && now <= Date.parse(validTo);
}
