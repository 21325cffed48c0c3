// SPDX-License-Identifier: Apache-2.0
/**
 * Creates TLS contexts for outgoing connections: one for each combination of trusted CA
 * certificates (the authorities) and client certificate.
 *
 * Contexts are cached, because making one costs more than a handshake. A context is made again when
 * its file has changed. While the new content is unusable, the last good context stays in use.
 */
import { X509Certificate } from "node:crypto";
import type { SecureContext } from "node:tls";
import { isTransient } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { markTrustAnchors } from "../../base/system/tls-peer.ts";
import { PEM_SIZE_MAX, tls } from "./tls-files.ts";

/**
 * Returns a caching function from file paths to a context, or to an error message. A `ca` of ""
 * means the system's authorities.
 */
export function createTlsContextCache(): (
  ca: string,
  certificate?: string,
  key?: string,
) => SecureContext | string {
  const cache = new Map<string, { stamp: string; context: SecureContext | string }>();
  return (ca, certificate = "", key = "") => {
    const files = [ca, certificate, key];
    const cacheKey = files.join("\n");
    const stamp = files.map((file) => (file === "" ? "" : readFileStamp(file))).join();
    const cached = cache.get(cacheKey);
    if (cached?.stamp === stamp) return cached.context;

    const loaded = certificate === "" ? loadTrustContext(ca) : loadIdentity(ca, certificate, key);
    const keepsLastGood = typeof loaded === "string" && typeof cached?.context === "object";
    const context = keepsLastGood ? cached.context : loaded;
    const isTransientFailure = typeof loaded === "string" && isTransient(loaded);
    if (!isTransientFailure) cache.set(cacheKey, { stamp, context });
    return context;
  };
}

function loadTrustContext(ca: string): SecureContext | string {
  return ca === "" ? tls().createSecureContext(systemAuthorities()) : loadAuthorities(ca);
}

/** Creates a context with a client certificate, or returns an error message. */
export function loadIdentity(ca: string, certificate: string, key: string): SecureContext | string {
  const files = [certificate, key, ...(ca === "" ? [] : [ca])];
  const contents = files.map((file) => readRegular(file, PEM_SIZE_MAX));
  const failedIndex = contents.findIndex((content) => typeof content === "string");
  if (failedIndex >= 0) return `${files[failedIndex]}: ${contents[failedIndex]}`;

  const [certificatePem, keyPem, authorities] = contents.map((content) => Buffer.from(content));
  try {
    const trusted =
      authorities === undefined ? systemAuthorities() : { ca: markTrustAnchors(authorities) };
    return tls().createSecureContext({ ...trusted, cert: certificatePem!, key: keyPem! });
  } catch {
    return `${certificate} and ${key} are not a certificate and its key`;
  }
}

let cachedSystemAuthorities: { readonly ca?: string[] } | null = null;

/**
 * Returns context options that trust both the system's authorities and those bundled with Node,
 * which by default uses only its own. They are read once per thread, because that takes some 100
 * ms.
 */
export function systemAuthorities(): { readonly ca?: string[] } {
  cachedSystemAuthorities ??= readSystemAuthorities(tls());
  return cachedSystemAuthorities;
}

/**
 * Node before 22.15, and 23 before 23.10, cannot list certificates. There only the bundled ones are
 * trusted.
 */
export function readSystemAuthorities({
  getCACertificates: list,
}: Partial<Pick<ReturnType<typeof tls>, "getCACertificates">>): { readonly ca?: string[] } {
  // Many are in both, and a system may list each of its own twice.
  return list === undefined ? {} : { ca: [...new Set([...list("default"), ...list("system")])] };
}

/** Creates a context that trusts the certificates in `ca`, or returns an error message. */
export function loadAuthorities(ca: string): SecureContext | string {
  const octets = readRegular(ca, PEM_SIZE_MAX);
  if (typeof octets === "string") return `${ca}: ${octets}`;
  try {
    // Parse it first: a file without certificates would yield a context that trusts nobody.
    new X509Certificate(octets);
    return tls().createSecureContext({ ca: markTrustAnchors(octets) });
  } catch {
    return `${ca} has no PEM certificate`;
  }
}
