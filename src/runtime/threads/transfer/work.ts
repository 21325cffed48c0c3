// SPDX-License-Identifier: Apache-2.0
/** Counts the running requests of the transfer thread, so that an upgrade can wait for them. */
import { setTimeout as sleep } from "node:timers/promises";

const FINISH_POLL_MS = 10;

type Run<T> = (request: T) => Promise<void>;

/** Tracks running requests, except forwarded queries, which write nothing. */
export interface Work {
  /**
   * Wraps `run` so that each call counts until it settles. After `finish`, the wrapper calls `drop`
   * instead.
   */
  counted<T>(run: Run<T>, drop?: Run<T>): Run<T>;
  /**
   * Like `counted`, for a function that writes nothing after its start, and so may outlast
   * `finish`.
   */
  reading<T>(run: Run<T>, drop: Run<T>): Run<T>;
  /** Resolves when no request is running, or after `ms`. */
  finish(ms: number): Promise<void>;
  /** Whether requests are running, and none of them writes. */
  isOnlyReading(): boolean;
}

export function createWork(): Work {
  const running = { writing: 0, reading: 0 };
  let isFinished = false;
  const createWrapper =
    (kind: keyof typeof running) =>
    <T>(run: Run<T>, drop?: Run<T>): Run<T> =>
    async (request) => {
      // The next process owns the state folder by now.
      if (isFinished) return drop?.(request);
      running[kind] += 1;
      await run(request).finally(() => {
        running[kind] -= 1;
      });
    };
  return {
    counted: createWrapper("writing"),
    reading: createWrapper("reading"),
    async finish(ms) {
      await waitUntil(() => running.writing + running.reading === 0, ms);
      isFinished = true;
    },
    isOnlyReading: () => running.reading > 0 && running.writing === 0,
  };
}

/** Resolves when the condition holds, or after `ms`. */
export async function waitUntil(condition: () => boolean, ms: number): Promise<void> {
  for (const until = performance.now() + ms; !condition() && performance.now() < until; ) {
    await sleep(FINISH_POLL_MS);
  }
}
