// SPDX-License-Identifier: Apache-2.0
/**
 * A new server may get its first revision before the store, and would be ready without the zones and records
 * of the API. So its start lasts until it serves what the cluster had when it came.
 */
import type { Host } from "../../../reconciler/service-host/service.ts";
import type { ClusterService } from "./cluster.ts";

/** The figures of the cluster come a moment after the revision. Milliseconds. */
const FIGURES_MS = 5000;
/** A leader of a release without the store never confirms. Milliseconds. */
const CONFIRM_MS = 30_000;

type Parts = Pick<Host, "now"> & {
  readonly store: Pick<Host["store"], "poll" | "head">;
  readonly transfer: Pick<Host["transfer"], "store">;
  readonly services: Pick<Host["services"], "storeLags">;
};

/** The function tells whether the server still waits. It is asked once there is a revision. */
export function createFirstRows(
  host: Parts,
  cluster: Pick<ClusterService, "figure">,
  isFollower: boolean,
): () => boolean {
  let firstAt: number | undefined;
  // A follower gets the whole store before a revision. A voter replays the log, so its store may be an early one.
  let phase: "behind" | "confirming" | "current" = isFollower ? "current" : "behind";
  let version: number | undefined;
  let isServed = false;
  const confirm = (): void => {
    phase = "confirming";
    host.transfer.store({ method: "confirm" }).then(
      () => void (phase = "current"),
      () => void (phase = host.now() < firstAt! + CONFIRM_MS ? "behind" : "current"),
    );
  };
  return () => {
    if (isServed) return false;
    firstAt ??= host.now();
    if (version === undefined) {
      // Without a leader nothing comes, as for the first server that is restored from a backup.
      const canCome = cluster.figure("hasLeader") > 0 || host.now() < firstAt + FIGURES_MS;
      if (!cluster.figure("storeShared")) return canCome;
      if (phase === "behind" && canCome) confirm();
      if (phase !== "current" && canCome) return true;
      host.store.poll();
      ({ version } = host.store.head());
    }
    isServed = host.services
      .storeLags()
      .every(({ since, reason }) => since > version! || reason !== undefined);
    return !isServed;
  };
}
