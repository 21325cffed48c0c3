// SPDX-License-Identifier: Apache-2.0
/** Counts the running requests of the transfer thread, so that an upgrade can wait for them. */
import { setTimeout as sleep } from "node:timers/promises";

const FINISH_POLL_MS = 10;

/** Requests under way, without those that are forwarded: these write nothing. */
export interface Work {
  /** The same function; each call counts until it is settled. After `finish` it does nothing for ever. */
  counted<T>(run: (request: T) => Promise<void>): (request: T) => Promise<void>;
  /** Resolves when none is left, or after that time. */
  finish(ms: number): Promise<void>;
}

export function createWork(): Work {
  let running = 0;
  let isOver = false;
  return {
    counted: (run) => async (request) => {
      // Another program has the state folder by now. The client is lost when this thread ends.
      if (isOver) await new Promise<never>(() => {});
      running += 1;
      await run(request).finally(() => {
        running -= 1;
      });
    },
    async finish(ms) {
      await waitUntil(() => running === 0, ms);
      isOver = true;
    },
  };
}

/** Resolves when the condition holds, or after that time. */
export async function waitUntil(condition: () => boolean, ms: number): Promise<void> {
  for (const until = performance.now() + ms; !condition() && performance.now() < until; ) {
    await sleep(FINISH_POLL_MS);
  }
}
