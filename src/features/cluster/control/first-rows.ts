// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when a new server of a cluster is ready. It may get its first revision before it gets the
 * store (the database of changes made by API), and would then serve without the zones and records
 * of the API. So its start lasts until it serves all that the cluster's store held when it joined.
 */
import type { Host } from "../../../reconciler/service-host/service.ts";
import type { ClusterService } from "./cluster.ts";

/**
 * How long to wait for the cluster thread's figures, which arrive shortly after the revision.
 * Milliseconds.
 */
const FIGURES_MS = 5000;
/** After this time, a confirmation that fails no longer makes the server wait. */
const CONFIRM_MS = 30_000;

type Parts = Pick<Host, "now"> & {
  readonly store: Pick<Host["store"], "poll" | "head">;
  readonly transfer: Pick<Host["transfer"], "store">;
  readonly services: Pick<Host["services"], "storeLags">;
};

/**
 * Returns a function that is true while the server must still wait. It is polled once there is a
 * revision.
 */
export function createFirstStoreWait(
  host: Parts,
  cluster: Pick<ClusterService, "figure">,
  isFollower: boolean,
): () => boolean {
  let firstPollAt: number | undefined;
  // A follower gets the whole store before a revision. A voter replays the log, so its store may be an early one.
  let phase: "behind" | "confirming" | "current" = isFollower ? "current" : "behind";
  // The version of the store that must be served. It is set once the local store has caught up.
  let awaitedVersion: number | undefined;
  let isServed = false;

  const confirmWithLeader = (): void => {
    phase = "confirming";
    host.transfer.store({ method: "confirm" }).then(
      () => void (phase = "current"),
      () => void (phase = host.now() < firstPollAt! + CONFIRM_MS ? "behind" : "current"),
    );
  };

  return () => {
    if (isServed) return false;
    firstPollAt ??= host.now();

    if (awaitedVersion === undefined) {
      // Without a leader no store arrives. That is the case for the first server that is restored
      // from a backup.
      const mayStillArrive =
        cluster.figure("hasLeader") > 0 || host.now() < firstPollAt + FIGURES_MS;
      if (!cluster.figure("storeShared")) return mayStillArrive;
      if (phase === "behind" && mayStillArrive) confirmWithLeader();
      if (phase !== "current" && mayStillArrive) return true;

      host.store.poll();
      ({ version: awaitedVersion } = host.store.head());
    }

    // A lag does not count if it began after that version, or if it has a reported reason.
    isServed = host.services
      .storeLags()
      .every(({ since, reason }) => since > awaitedVersion! || reason !== undefined);
    return !isServed;
  };
}
