// SPDX-License-Identifier: Apache-2.0
/**
 * The interface of the place where servers agree. There are two: a log that the servers
 * keep themselves (submit.ts), and an etcd (src/cluster/etcd/state.ts).
 *
 * Invariant
 *   A1  "Refused" means that nothing was sent. If something was sent and no result arrived, the
 *       error states that the change may still take effect.
 */
import type { Command, Outcome } from "../../state/revision/changes.ts";

export interface Agreement {
  /**
   * Resolves when this server has everything that was agreed on before. Rejects with the reason if
   * nothing can be changed.
   */
  confirmed(): Promise<unknown>;
  /**
   * Has these commands carried out on all servers, and first on this one. Gives the outcome of the last
   * one, which has this request (A1). With `base` they count only directly after the state with this
   * index; otherwise the outcome is a conflict.
   */
  submit(commands: readonly Command[], request: string, base?: number): Promise<Outcome>;
}
