// SPDX-License-Identifier: Apache-2.0
/**
 * The transfer thread as a reader of the table: it may stay in an epoch for longer than a batch, so
 * that it can compare a publication with the previous one.
 *
 * Invariants
 *   W1  While it holds an epoch, every root of this epoch or a later one may be read: their data is
 *       retired at later epochs, and reused only when all readers have left this one.
 *   W2  It moves to an epoch that was read before the examined root, so the epoch that it reports
 *       is never newer than that root.
 */
import {
  currentEpoch,
  currentRoot,
  goOffline,
  observeEpoch,
  observeRoot,
} from "../../../serving/table/publish.ts";

export interface TableWatch {
  /** Reads the root in force, without an end of the turn in between. 0 is none. */
  read<T>(visit: (root: number) => T): T;
  /**
   * Compares the root that is held with the one in force, and holds that one from now on. `visit`
   * gets 0 for the old root the first time.
   */
  advance(visit: (before: number, now: number) => void): void;
  /** Holds nothing any more: what is published is not compared until `advance` begins anew. */
  release(): void;
}

export function createTableWatch(control: Int32Array, reader: number): TableWatch {
  let held = 0;
  return {
    read(visit) {
      if (held !== 0) return visit(currentRoot(control));
      const root = observeRoot(control, reader);
      try {
        return visit(root);
      } finally {
        goOffline(control, reader);
      }
    },
    advance(visit) {
      if (held === 0) {
        const root = observeRoot(control, reader);
        if (root === 0) goOffline(control, reader);
        held = root;
        if (root !== 0) visit(0, root);
        return;
      }
      const epoch = currentEpoch(control);
      const root = currentRoot(control);
      if (root !== held) visit(held, root);
      held = root;
      observeEpoch(control, reader, epoch);
    },
    release() {
      held = 0;
      goOffline(control, reader);
    },
  };
}
