// SPDX-License-Identifier: Apache-2.0
/**
 * Warns before the certificates of this server expire. Open connections outlive a certificate, so without
 * a warning the expiry might show at the next restart, perhaps of all servers at once.
 */
import type { X509Certificate } from "node:crypto";
import { type Fault, fault } from "../../base/common/faults.ts";
import { readRegular } from "../../base/system/file.ts";
import { parseCertificates } from "../../base/system/tls-peer.ts";
import { PEM_SIZE_MAX } from "../../runtime/net/tls-files.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { MetricName } from "../../runtime/telemetry/metric-rows/index.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { Symptom } from "../../state/documents/symptom.ts";

const HOUR_MS = 3_600_000;
/**
 * The warning comes in the last quarter of the lifetime, so short-lived certificates do not always
 * warn. It comes at least an hour and at most 30 days ahead (WARN_MS).
 */
const WARN_SHARE = 1 / 4;
const WARN_MS = { min: HOUR_MS, max: 30 * 24 * HOUR_MS } as const;

/**
 * The time at which to start warning of a certificate that is valid from `fromMs` to `toMs`. All
 * three are UNIX time in milliseconds.
 */
export function warnAtMs(fromMs: number, toMs: number): number {
  return toMs - Math.min(WARN_MS.max, Math.max(WARN_MS.min, (toMs - fromMs) * WARN_SHARE));
}

interface Expiry {
  readonly file: string;
  /** UNIX time in milliseconds, as is `warnAtMs`. */
  readonly atMs: number;
  readonly warnAtMs: number;
}

/** The paths of a certificate and of its authorities. `ca` is "" if they are not checked. */
interface CertificateFiles {
  readonly certificate: string;
  readonly ca: string;
}

type CertificateConfig = Pick<NodeConfig, "tls" | "apiAccess" | "cluster">;

/** One purpose for which the server has certificates. */
interface Use {
  readonly name: string;
  /** What happens after the expiry. */
  readonly harm: string;
  readonly metric: Extract<
    MetricName,
    `azimuth_${"tls" | "api" | "cluster"}_certificate_${string}`
  >;
  filesOf(node: CertificateConfig): readonly CertificateFiles[];
}

const USES = {
  dns: {
    name: "DNS over TLS and HTTPS",
    harm: "clients of DNS over TLS and HTTPS reject it",
    metric: "azimuth_tls_certificate_expiry_timestamp_seconds",
    filesOf: ({ tls }) => (tls.files ? [{ ...tls.files, ca: "" }] : []),
  },
  api: {
    name: "the API",
    harm: "clients of the API reject it",
    metric: "azimuth_api_certificate_expiry_timestamp_seconds",
    filesOf: ({ apiAccess }) => (apiAccess?.files ? [{ ...apiAccess.files, ca: "" }] : []),
  },
  cluster: {
    name: "the cluster",
    harm: "new connections in the cluster fail",
    metric: "azimuth_cluster_certificate_expiry_timestamp_seconds",
    filesOf({ cluster }) {
      if (!cluster) return [];
      if (!("etcd" in cluster)) return [cluster.files];
      return [cluster.etcd, ...(cluster.publish ? [cluster.publish.files] : [])];
    },
  },
} as const satisfies Readonly<Record<string, Use>>;

export interface CertificateWatch {
  /** The same list object as long as its content is the same. */
  warnings(): readonly string[];
  /** The same warnings in structured form, one for each certificate. */
  symptoms(): readonly Symptom[];
  /** The metric with the expiry time of each file. */
  families(): readonly Family[];
}

/**
 * Tracks the expiry of the certificates for one purpose. It reads them again whenever
 * `state.credentialFaults` is a new list, which happens when the server has reread them.
 */
