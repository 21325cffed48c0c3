// SPDX-License-Identifier: Apache-2.0
/**
 * Reports the SOA serials that followers have used for updates of their own, so that the cluster
 * can raise its serials above them (src/features/takeover).
 */

import type { FollowerSerials } from "../../runtime/threads/cluster-messages.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";

const EVERY_MS = 1000;
/**
 * The most serials in one message. The followers repeat theirs until the cluster's serials are
 * higher.
 */
const SERIALS_MAX = 100;

/** Returns the function to call at each tick. */
export function watchFollowerSerials(
  followers: () => readonly FollowerStatus[],
  post: (report: FollowerSerials) => void,
): () => void {
  let nextAt = 0;
  return () => {
    if (performance.now() < nextAt) return;
    nextAt = performance.now() + EVERY_MS;

    const serials = followers().flatMap(({ report }) => report?.serials ?? []);
    if (serials.length > 0)
      post({ kind: "follower-serials", serials: serials.slice(0, SERIALS_MAX) });
  };
}
