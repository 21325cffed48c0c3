// SPDX-License-Identifier: Apache-2.0
/**
 * Receives requests from a reader (a data-plane thread) in the transfer thread, by the protocol of
 * src/runtime/dataplane/slow.ts. Each request becomes a job for a handler, which can send replies
 * only as fast as its client reads them.
 *
 * Invariants
 *   J1  Every job ends with one last reply, or when its client disconnects. If a handler throws or
 *       sends no last reply, `onFailure` provides it (slow.ts L1).
 *   J2  At most REPLIES_MAX replies of a job wait for their client; `send` resolves when there is
 *       room for the next (slow.ts L2).
 */
import type { MessagePort } from "node:worker_threads";
import {
  PIPE_WORDS,
  type SlowAsk,
  type SlowOffer,
  type SlowPipe,
  type SlowReply,
  type SlowRequest,
} from "../../dataplane/slow.ts";
import type { DatagramEnd } from "../../dataplane/slow-datagrams.ts";

/**
 * Replies of one request that may be in transit: enough to fill a client's TCP window without
 * piling up in memory.
 */
const REPLIES_MAX = 4;

export interface SlowJob {
  readonly request: SlowRequest;
  /** The follower that has passed an UPDATE on, as its certificate names it. */
  readonly follower?: string;
  /** Whether the client has disconnected, or the thread of its socket has ended. */
  isGone(): boolean;
  /** Sends one message; resolves with false if the client is gone. */
  send(octets: Uint8Array, last: boolean): Promise<boolean>;
}

/**
 * Returns null if it will send its last reply from a callback, whether or not the client is gone.
 * That costs less than a promise.
 */
export type SlowHandler = (job: SlowJob) => Promise<void> | null;

interface RunningJob {
  readonly job: SlowJob;
  gone: boolean;
  /** The last reply has been sent. */
  ended: boolean;
  /** Replies that were sent to the reader and not yet written to the socket. */
  onTheWay: number;
  /** Wakes the handler that waits in `send`. */
  wake: (() => void) | null;
}

const [SENT, NOT_SENT] = [Promise.resolve(true), Promise.resolve(false)];

/**
 * Serves one reader until its port closes. `onFailure` provides the final reply of a job that has
 * failed. `datagramEnd` is null without the addon. `count` gets the changes of the number of jobs
 * that lack their last reply.
 */
export function serveReader(
  port: MessagePort,
  handle: SlowHandler,
  onFailure: (request: SlowRequest, error: unknown) => Uint8Array,
  datagramEnd: DatagramEnd | null = null,
  count: (delta: number) => void = () => {},
): void {
  const jobs = new Map<number, RunningJob>();
  let isClosed = false;
  const isGone = (): boolean => isClosed;

  const run = (job: SlowJob, hasEnded: () => boolean): void => {
    const end = (error?: unknown): void => {
      if (hasEnded()) return;
      if (job.isGone()) return void dropJob(job);
      const failure = error ?? new Error("the handler ended without a final reply");
      void job.send(onFailure(job.request, failure), true);
    };

    count(1);
    try {
      handle(job)?.then(() => end(), end);
    } catch (error) {
      end(error);
    }
  };

  const startJob = (request: SlowRequest): void => {
    const running = createRunningJob(port, request, () => {
      jobs.delete(request.id);
      count(-1);
    });
    jobs.set(request.id, running);
    run(running.job, () => running.ended);
  };

  const startDatagramJob = ({ words }: SlowPipe, key: number, request: SlowRequest): void => {
    let hasEnded = false;
    const send: SlowJob["send"] = (octets, last) => {
      if (hasEnded) return NOT_SENT;
      if (octets.length > 0 && !isClosed) datagramEnd!.send(key, request, octets);
      hasEnded = last;
      if (last) {
        Atomics.add(words, PIPE_WORDS.ended, 1);
        count(-1);
      }
      return isClosed ? NOT_SENT : SENT;
    };
    run({ request, isGone, send }, () => hasEnded);
  };

  const readPipe = (pipe: SlowPipe): void => {
    // The pump may have closed it already.
    if (Atomics.exchange(pipe.words, PIPE_WORDS.isTaken, 1) !== 0) return;
    const socket = datagramEnd!.read(pipe, (key, request) => startDatagramJob(pipe, key, request));
    port.once("close", () => socket.destroy());
  };
  if (datagramEnd !== null) port.postMessage({ kind: "offer" } satisfies SlowOffer);

  const markGone = (running: RunningJob | undefined): void => {
    if (running === undefined) return;
    running.gone = true;
    running.wake?.();
  };

  port.on("message", (message: SlowAsk) => {
    if (message.kind === "pipe") return readPipe(message);
    if (message.kind === "request") return startJob(message);
    const running = jobs.get(message.id);
    if (message.kind === "gone") return markGone(running);
    if (running === undefined) return;
    running.onTheWay -= 1;
    running.wake?.();
  });
  port.on("close", () => {
    isClosed = true;
    for (const running of jobs.values()) markGone(running);
  });
}

/**
 * Ends a job without an answer, so that its client retries and reaches the next process or another
 * server.
 */
export async function dropJob(job: SlowJob): Promise<void> {
  await job.send(new Uint8Array(0), true);
}

function createRunningJob(port: MessagePort, request: SlowRequest, onEnd: () => void): RunningJob {
  const maySend = (): boolean => running.gone || running.onTheWay < REPLIES_MAX;
  const running: RunningJob = {
    gone: false,
    ended: false,
    onTheWay: 0,
    wake: null,
    job: {
      request,
      isGone: () => running.gone,
      async send(octets, last) {
        if (running.ended) return false;
        running.ended = last;
        if (last) onEnd();
        if (running.gone) return false;

        const reply: SlowReply = { kind: "reply", id: request.id, octets, last };
        running.onTheWay += 1;
        port.postMessage(reply, octets.length > 0 ? [octets.buffer as ArrayBuffer] : []);

        while (!last && !maySend()) {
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
