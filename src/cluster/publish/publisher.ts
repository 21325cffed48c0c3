// SPDX-License-Identifier: Apache-2.0
/**
 * Publishes what a cluster believes of endpoints: the leader numbers the tables and sends them to the
 * other servers, and each server signs them for its own followers. So a follower may follow any of
 * them, and knows which of two tables is the newer one.
 *
 * A table is sent every second even if nothing has changed: its absence shows a follower that it has
 * to ask another server.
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

/** The shortest time between two tables, if a status has changed. Milliseconds. */
const EARLY_MS = 200;

export interface StatePublisher {
  /** This server believes something else now. */
  change(beliefs: Beliefs): void;
  /** The leader has sent a table. */
  take(table: StateTable): void;
  close(): void;
}

export interface StatePublisherOptions {
  /** Null as long as this server does not lead. */
  readonly lead: () => Omit<Generation, "tick"> | null;
  /** Not given: the tables of a term are counted. */
  readonly tick?: () => number;
  /** By which a follower notices that it does not get the rows. */
  readonly storeVersion?: () => number;
  /** To the other servers of the cluster. */
  readonly sendAll: (table: StateTable) => void;
  /** For the followers of this server. */
  readonly publish: (table: StateTable) => void;
}

export function createStatePublisher(options: StatePublisherOptions): StatePublisher {
  let beliefs: Beliefs | null = null;
  let last: Generation = NO_GENERATION;
  let sentAt = Number.NEGATIVE_INFINITY;
  let early: NodeJS.Timeout | null = null;
  const take = (table: StateTable): void => {
    if (compareGenerations(table.generation, last) <= 0) return;
    last = table.generation;
    options.publish(table);
  };
  const send = (): void => {
    const term = options.lead();
    if (early !== null) clearTimeout(early);
    early = null;
    if (term === null || beliefs === null) return;
    sentAt = performance.now();
    const tick = options.tick?.() ?? last.tick + 1;
    const storeVersion = options.storeVersion?.() ?? 0;
    const table = {
      generation: { ...term, tick },
      beliefs,
      ...(storeVersion > 0 && { storeVersion }),
    };
    options.sendAll(table);
    take(table);
  };
  const stopSending = everySecond(() => {
    if (performance.now() - sentAt > PULSE_MS - EARLY_MS) send();
  });
  return {
    take,
    change(next) {
      // Loads are never still, and wait for the next second.
      const isChanged = !sameValue(next, beliefs, "loads");
      beliefs = next;
      if (!isChanged || early !== null) return;
      early = setTimeout(send, Math.max(0, sentAt + EARLY_MS - performance.now()));
    },
    close() {
      stopSending();
      if (early !== null) clearTimeout(early);
    },
  };
}
