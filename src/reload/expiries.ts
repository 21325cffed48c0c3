// SPDX-License-Identifier: Apache-2.0
/** When the certificates in files expire. */
import { X509Certificate } from "node:crypto";
import type { Symptom } from "../control/symptom.ts";
import { PEM_SIZE_MAX } from "../net/tls-files.ts";
import { readRegular } from "../system/file.ts";

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

const HOUR_MS = 3_600_000;
/** The warning comes in the last quarter of the lifetime, so short-lived certificates do not always warn. */
const WARN_SHARE = 1 / 4;
const WARN_MS = { min: HOUR_MS, max: 30 * 24 * HOUR_MS } as const;

/** All three are UNIX time in milliseconds. */
export function warnAtMs(fromMs: number, toMs: number): number {
  return toMs - Math.min(WARN_MS.max, Math.max(WARN_MS.min, (toMs - fromMs) * WARN_SHARE));
}

export interface Expiry {
  readonly file: string;
  /** UNIX time in milliseconds, as is `warnAtMs`. */
  readonly atMs: number;
  readonly warnAtMs: number;
}

/** `ca` may be "". */
export interface CertificateFiles {
  readonly certificate: string;
  readonly ca: string;
}

/** `use`: what the certificates are for. */
export function expirySymptoms(
  expiries: readonly Expiry[],
  use: string,
  nowMs: number,
): readonly Symptom[] {
  return expiries
    .filter((one) => one.warnAtMs <= nowMs)
    .map(({ file: subject, atMs, warnAtMs: sinceMs }) => {
      const details = [`it is for ${use}, and valid until ${new Date(atMs).toISOString()}`];
      if (atMs < nowMs) return { kind: "certificate-expired", subject, details, sinceMs: atMs };
      return { kind: "certificate-expiring", subject, details, sinceMs };
    });
}

/** Of `ca` only the issuer counts: other servers warn of their own, and replaced ones may stay in it. */
export function expiriesOf({ certificate, ca }: CertificateFiles): readonly Expiry[] {
  const chain = certificatesIn(certificate).map((one) => ({
    one,
    expiry: expiryOf(certificate, one),
  }));
  const last = chain.at(-1)?.one;
  const issuers = certificatesIn(ca)
    .filter((one) => last?.checkIssued(one) && one.fingerprint256 !== last.fingerprint256)
    .map((one) => expiryOf(ca, one));
  const byTime = (a: Expiry, b: Expiry): number => a.atMs - b.atMs;
  const own = chain.map(({ expiry }) => expiry).sort(byTime);
  // A renewed authority may stand beside the old one.
  return [...own.slice(0, 1), ...issuers.sort(byTime).slice(-1)];
}

function expiryOf(file: string, { validFromDate, validToDate }: X509Certificate): Expiry {
  const atMs = validToDate.getTime();
  return { file, atMs, warnAtMs: warnAtMs(validFromDate.getTime(), atMs) };
}

/** None of a file that cannot be used: that is a fault of its own. */
function certificatesIn(file: string): readonly X509Certificate[] {
  const read = file === "" ? "" : readRegular(file, PEM_SIZE_MAX);
  const pems = typeof read === "string" ? [] : (new TextDecoder().decode(read).match(PEM) ?? []);
  try {
    return pems.map((pem) => new X509Certificate(pem));
  } catch {
    return [];
  }
}
