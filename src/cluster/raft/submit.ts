// SPDX-License-Identifier: Apache-2.0
/**
 * Submits changes of the cluster state through Raft; it implements `Agreement`. It sends the
 * commands to the current leader, waits until this server has applied them, and resends them if the
 * leader changes.
 */

import { setTimeout as pause } from "node:timers/promises";
import { encode } from "@msgpack/msgpack";
import { withTimeout } from "../../base/system/timeout.ts";
import {
  type ClusterState,
  type Command,
  currentRevisionNumber,
  type Outcome,
} from "../../state/revision/changes.ts";
import type { Agreement } from "../thread/agreement.ts";
import type { Disk } from "../thread/disk.ts";

/** The most commands in one proposal. */
const PARTS_AT_ONCE = 16;
/** How long a change waits for a leader, and for its result. */
const LEADER_WAIT_MS = 5000;
const RESULT_WAIT_MS = 15_000;
/**
 * Without a result after this time, a change is resent, because its leader may have been replaced.
 */
const RESEND_MS = 4000;
const POLL_MS = 20;

/** How changes reach the leader, which may be this server. */
export interface Leadership {
  /** The name of the leader; "" while there is none that a majority follows. */
  leader(): string;
  /**
   * Returns false if that server is no longer the leader, or its state has moved past the index
   * `base`.
   */
  propose(leader: string, data: readonly Uint8Array[], base?: number): Promise<boolean>;
  /** The same for a batch of the store. */
  proposeBatch(leader: string, data: readonly Uint8Array[]): Promise<boolean>;
  /** The state that this server has applied. */
  state(): Pick<ClusterState, "index" | "revisions">;
  /**
   * Returns the leader's commit index (ReadIndex); null if that server cannot confirm that it
   * leads.
   */
  read(leader: string): Promise<number | null>;
  /**
   * Resolves when this server has applied everything that was committed before the call; false if
   * that cannot be confirmed.
   */
  catchUp(leader: string): Promise<boolean>;
  /** Explains to the operator why there is no leader. */
  trouble(): string;
}

export interface Submitter extends Agreement {
  /** Delivers the outcome of an applied entry to the request that waits for it. */
  settle(outcome: Outcome): void;
}

export function createSubmitter(
  leadership: Omit<Leadership, "read" | "proposeBatch">,
  disk: Pick<Disk, "trouble">,
): Submitter {
  // The callbacks that wait for an outcome, by the id of their request.
  const waiting = new Map<string, (outcome: Outcome) => void>();

  /**
   * Returns the leader, once a majority has confirmed it and this server has applied all earlier
   * commits.
   */
  const confirmed = async (): Promise<string> => {
    const deadline = performance.now() + LEADER_WAIT_MS;
    do {
      const leader = leadership.leader();
      if (leader !== "" && (await leadership.catchUp(leader))) return leader;
      await pause(POLL_MS);
    } while (performance.now() < deadline);
    throw new Error(leadership.trouble());
  };

  /**
   * Proposes the commands, and returns the outcome of the last one, which carries the id `request`.
   */
  const submit: Agreement["submit"] = async (commands, request, base) => {
    const deadline = performance.now() + RESULT_WAIT_MS;
    // Once a proposal may have reached a leader, a failure no longer proves that nothing has
    // changed.
    let isSent = false;
    const awaitOutcome = () => new Promise<Outcome>((resolve) => waiting.set(request, resolve));
    // It outlasts a round, because a change may be applied although the leader's reply is lost.
    let outcome = awaitOutcome();
    try {
      // Each round proposes all commands again. Another follows if the leader refuses them, if no
      // outcome comes in RESEND_MS, or if file data was lost on the way ("incomplete").
      while (performance.now() < deadline) {
        const leader = await confirmed();
        const state = leadership.state();
        if (base !== undefined && base !== state.index) {
          // The intervening change may be this very request, so its outcome takes precedence.
          const conflict = {
            kind: "conflict",
            request,
            current: currentRevisionNumber(state),
          } as const;
          return await Promise.race([outcome, conflict]);
        }

        isSent = true;
        if (!(await proposeCommands(leadership, leader, commands, base))) continue;
        const result = await withTimeout(outcome, RESEND_MS);
        if (result === null) continue;
        if (result.kind !== "incomplete") return result;
        outcome = awaitOutcome();
      }
    } catch (error) {
      if (!isSent) throw error;
    } finally {
      waiting.delete(request);
    }

    const cause = disk.trouble() && `. This server cannot confirm it, because ${disk.trouble()}`;
    // The change was sent, so its outcome is unknown (A1 of ../thread/agreement.ts).
    throw new Error(
      `the change was sent, but no majority has confirmed it: it may still be made${cause}. Look at \`azimuth history\` before you repeat it`,
    );
  };

  return {
    confirmed,
    submit,
    settle(outcome: Outcome): void {
      const { request } = "revision" in outcome ? outcome.revision : outcome;
      waiting.get(request)?.(outcome);
    },
  };
}

/** Returns false if that server is no longer the leader, or cannot be reached. */
async function proposeCommands(
  leadership: Pick<Leadership, "propose">,
  leader: string,
  commands: readonly Command[],
  base: number | undefined,
): Promise<boolean> {
  // Each forced state changes the index, so `base` would not hold for a second batch of them.
  const batchSize = commands[0]?.kind === "forced" ? commands.length : PARTS_AT_ONCE;

  for (let start = 0; start < commands.length; start += batchSize) {
    const batch = commands.slice(start, start + batchSize).map((command) => encode(command));
    const isAccepted = await leadership.propose(leader, batch, base).catch(() => false);
    if (isAccepted) continue;
    await pause(POLL_MS);
    return false;
  }
  return true;
}
