// SPDX-License-Identifier: Apache-2.0
/**
 * Streams state changes to clients. Each client gets them when they happen, and after an
 * interruption it gets those that it has missed.
 *
 * Invariants
 *   W1  There is no queue for a slow client. It gets more when it has read the previous messages,
 *       from the ring that all clients share. Changes that the ring has dropped are missing, which
 *       the sequence numbers show.
 *   W2  A watch ends after WATCH_MS_MAX, so that a client that has lost its permission does not
 *       keep its stream. One with a stored token gets no change after that is revoked or has expired.
 */
import type { Writable } from "node:stream";
import type { ControlView } from "../../../runtime/http/view.ts";

/** Simultaneous watches of all clients. */
const WATCHES_MAX = 100;
const WATCH_MS_MAX = 3_600_000;
/** The size of the ring buffer of transitions. */
const TRANSITIONS_MAX = 4096;

type Transition = ReturnType<ControlView["transitions"]>[number];

export interface Watches {
  isFull(): boolean;
  /**
   * `after` is the sequence number of the last change that the client has; null streams only future
   * changes.
   */
  start(stream: Writable, after: number | null, isAllowed?: () => boolean): void;
}

export function createWatches(
  view: ControlView,
  encode: (transition: Transition) => Buffer,
): Watches {
  let watches = 0;
  const start: Watches["start"] = (stream, after, isAllowed = () => true) => {
    watches += 1;
    const newest = view.transitions(1).at(-1)?.sequence ?? 0;
    // A sequence number beyond the newest is from before a restart.
    let lastSent = after === null ? newest : after > newest ? 0 : after;
    let hasRoom = true;

    const send = (): void => {
      if (!hasRoom || !stream.writable) return;
      if (!isAllowed()) return void stream.end();
      for (const transition of view.transitions(TRANSITIONS_MAX, lastSent)) {
        lastSent = transition.sequence;
        hasRoom = stream.write(encode(transition));
        if (!hasRoom) return;
      }
    };

    stream.on("drain", () => {
      hasRoom = true;
      send();
    });

    const unsubscribe = view.onTransition(send);
    const timer = setTimeout(() => stream.end(), WATCH_MS_MAX).unref();
    stream.once("close", () => {
      watches -= 1;
      clearTimeout(timer);
      unsubscribe();
    });
    send();
  };
  return { isFull: () => watches >= WATCHES_MAX, start };
}
