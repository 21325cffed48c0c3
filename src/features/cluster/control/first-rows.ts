// SPDX-License-Identifier: Apache-2.0
/**
 * A new server may get its first revision before the store, and would be ready without the zones and records
 * of the API. So its start lasts until it serves what the store had when it came.
 */
import type { Host } from "../../../host/service.ts";
import type { ClusterService } from "./cluster.ts";

/** The figures of the cluster come a moment after the revision. Milliseconds. */
const FIGURES_MS = 5000;

type Parts = Pick<Host, "now"> & {
  readonly store: Pick<Host["store"], "poll" | "head">;
  readonly services: Pick<Host["services"], "storeLags">;
};

/** The function tells whether the server still waits. It is asked once there is a revision. */
export function createFirstRows(
  host: Parts,
  cluster: Pick<ClusterService, "figure">,
): () => boolean {
  let firstAt: number | undefined;
  let version: number | undefined;
  let isServed = false;
  return () => {
    if (isServed) return false;
    firstAt ??= host.now();
    if (version === undefined) {
      // Without a leader no copy comes, as for the first server that is restored from a backup.
      if (!cluster.figure("storeShared"))
        return cluster.figure("hasLeader") > 0 || host.now() < firstAt + FIGURES_MS;
      host.store.poll();
      ({ version } = host.store.head());
    }
    isServed = host.services
      .storeLags()
      .every(({ since, reason }) => since > version! || reason !== undefined);
    return !isServed;
  };
}
