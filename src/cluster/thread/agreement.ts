// SPDX-License-Identifier: Apache-2.0
/**
 * The interface through which the cluster thread changes the state that all servers share. It has
 * two implementations: the built-in Raft (../raft/submit.ts), and an external etcd
 * (../etcd/state.ts).
 *
 * Invariant
 *   A1  "Refused" means that nothing was sent. If something was sent and no result arrived, the
 *       error states that the change may still take effect.
 */
import type { Command, Outcome } from "../../state/revision/changes.ts";

export interface Agreement {
  /**
   * Resolves when this server has applied everything that was committed before the call. Rejects
   * with the reason if no change can be made.
   */
  confirmed(): Promise<unknown>;
  /**
   * Commits the commands for all servers, and waits until this one has applied them. Returns the
   * outcome of the last one, which carries the id `request`; for errors see A1. With `base`, they
   * are applied only directly after the state with that index; otherwise the outcome is a conflict.
   */
  submit(commands: readonly Command[], request: string, base?: number): Promise<Outcome>;
}