export function watchCertificates(
  purpose: keyof typeof USES,
  nodeInForce: () => CertificateConfig,
  state: { readonly credentialFaults: readonly Fault[] },
  log: Pick<Log, "warn">,
  unixNow: () => number = Date.now,
): CertificateWatch {
  const use: Use = USES[purpose];
  let faultsAtLastRead: readonly Fault[] | null = null;
  let expiries: readonly Expiry[] = [];
  let warnings: readonly string[] = [];

  // After a failed renewal the previous certificate stays in use, so its expiry still counts.
  const isFailedRenewal = ({ key, place }: Fault): boolean =>
    key === "TLS_CERTIFICATE" && expiries.some(({ file }) => file === place.file);
  const getExpiries = (): readonly Expiry[] => {
    if (faultsAtLastRead === state.credentialFaults) return expiries;
    faultsAtLastRead = state.credentialFaults;
    if (!faultsAtLastRead.some(isFailedRenewal))
      expiries = use.filesOf(nodeInForce()).flatMap(readCertificateExpiries);
    return expiries;
  };

  return {
    warnings() {
      const now = unixNow();
      const next = getExpiries()
        .filter(({ warnAtMs }) => warnAtMs <= now)
        .map((expiry) => describeExpiry(expiry, use, now));
      for (const text of next) if (!warnings.includes(text)) log.warn(text);
      if (next.join() !== warnings.join()) warnings = next;
      return warnings;
    },
    symptoms: () => expirySymptoms(getExpiries(), use.name, unixNow()),
    families() {
      const byFile = new Map(getExpiries().map(({ file, atMs }) => [file, atMs / 1000]));
      const samples = [...byFile].map(([file, value]) => ({ labels: { file }, value }));
      return samples.length === 0 ? [] : [family(use.metric, samples)];
    },
  };
}

/**
 * The same warnings as faults, for `azimuth check`. A file that already has a fault in `others`
 * gets no second one.
 */
export function expiryFaults(node: CertificateConfig, others: readonly Fault[]): readonly Fault[] {
  const now = Date.now();
  const hasFault = (file: string): boolean => others.some(({ place }) => place.file === file);
  return Object.values(USES).flatMap((use: Use) => {
    const expiries = use.filesOf(node).flatMap(readCertificateExpiries);
    const due = expiries.filter(({ file, warnAtMs }) => warnAtMs <= now && !hasFault(file));
    return due.map((expiry) => {
      const place = { file: expiry.file, line: 0, column: 0 };
      return fault("CERTIFICATE_EXPIRY", place, describeExpiry(expiry, use, now));
    });
  });
}

function describeExpiry({ file, atMs }: Expiry, { harm }: Use, now: number): string {
  const when = `${atMs < now ? "has expired" : "expires"} at ${new Date(atMs).toISOString()}`;
  // systemd copies credentials only when it starts the service.
  const restart = file.startsWith("/run/credentials/") ? " and restart the service" : "";
  return `a certificate in ${file} ${when}: renew it${restart}, or ${harm}`;
}

/** `use`: what the certificates are for. */
function expirySymptoms(
  expiries: readonly Expiry[],
  use: string,
  nowMs: number,
): readonly Symptom[] {
  return expiries
    .filter((expiry) => expiry.warnAtMs <= nowMs)
    .map(({ file: subject, atMs, warnAtMs: sinceMs }) => {
      const details = [
        `the certificate is used for ${use}, and is valid until ${new Date(atMs).toISOString()}`,
      ];
      if (atMs < nowMs) return { kind: "certificate-expired", subject, details, sinceMs: atMs };
      return { kind: "certificate-expiring", subject, details, sinceMs };
    });
}

/**
 * Returns up to two expiries: the earliest in the certificate's chain, and that of its issuer in
 * `ca`. The other certificates in `ca` are ignored: other servers warn of their own, and replaced
 * ones may stay in the file.
 */
export function readCertificateExpiries({ certificate, ca }: CertificateFiles): readonly Expiry[] {
  const chain = readCertificates(certificate);
  // The issuer is that of the last certificate in the chain. A self-signed one does not count as
  // its own issuer.
  const last = chain.at(-1);
  const issuers = readCertificates(ca)
    .filter((issuer) => last?.checkIssued(issuer) && issuer.fingerprint256 !== last.fingerprint256)
    .map((issuer) => expiryOf(ca, issuer));

  const byTime = (a: Expiry, b: Expiry): number => a.atMs - b.atMs;
  const chainExpiries = chain.map((x509) => expiryOf(certificate, x509)).sort(byTime);
  // The file may have a renewed authority beside the old one, so the latest issuer counts.
  return [...chainExpiries.slice(0, 1), ...issuers.sort(byTime).slice(-1)];
}

function expiryOf(file: string, { validFromDate, validToDate }: X509Certificate): Expiry {
  const atMs = validToDate.getTime();
  return { file, atMs, warnAtMs: warnAtMs(validFromDate.getTime(), atMs) };
}

/** Returns none for a file that cannot be used, which is reported as a fault elsewhere. */
export function readCertificates(file: string): readonly X509Certificate[] {
  const octets = file === "" ? "" : readRegular(file, PEM_SIZE_MAX);
  try {
    return typeof octets === "string" ? [] : parseCertificates(octets);
  } catch {
    return [];
  }
}
