// SPDX-License-Identifier: Apache-2.0
/**
 * TLS contexts for outgoing connections. There is one for each file of trusted CA certificates and
 * each client certificate, if one is used.
 *
 * Contexts are cached, because making one costs more than a handshake. A context is made again when
 * its file has changed. While the new content is unusable, the last good context stays in use.
 */
import { X509Certificate } from "node:crypto";
import { statSync } from "node:fs";
import type { SecureContext } from "node:tls";
import { readRegular } from "../../base/system/file.ts";
import { PEM_SIZE_MAX, tls } from "./tls-files.ts";

/** Gives the context for a file, "" for the authorities of the system; or the reason as text. */
export function createAuthorities(): (
  ca: string,
  certificate?: string,
  key?: string,
) => SecureContext | string {
  const known = new Map<string, { stamp: string; context: SecureContext | string }>();
  return (ca, certificate = "", key = "") => {
    const files = [ca, certificate, key];
    const name = files.join("\n");
    const stamp = files.map((file) => (file === "" ? "" : stampOf(file))).join();
    const before = known.get(name);
    if (before?.stamp === stamp) return before.context;
    const loaded = certificate === "" ? contextOf(ca) : loadIdentity(ca, certificate, key);
    const keep = typeof loaded === "string" && typeof before?.context === "object";
    const context = keep ? before.context : loaded;
    known.set(name, { stamp, context });
    return context;
  };
}

function contextOf(ca: string): SecureContext | string {
  return ca === "" ? tls().createSecureContext(systemAuthorities()) : loadAuthorities(ca);
}

/** With a certificate of one's own. */
export function loadIdentity(ca: string, certificate: string, key: string): SecureContext | string {
  const files = [certificate, key, ...(ca === "" ? [] : [ca])];
  const read = files.map((file) => readRegular(file, PEM_SIZE_MAX));
  const wrong = read.findIndex((one) => typeof one === "string");
  if (wrong >= 0) return `${files[wrong]}: ${read[wrong]}`;
  const [own, secret, authorities] = read.map((one) => Buffer.from(one));
  try {
    const trusted = authorities === undefined ? systemAuthorities() : { ca: authorities };
    return tls().createSecureContext({ ...trusted, cert: own!, key: secret! });
  } catch {
    return `${certificate} and ${key} are not a certificate and its key`;
  }
}

let system: { readonly ca?: string[] } | null = null;

/**
 * Options of a context that trusts the authorities of the system and those that come with Node, which
 * by itself uses only its own. Read once in each thread, since that takes some 100 ms.
 */
export function systemAuthorities(): { readonly ca?: string[] } {
  system ??= readSystem(tls());
  return system;
}

/** Node before 22.15, and 23 before 23.10, cannot list them: there its own must do. */
export function readSystem({
  getCACertificates: list,
}: Partial<Pick<ReturnType<typeof tls>, "getCACertificates">>): { readonly ca?: string[] } {
  // Many are in both, and a system may list each of its own twice.
  return list === undefined ? {} : { ca: [...new Set([...list("default"), ...list("system")])] };
}

/** The context, or in a few words why the file cannot be used. */
export function loadAuthorities(ca: string): SecureContext | string {
  const octets = readRegular(ca, PEM_SIZE_MAX);
  if (typeof octets === "string") return `${ca}: ${octets}`;
  try {
    // Of a text without certificates a context would be made as well, and trust nobody.
    new X509Certificate(octets);
    return tls().createSecureContext({ ca: Buffer.from(octets) });
  } catch {
    return `${ca} has no PEM certificate`;
  }
}

function stampOf(file: string): string {
  const found = statSync(file, { throwIfNoEntry: false });
  return found === undefined
    ? "none"
    : `${found.ino} ${found.size} ${found.mtimeMs} ${found.ctimeMs}`;
}
