// SPDX-License-Identifier: Apache-2.0
/**
 * Publishes health tables, the cluster's view of the health of endpoints (`Beliefs`). The leader
 * numbers the tables with a `Generation` (revision, term and tick) and sends them to the other
 * servers, and each server signs them for its own followers. So a follower may follow any server,
 * and can tell which of two tables is newer.
 *
 * A table is sent every second even if nothing has changed, so that silence shows a follower that
 * it must switch to another server.
 */
import { sameValue } from "../../base/common/same-value.ts";
import {
  compareGenerations,
  type Generation,
  NO_GENERATION,
} from "../../state/revision/generation.ts";
import type { Beliefs } from "../../steering/health/beliefs.ts";
import type { StateTable } from "../follow/frames.ts";
import { everySecond, PULSE_MS } from "../thread/pulse.ts";

/** The least time between two tables, if a status has changed. */
const EARLY_MS = 200;

export interface StatePublisher {
  /** Reports that this server's view of health has changed. */
  change(beliefs: Beliefs): void;
  /** Takes a table from the leader. */
  take(table: StateTable): void;
  close(): void;
}

export interface StatePublisherOptions {
  /** Returns the revision and term for the next table; null while this server is not the leader. */
  readonly readLeadership: () => Omit<Generation, "tick"> | null;
  /** Numbers the tables. By default they are counted. */
  readonly tick?: () => number;
  /** The version of the store. With it, a follower notices that it is not getting the rows. */
  readonly storeVersion?: () => number;
  /** Sends a table to the other servers of the cluster. */
  readonly sendAll: (table: StateTable) => void;
  /** Sends a table to the followers of this server. */
  readonly publish: (table: StateTable) => void;
}

export function createStatePublisher(options: StatePublisherOptions): StatePublisher {
  let beliefs: Beliefs | null = null;
  let lastGeneration: Generation = NO_GENERATION;
  let sentAt = Number.NEGATIVE_INFINITY;
  let earlyTimer: NodeJS.Timeout | null = null;

  const take = (table: StateTable): void => {
    if (compareGenerations(table.generation, lastGeneration) <= 0) return;
    lastGeneration = table.generation;
    options.publish(table);
  };

  const send = (): void => {
    const leadership = options.readLeadership();
    if (earlyTimer !== null) clearTimeout(earlyTimer);
    earlyTimer = null;
    if (leadership === null || beliefs === null) return;

    sentAt = performance.now();
    const tick = options.tick?.() ?? lastGeneration.tick + 1;
    const storeVersion = options.storeVersion?.() ?? 0;
    const table = {
      generation: { ...leadership, tick },
      beliefs,
      ...(storeVersion > 0 && { storeVersion }),
    };
    options.sendAll(table);
    take(table);
  };

  // The regular table is skipped if an early one was sent in the last 800 ms.
  const stopSending = everySecond(() => {
    if (performance.now() - sentAt > PULSE_MS - EARLY_MS) send();
  });

  return {
    take,
    change(next) {
      // A change of loads alone waits for the next regular table, because loads change all the
      // time.
      const isChanged = !sameValue(next, beliefs, "loads");
      beliefs = next;
      if (!isChanged || earlyTimer !== null) return;
      earlyTimer = setTimeout(send, Math.max(0, sentAt + EARLY_MS - performance.now()));
    },
    close() {
      stopSending();
      if (earlyTimer !== null) clearTimeout(earlyTimer);
    },
  };
}
