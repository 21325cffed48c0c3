// SPDX-License-Identifier: Apache-2.0
/**
 * A semaphore that limits the concurrent jobs of each peer separately. A place is the permit to run
 * one job. In a pool that all peers shared, a dead or slow peer would soon hold every place.
 *
 * Invariants
 *   P1  A peer has at most `perPeer` places. Its other jobs wait, in the order of their arrival.
 *   P2  While `total` places are in use, a peer gets one only if it has none. So sockets and memory
 *       are bounded, and no peer waits for another.
 */

export interface Places {
  /**
   * Resolves when the peer has a place. An urgent job goes before the peer's other waiting jobs.
   */
  enter(peer: string, isUrgent?: boolean): Promise<void>;
  /** Gives back a place of the peer. */
  leave(peer: string): void;
  /** Counts the waiting jobs of one peer, or of all peers. */
  waiting(peer?: string): number;
}

/** The jobs of one peer. */
interface Lane {
  running: number;
  /**
   * The waiting jobs, as a queue of two stacks: `next` is popped from its end, and refilled from
   * `later`. With one array, `shift` would move all entries.
   */
  next: (() => void)[];
  later: (() => void)[];
}

const countWaiting = ({ next, later }: Lane): number => next.length + later.length;

export function createPlaces(perPeer: number, total: number): Places {
  const lanes = new Map<string, Lane>();
  let running = 0;
  let waiting = 0;

  const hasRoom = (lane: Lane): boolean =>
    lane.running === 0 || (lane.running < perPeer && running < total);

  const admit = (lane: Lane): void => {
    while (countWaiting(lane) > 0 && hasRoom(lane)) {
      lane.running += 1;
      running += 1;
      waiting -= 1;
      if (lane.next.length === 0) [lane.next, lane.later] = [lane.later.reverse(), []];
      lane.next.pop()!();
    }
  };

  return {
    enter: (peer, isUrgent = false) =>
      new Promise((resolve) => {
        const lane = lanes.get(peer) ?? { running: 0, next: [], later: [] };
        lanes.set(peer, lane);
        (isUrgent ? lane.next : lane.later).push(resolve);
        waiting += 1;
        admit(lane);
      }),
    leave(peer) {
      const lane = lanes.get(peer)!;
      lane.running -= 1;
      running -= 1;
      admit(lane);
      if (lane.running === 0) lanes.delete(peer);
    },
    waiting(peer) {
      if (peer === undefined) return waiting;
      return lanes.has(peer) ? countWaiting(lanes.get(peer)!) : 0;
    },
  };
}
