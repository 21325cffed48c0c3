// SPDX-License-Identifier: Apache-2.0
/** Agreement by the log of the servers: the present leader makes the entries. */
import { setTimeout as pause } from "node:timers/promises";
import { encode } from "@msgpack/msgpack";
import {
  type ClusterState,
  type Command,
  currentNumber,
  type Outcome,
} from "../../state/revision/changes.ts";
import type { Agreement } from "../thread/agreement.ts";
import type { Disk } from "../thread/disk.ts";

/** Commands that are sent at once. */
const PARTS_AT_ONCE = 16;
/** The longest that a change waits for a leader, and for its result. Milliseconds. */
const LEADER_WAIT_MS = 5000;
const RESULT_WAIT_MS = 15_000;
/** After this a change is sent again: its leader may have lost its place. */
const RESEND_MS = 4000;
const POLL_MS = 20;

/** How changes reach the leader, which may be this server. */
export interface Leadership {
  /** "" while there is none that a majority follows. */
  leader(): string;
  /** False if that server does not lead any more, or has more than the state with the index `base`. */
  propose(leader: string, data: readonly Uint8Array[], base?: number): Promise<boolean>;
  /** The same for a batch of the store. */
  proposeBatch(leader: string, data: readonly Uint8Array[]): Promise<boolean>;
  /** The state that this server has applied. */
  state(): Pick<ClusterState, "index" | "revisions">;
  /** The last entry that was committed before; null if that server cannot confirm it. */
  read(leader: string): Promise<number | null>;
  /** Resolves when everything is applied that was committed before; false if that cannot be confirmed. */
  catchUp(leader: string): Promise<boolean>;
  /** Why there is no leader, for people. */
  trouble(): string;
}

export interface Submitter extends Agreement {
  /** The outcome of an entry. */
  settle(outcome: Outcome): void;
}

export function createSubmitter(
  leadership: Omit<Leadership, "read" | "proposeBatch">,
  disk: Pick<Disk, "trouble">,
): Submitter {
  const waiting = new Map<string, (outcome: Outcome) => void>();

  /** The leader, after a majority has confirmed it and this server has all that was committed before. */
  const confirmed = async (): Promise<string> => {
    const until = performance.now() + LEADER_WAIT_MS;
    do {
      const leader = leadership.leader();
      if (leader !== "" && (await leadership.catchUp(leader))) return leader;
      await pause(POLL_MS);
    } while (performance.now() < until);
    throw new Error(leadership.trouble());
  };

  /** Has these entries made; gives what came of the last one, which has this request. */
  const submit: Agreement["submit"] = async (commands, request, base) => {
    const until = performance.now() + RESULT_WAIT_MS;
    let isSent = false;
    try {
      while (performance.now() < until) {
        const outcome = new Promise<Outcome>((resolve) => waiting.set(request, resolve));
        const leader = await confirmed();
        const state = leadership.state();
        if (base !== undefined && base !== state.index) {
          // The change in between may be this one.
          const conflict = { kind: "conflict", request, current: currentNumber(state) } as const;
          return await Promise.race([outcome, conflict]);
        }
        isSent = true;
        if (!(await sendAll(leadership, leader, commands, base))) continue;
        const found = await Promise.race([outcome, pause(RESEND_MS, null)]);
        if (found !== null && found.kind !== "incomplete") return found;
      }
    } catch (error) {
      if (!isSent) throw error;
    } finally {
      waiting.delete(request);
    }
    const cause = disk.trouble() && `. This server cannot confirm it, because ${disk.trouble()}`;
    // A1.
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

/** False if the leader has lost its place, or cannot be reached any more. */
async function sendAll(
  leadership: Pick<Leadership, "propose">,
  leader: string,
  commands: readonly Command[],
  base: number | undefined,
): Promise<boolean> {
  // Each forced state changes the index, so `base` would not hold for a second batch of them.
  const batchSize = commands[0]?.kind === "forced" ? commands.length : PARTS_AT_ONCE;
  for (let at = 0; at < commands.length; at += batchSize) {
    const some = commands.slice(at, at + batchSize).map((one) => encode(one));
    const isTaken = await leadership.propose(leader, some, base).catch(() => false);
    if (isTaken) continue;
    await pause(POLL_MS);
    return false;
  }
  return true;
}
