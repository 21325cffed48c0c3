// SPDX-License-Identifier: Apache-2.0
/**
 * A server that joins a cluster serves what it has, until the cluster has its changes
 * (src/features/takeover). The revision or the store of the cluster alone would lack its records and zones,
 * and have lower serials. So both are held back, and then come into force together.
 */
import { replacedStores } from "../../state/store/database.ts";
import { openStoreReader } from "../../state/store/reader.ts";

/** A merge that makes no progress for so long must not keep the server from its cluster. Milliseconds. */
const HOLD_MS_MAX = 30_000;

export interface Joining {
  /** Whether a change has to wait, which begins the hold. `isRevision`: it is a revision of the cluster. */
  holds(isRevision: boolean): boolean;
  isHolding(): boolean;
  /** A part was merged. */
  progressed(): void;
  /** Ends the hold if its time has come, and returns true then. */
  release(): boolean;
}

export interface JoiningOptions {
  readonly stateFolder: string;
  /** It is configured for a cluster, and has a table that can go on serving. */
  readonly canHold: () => boolean;
  readonly now: () => number;
}

export function createJoining({ stateFolder, canHold, now }: JoiningOptions): Joining {
  let phase: "free" | "holding" | "given up" = "free";
  let endsAt = 0;
  const progressed = (): void => void (endsAt = now() + HOLD_MS_MAX);
  // In this order: the own store is set aside before it is replaced.
  const isUnmerged = (isRevision: boolean): boolean =>
    (isRevision && hasOwnStore(stateFolder)) || replacedStores(stateFolder).length > 0;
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

/** It has changes, and none of them came from a cluster. */
function hasOwnStore(stateFolder: string): boolean {
  const reader = openStoreReader(stateFolder);
  try {
    const { version, position } = reader.head();
    return version > 0 && position === 0;
  } catch {
    return false;
  } finally {
    reader.close();
  }
}
