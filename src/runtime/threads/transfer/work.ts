// SPDX-License-Identifier: Apache-2.0
/** Counts the running requests of the transfer thread, so that an upgrade can wait for them. */
import { setTimeout as sleep } from "node:timers/promises";

const FINISH_POLL_MS = 10;

type Run<T> = (request: T) => Promise<void>;

/** Requests under way, without those that are forwarded: these write nothing. */
export interface Work {
  /** The same function; each call counts until it is settled. After `finish` it calls `drop` instead. */
  counted<T>(run: Run<T>, drop?: Run<T>): Run<T>;
  /** The same for a function that writes nothing after its start, so that it may outlast `finish`. */
  reading<T>(run: Run<T>, drop: Run<T>): Run<T>;
  /** Resolves when none is left, or after that time. */
  finish(ms: number): Promise<void>;
  /** Some are left, and none of them writes. */
  isOnlyReading(): boolean;
}

export function createWork(): Work {
  const running = { writing: 0, reading: 0 };
  let isOver = false;
  const counting =
    (kind: keyof typeof running) =>
    <T>(run: Run<T>, drop?: Run<T>): Run<T> =>
    async (request) => {
      // Another program has the state folder by now.
      if (isOver) return drop?.(request);
      running[kind] += 1;
      await run(request).finally(() => {
        running[kind] -= 1;
      });
    };
  return {
    counted: counting("writing"),
    reading: counting("reading"),
    async finish(ms) {
      await waitUntil(() => running.writing + running.reading === 0, ms);
      isOver = true;
    },
    isOnlyReading: () => running.reading > 0 && running.writing === 0,
  };
}

/** Resolves when the condition holds, or after that time. */
export async function waitUntil(condition: () => boolean, ms: number): Promise<void> {
  for (const until = performance.now() + ms; !condition() && performance.now() < until; ) {
    await sleep(FINISH_POLL_MS);
  }
}
