// SPDX-License-Identifier: Apache-2.0
/**
 * Limits how many jobs run at a time, for each peer separately. In a pool that all peers share, a
 * dead or slow one soon holds every place.
 *
 * Invariants
 *   P1  A peer has at most `perPeer` places. Its other jobs wait, in the order of their arrival.
 *   P2  While `total` places are in use, a peer gets one only if it has none. So sockets and memory
 *       are bounded, and no peer waits for another.
 */

export interface Places {
  /** Resolves when the peer has a place. `isUrgent` goes before the others that wait. */
  enter(peer: string, isUrgent?: boolean): Promise<void>;
  /** Gives back a place of the peer. */
  leave(peer: string): void;
  /** Jobs that wait: of this peer, or of all. */
  waiting(peer?: string): number;
}

interface Lane {
  running: number;
  readonly waiting: (() => void)[];
}

export function createPlaces(perPeer: number, total: number): Places {
  const lanes = new Map<string, Lane>();
  let running = 0;
  let waiting = 0;
  const hasRoom = (lane: Lane): boolean =>
    lane.running === 0 || (lane.running < perPeer && running < total);
  const admit = (lane: Lane): void => {
    while (lane.waiting.length > 0 && hasRoom(lane)) {
      lane.running += 1;
      running += 1;
      waiting -= 1;
      lane.waiting.shift()!();
    }
  };
  return {
    enter: (peer, isUrgent = false) =>
      new Promise((resolve) => {
        const lane = lanes.get(peer) ?? { running: 0, waiting: [] };
        lanes.set(peer, lane);
        if (isUrgent) lane.waiting.unshift(resolve);
        else lane.waiting.push(resolve);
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
    waiting: (peer) => (peer === undefined ? waiting : (lanes.get(peer)?.waiting.length ?? 0)),
  };
}
