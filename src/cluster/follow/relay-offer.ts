// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when a relay passes on the revision from its disk. After a start that may be an old one, and a
 * follower that is further behind would serve it on its way to the latest.
 */

import type { FollowerBoard } from "../publish/followers.ts";
import type { SavedState } from "./saved.ts";

export interface RelayOffer extends Pick<FollowerBoard, "revision" | "table"> {
  /** Tables that come from now on are from the cluster, and not from the disk. */
  begin(): void;
  /** The cluster cannot be reached: the revision on disk is the best there is. */
  release(): void;
}

/** `present` gives the number of the revision on disk. */
export function createRelayOffer(
  board: Pick<FollowerBoard, "revision" | "table">,
  saved: Pick<SavedState, "content" | "marks">,
  present: () => number,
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
      if (saved.marks().generation.revision <= present()) release();
      board.table(signed);
    },
  };
}
