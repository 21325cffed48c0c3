// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the transfer thread read the shared table safely, and compare each published version with
 * the previous one. Every publication begins an epoch, and memory is reused only after all readers
 * have left the epoch that used it. Unlike other readers, this one may stay in an epoch between
 * calls.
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
  /**
   * Calls `visit` with the root in force, or 0 if there is none. The root is valid only during the
   * call.
   */
  read<T>(visit: (root: number) => T): T;
  /**
   * If the root has changed, calls `visit` with the held root and the one in force, and then holds
   * the new one. The old root is 0 the first time.
   */
  advance(visit: (before: number, now: number) => void): void;
  /** Releases the held root. Publications are not compared until the next `advance`. */
  release(): void;
}

export function createTableWatch(control: Int32Array, reader: number): TableWatch {
  let heldRoot = 0;
  return {
    read(visit) {
      if (heldRoot !== 0) return visit(currentRoot(control));

      const root = observeRoot(control, reader);
      try {
        return visit(root);
      } finally {
        goOffline(control, reader);
      }
    },
    advance(visit) {
      if (heldRoot === 0) {
        const root = observeRoot(control, reader);
        if (root === 0) goOffline(control, reader);
        heldRoot = root;
        if (root !== 0) visit(0, root);
        return;
      }

      const epoch = currentEpoch(control);
      const root = currentRoot(control);
      if (root !== heldRoot) visit(heldRoot, root);
      heldRoot = root;
      observeEpoch(control, reader, epoch);
    },
    release() {
      heldRoot = 0;
      goOffline(control, reader);
    },
  };
}
