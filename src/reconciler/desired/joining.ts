// SPDX-License-Identifier: Apache-2.0
/**
 * Holds back a cluster's configuration and store on a server that is joining it. The server keeps
 * serving its own data until the cluster has merged that server's changes (src/features/takeover).
 * Before that, the cluster's revision and store would lack its records and zones, and have lower
 * serials. When the hold ends, both come into force together.
 */
import { listReplacedStores } from "../../state/store/database.ts";
import { openStoreReader } from "../../state/store/reader.ts";

/** A merge that makes no progress for so long must not keep the server from its cluster. Milliseconds. */
const HOLD_MS_MAX = 30_000;

export interface Joining {
  /**
   * Whether a change has to wait. The first such change begins the hold. `isRevision` is true for a
   * revision of the cluster, which may arrive before the cluster's store has replaced this server's.
   */
  holds(isRevision: boolean): boolean;
  isHolding(): boolean;
  /** Reports that the merge has made progress, which extends the hold. */
  progressed(): void;
  /** Ends the hold if the merge is done or has timed out. Returns true if it has ended with this call. */
  release(): boolean;
}

export interface JoiningOptions {
  readonly stateFolder: string;
  /** Whether the server is configured for a cluster, and has a table that it can go on serving. */
  readonly canHold: () => boolean;
  readonly now: () => number;
}

export function createJoining({ stateFolder, canHold, now }: JoiningOptions): Joining {
  let phase: "free" | "holding" | "given up" = "free";
  let endsAt = 0;
  const progressed = (): void => {
    endsAt = now() + HOLD_MS_MAX;
  };
  // The server's own store is copied to a backup, then replaced, and the backup is deleted after the merge. The store is
  // checked first: in the other order, a replacement between the two checks would be missed.
  const isUnmerged = (isRevision: boolean): boolean =>
    (isRevision && hasOwnStore(stateFolder)) || listReplacedStores(stateFolder).length > 0;

  return {
    holds(isRevision) {
      if (phase === "free" && canHold() && isUnmerged(isRevision)) {
        phase = "holding";
        progressed();
      }
      return phase === "holding";
    },
    isHolding: () => phase === "holding",
    progressed,
    release() {
      const wasHolding = phase === "holding";
      if (phase !== "free" && !isUnmerged(true)) phase = "free";
      else if (wasHolding && now() >= endsAt) phase = "given up";
      return wasHolding && phase !== "holding";
    },
  };
}

/** Whether the store has changes, and none of them came from a cluster. */
function hasOwnStore(stateFolder: string): boolean {
  const reader = openStoreReader(stateFolder);
  try {
    const { version, position: lastClusterEntry } = reader.head();
    return version > 0 && lastClusterEntry === 0;
  } catch {
    return false;
  } finally {
    reader.close();
  }
}
