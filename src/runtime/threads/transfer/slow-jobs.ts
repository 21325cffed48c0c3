// SPDX-License-Identifier: Apache-2.0
/**
 * The transfer thread's ends of the channels to the readers (src/runtime/dataplane/slow.ts): each request becomes
 * a job for a handler, which works as fast as its client reads.
 *
 * Invariants
 *   J1  Every job ends with one last reply, or when its client disconnects. If a handler throws or
 *       sends no last reply, `onFailure` provides it (slow.ts L1).
 *   J2  At most REPLIES_MAX replies of a job wait for their client; `send` resolves when there is
 *       room for the next (slow.ts L2).
 */
import type { MessagePort } from "node:worker_threads";
import type { SlowAsk, SlowReply, SlowRequest } from "../../dataplane/slow.ts";

/** Replies of one request that may be on their way: a client's window is filled, no memory is. */
const REPLIES_MAX = 4;

export interface SlowJob {
  readonly request: SlowRequest;
  /** The follower that has passed an UPDATE on, as its certificate names it. */
  readonly follower?: string;
  /** The client is gone, or the thread of its socket. */
  isGone(): boolean;
  /** Sends one message; resolves with false if the client is gone. */
  send(octets: Uint8Array, last: boolean): Promise<boolean>;
}

export type SlowHandler = (job: SlowJob) => Promise<void>;

interface Running {
  readonly job: SlowJob;
  gone: boolean;
  ended: boolean;
  onTheWay: number;
  /** Wakes the handler that waits in `send`. */
  wake: (() => void) | null;
}

/** Serves one reader until its port closes. `onFailure` gives the last word of a job that failed. */
export function serveReader(
  port: MessagePort,
  handle: SlowHandler,
  onFailure: (request: SlowRequest, error: unknown) => Uint8Array,
): void {
  const jobs = new Map<number, Running>();

  const begin = (request: SlowRequest): void => {
    const running = createRunning(port, request);
    const { job } = running;
    jobs.set(request.id, running);
    const end = (error: unknown): void => {
      jobs.delete(request.id);
      if (running.ended || running.gone) return;
      void job.send(onFailure(request, error), true);
    };
    handle(job).then(() => end(new Error("the handler ended without a final reply")), end);
  };

  const leave = (running: Running | undefined): void => {
    if (running === undefined) return;
    running.gone = true;
    running.wake?.();
  };

  port.on("message", (ask: SlowAsk) => {
    if (ask.kind === "request") return begin(ask);
    const running = jobs.get(ask.id);
    if (ask.kind === "gone") return leave(running);
    if (running === undefined) return;
    running.onTheWay -= 1;
    running.wake?.();
  });
  port.on("close", () => {
    for (const running of jobs.values()) leave(running);
  });
}

/** Ends a job without an answer, so that its client asks again: another program, or another server. */
export async function dropJob(job: SlowJob): Promise<void> {
  await job.send(new Uint8Array(0), true);
}

function createRunning(port: MessagePort, request: SlowRequest): Running {
  const room = (): boolean => running.gone || running.onTheWay < REPLIES_MAX;
  const running: Running = {
    gone: false,
    ended: false,
    onTheWay: 0,
    wake: null,
    job: {
      request,
      isGone: () => running.gone,
      async send(octets, last) {
        if (running.gone || running.ended) return false;
        const reply: SlowReply = { kind: "reply", id: request.id, octets, last };
        running.ended = last;
        running.onTheWay += 1;
        port.postMessage(reply, octets.length > 0 ? [octets.buffer as ArrayBuffer] : []);
        while (!last && !room()) {
          await new Promise<void>((resolve) => {
            running.wake = resolve;
          });
          running.wake = null;
        }
        return !running.gone;
      },
    },
  };
  return running;
}
