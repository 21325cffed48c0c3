// SPDX-License-Identifier: Apache-2.0
/**
 * Warns before a certificate of the cluster expires. Open connections outlive it, so without a warning the
 * expiry would show at the next restart, perhaps of all servers at once.
 */

import type { NodeConfig } from "../../../config/node.ts";
import type { Symptom } from "../../../control/symptom.ts";
import {
  type CertificateFiles,
  type Expiry,
  expiriesOf,
  expirySymptoms,
} from "../../../reload/expiries.ts";
import type { Log } from "../../../telemetry/log.ts";
import type { Family } from "../../../telemetry/metrics.ts";

export interface ClusterCertificates {
  /** The same list object as long as its content is the same. */
  warnings(): readonly string[];
  symptoms(): readonly Symptom[];
  families(): readonly Family[];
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
    symptoms: () => expirySymptoms(read(), "the cluster", unixNow()),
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

function filesOf(cluster: NodeConfig["cluster"]): readonly CertificateFiles[] {
  if (!cluster) return [];
  if (!("etcd" in cluster)) return [cluster.files];
  return [cluster.etcd, ...(cluster.publish ? [cluster.publish.files] : [])];
}
