// SPDX-License-Identifier: Apache-2.0
/**
 * Warns before a certificate of the cluster expires. Open connections outlive it, so without a warning the
 * expiry would show at the next restart, perhaps of all servers at once.
 */
import { X509Certificate } from "node:crypto";
import type { NodeConfig } from "../../../config/node.ts";
import { PEM_SIZE_MAX } from "../../../net/tls-files.ts";
import { readRegular } from "../../../system/file.ts";
import type { Log } from "../../../telemetry/log.ts";
import type { Family } from "../../../telemetry/metrics.ts";

const HOUR_MS = 3_600_000;
/** The warning comes in the last quarter of the lifetime, so short-lived certificates do not always warn. */
const WARN_SHARE = 1 / 4;
const WARN_MS = { min: HOUR_MS, max: 30 * 24 * HOUR_MS } as const;
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export interface ClusterCertificates {
  /** The same list object as long as its content is the same. */
  warnings(): readonly string[];
  families(): readonly Family[];
}

interface Expiry {
  readonly file: string;
  /** UNIX time in milliseconds, as is `warnAtMs`. */
  readonly atMs: number;
  readonly warnAtMs: number;
}

/** `state.credentialFaults` is another list whenever certificates were read again. */
export function watchClusterCertificates(
  { cluster }: Pick<NodeConfig, "cluster">,
  state: { readonly credentialFaults: unknown },
  log: Pick<Log, "warn">,
  unixNow: () => number = Date.now,
): ClusterCertificates {
  let readWith: unknown = null;
  let expiries: readonly Expiry[] = [];
  let warnings: readonly string[] = [];
  const read = (): readonly Expiry[] => {
    if (readWith !== state.credentialFaults) expiries = filesOf(cluster).flatMap(expiriesOf);
    readWith = state.credentialFaults;
    return expiries;
  };
  return {
    warnings() {
      const now = unixNow();
      const next = read()
        .filter(({ warnAtMs }) => warnAtMs <= now)
        .map((one) => textOf(one, now));
      for (const text of next) if (!warnings.includes(text)) log.warn(text);
      if (next.join() !== warnings.join()) warnings = next;
      return warnings;
    },
    families() {
      const byFile = new Map(read().map(({ file, atMs }) => [file, atMs / 1000]));
      if (byFile.size === 0) return [];
      return [
        {
          name: "azimuth_cluster_certificate_expiry_timestamp_seconds",
          help: "When the certificate of this server for the cluster expires, or that of its authority.",
          type: "gauge",
          samples: [...byFile].map(([file, value]) => ({ labels: { file }, value })),
        },
      ];
    },
  };
}

function textOf({ file, atMs }: Expiry, now: number): string {
  const when = `${atMs < now ? "has expired" : "expires"} at ${new Date(atMs).toISOString()}`;
  return `a certificate in ${file} ${when}: renew it, or new connections in the cluster fail`;
}

interface Files {
  readonly certificate: string;
  readonly ca: string;
}

function filesOf(cluster: NodeConfig["cluster"]): readonly Files[] {
  if (!cluster) return [];
  if (!("etcd" in cluster)) return [cluster.files];
  return [cluster.etcd, ...(cluster.publish ? [cluster.publish.files] : [])];
}

/** Of `ca` only the issuer counts: other servers warn of their own, and replaced ones may stay in it. */
function expiriesOf({ certificate, ca }: Files): readonly Expiry[] {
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
  const shareMs = (atMs - validFromDate.getTime()) * WARN_SHARE;
  return { file, atMs, warnAtMs: atMs - Math.min(WARN_MS.max, Math.max(WARN_MS.min, shareMs)) };
}

/** None of a file that cannot be used: that is a fault of its own (CLUSTER_CERTIFICATE). */
function certificatesIn(file: string): readonly X509Certificate[] {
  const read = file === "" ? "" : readRegular(file, PEM_SIZE_MAX);
  const pems = typeof read === "string" ? [] : (new TextDecoder().decode(read).match(PEM) ?? []);
  try {
    return pems.map((pem) => new X509Certificate(pem));
  } catch {
    return [];
  }
}
