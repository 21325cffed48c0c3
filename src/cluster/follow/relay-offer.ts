// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when a relay offers the revision from its disk to its followers. After a start, that
 * revision may be outdated, and a follower that is even further behind would serve it for a moment
 * on its way to the latest. So it is held back until a health table shows that it is current, a
 * newer revision replaces it, or the cluster proves unreachable.
 */

import type { FollowerBoard } from "../publish/followers.ts";
import type { SavedState } from "./saved.ts";

export interface RelayOffer extends Pick<FollowerBoard, "revision" | "table"> {
  /**
   * Starts holding back the revision. Tables after this call come from the cluster, not from the
   * disk.
   */
  begin(): void;
  /** Offers the held revision. If the cluster cannot be reached, it is the best available. */
  release(): void;
}

/** `revisionOnDisk` returns the number of the revision on disk. */
export function createRelayOffer(
  board: Pick<FollowerBoard, "revision" | "table">,
  saved: Pick<SavedState, "content" | "marks">,
  revisionOnDisk: () => number,
): RelayOffer {
  let isHeld = false;
  const release = (): void => {
    const { revision: signed } = saved.content;
    if (isHeld && signed !== null)
      board.revision({ index: saved.marks().index, signed, files: [] });
    isHeld = false;
  };

  return {
    release,
    begin() {
      isHeld = true;
    },
    revision(update) {
      isHeld = false;
      board.revision(update);
    },
    table(signed) {
      if (saved.marks().generation.revision <= revisionOnDisk()) release();
      board.table(signed);
    },
  };
}
