// SPDX-License-Identifier: Apache-2.0
/**
 * Starts threads, restarts them when they end unexpectedly, and stops them (M2 of supervisor.ts).
 *
 * This file does not depend on what the threads do.
 */

import type { Worker } from "node:worker_threads";
import { computeBackoff } from "../../base/common/backoff.ts";
import type { ThreadReport } from "../dataplane/threads.ts";
import type { Log } from "../telemetry/log.ts";

/** The delay before a restart doubles between these bounds while a thread keeps dying. */
const RESTART_MS = { min: 20, max: 5000 } as const;
/** After a thread has lived this long, its restart delay is reset. */
const STABLE_MS = 10_000;
const STOP_MS_MAX = 5000;
/** A thread that is blocked outside JavaScript cannot be terminated; the wait for it then ends. */
const TERMINATE_MS_MAX = 10_000;
/**
 * The time to stop in an upgrade (`hold`), where another process waits for what the thread saves.
 */
const HOLD_MS_MAX = 30_000;
/** How long a held thread may go on with the client requests that it has accepted. */
const FINISH_MS_MAX = 5000;

export interface SupervisedThread {
  readonly name: string;
  readonly start: () => Worker;
  readonly onEnd: () => void;
  /** Null while no worker runs. */
  worker: Worker | null;
  state: ThreadReport["state"];
  restarts: number;
  startedAt: number;
  /** Restarts since it last lived for STABLE_MS. */
  failures: number;
  /** Stopped by `hold`, and not restarted until `release`. */
  isHeld: boolean;
}

export interface SupervisedThreads {
  /** The threads, by name; for tests that kill them, and for people with a debugger. */
  readonly threads: ReadonlyMap<string, Worker>;
  /** Registers a thread. `run` starts it, and after that it is restarted whenever it ends. */
  add(name: string, start: () => Worker, onEnd?: () => void): SupervisedThread;
  run(thread: SupervisedThread): Worker;
  /** Marks the thread as running, once it has started up. */
  running(thread: SupervisedThread): void;
  /** Between `hold` and `release`. */
  readonly isHolding: boolean;
  /** A stop has begun, so a thread started from here on would never be ended. */
  readonly isStopping: boolean;
  /**
   * For an upgrade: stops the named threads one after the other, and does not restart them. A
   * thread that replies `left` has nothing more to save, and keeps running for the clients of this
   * process.
   */
  hold(names: readonly string[]): Promise<void>;
  /** Restarts the held threads, in the same order. */
  release(): void;
  /**
   * Sends all threads an order that makes them end. Those still running after `limitMs` are
   * terminated.
   */
  finish(order: object, limitMs: number): Promise<void>;
  /** The first step of a stop: asks that thread to stop while all others go on. */
  stopFirst(name: string): Promise<void>;
  /** Asks all to stop, those of `first` before the others; late ones are terminated. */
  stop(first: readonly string[]): Promise<void>;
  /** For callers that would start a thread later, which would keep the process alive. */
  throwIfStopping(): void;
  /** Terminates all threads at once, after a failed start. */
  terminate(): Promise<void>;
}

interface State {
  readonly log: Log;
  readonly supervised: Map<string, SupervisedThread>;
  readonly threads: Map<string, Worker>;
  readonly report: () => void;
  stopping: boolean;
  /** The threads stopped for an upgrade; null outside `hold` and `release`. */
  held: readonly SupervisedThread[] | null;
}

export function createSupervisedThreads(
  log: Log,
  onChange: (threads: readonly ThreadReport[]) => void,
): SupervisedThreads {
  const supervised = new Map<string, SupervisedThread>();
  const threads = new Map<string, Worker>();
  const report = (): void =>
    onChange(
      [...supervised.values()].map(({ name, state, restarts }) => ({ name, state, restarts })),
    );
  const state: State = { log, supervised, threads, report, stopping: false, held: null };

  return {
    threads,
    run: (thread) => startThread(state, thread),
    get isHolding() {
      return state.held !== null;
    },
    get isStopping() {
      return state.stopping;
    },
    hold: (names) => holdThreads(state, names),
    release: () => releaseThreads(state),
    add(name, start, onEnd = () => {}) {
      const thread: SupervisedThread = {
        name,
        start,
        onEnd,
        worker: null,
        state: "starting",
        restarts: 0,
        startedAt: 0,
        failures: 0,
        isHeld: false,
      };
      supervised.set(name, thread);
      return thread;
    },
    running(thread) {
      thread.state = "running";
      report();
    },
    finish: async (order, limitMs) => {
      state.stopping = true;
      await Promise.all(
        [...supervised.values()].map((thread) => stopThread(log, thread, limitMs, order)),
      );
    },
    async stopFirst(name) {
      state.stopping = true;
      const thread = supervised.get(name);
      if (thread !== undefined) await stopThread(log, thread);
    },
    async stop(first) {
      state.stopping = true;
      const isFirst = ({ name }: SupervisedThread): boolean => first.includes(name);
      const all = [...supervised.values()];
      await Promise.all(all.filter(isFirst).map((thread) => stopThread(log, thread)));
      await Promise.all(
        all.filter((thread) => !isFirst(thread)).map((thread) => stopThread(log, thread)),
      );
    },
    throwIfStopping() {
      if (state.stopping) throw new Error("the server is stopping");
    },
    async terminate() {
      state.stopping = true;
      await Promise.all([...threads.values()].map((worker) => worker.terminate()));
    },
  };
}

function startThread(state: State, thread: SupervisedThread): Worker {
  const { log, threads } = state;
  const worker = thread.start();
  thread.worker = worker;
  thread.startedAt = performance.now();
  thread.state = "starting";
  threads.set(thread.name, worker);

  worker.on("error", (error) => log.error({ err: error, thread: thread.name }, "thread failed"));
  worker.on("exit", (code) => {
    thread.onEnd();
    thread.worker = null;
    if (state.stopping || thread.isHeld) return;
    const delayMs = restartLater(state, thread);
    log.warn({ thread: thread.name, code, delayMs }, "thread ended and will be restarted");
  });
  return worker;
}

/** Schedules a restart, and returns its delay. */
function restartLater(state: State, thread: SupervisedThread): number {
  thread.state = "restarting";
  thread.restarts += 1;
  const livedMs = performance.now() - thread.startedAt;
  thread.failures = livedMs > STABLE_MS ? 1 : thread.failures + 1;
  const delayMs = computeBackoff(thread.failures, RESTART_MS);
  state.report();
  setTimeout(() => restart(state, thread), delayMs);
  return delayMs;
}

/**
 * Starting can throw, for example without free descriptors. That must not end the threads that
 * answer.
 */
function restart(state: State, thread: SupervisedThread): void {
  if (state.stopping || thread.isHeld) return;
  try {
    startThread(state, thread);
  } catch (error) {
    thread.startedAt = performance.now();
    const delayMs = restartLater(state, thread);
    state.log.error({ err: error, thread: thread.name, delayMs }, "thread could not be started");
  }
}

async function holdThreads(state: State, names: readonly string[]): Promise<void> {
  const held = names.flatMap((name) => state.supervised.get(name) ?? []);
  state.held = held;
  // Mark them all first, because stopping one may end another.
  for (const thread of held) thread.isHeld = true;

  const order = { kind: "stop", finishMs: FINISH_MS_MAX };
  for (const thread of held) await stopThread(state.log, thread, HOLD_MS_MAX, order);
}

function releaseThreads(state: State): void {
  const heldThreads = state.held ?? [];
  state.held = null;
  for (const thread of state.stopping ? [] : heldThreads) {
    const resume = (): void => {
      thread.isHeld = false;
      restart(state, thread);
    };
    // A thread that has replied `left` is still running. It is terminated, and then started again.
    if (thread.worker === null) resume();
    else {
      thread.worker.once("exit", resume);
      void thread.worker.terminate();
    }
  }
}

/**
 * Asks a thread to stop, and terminates it after `limitMs`. Resolves when it has ended, or has
 * replied `left` (see `hold`), or cannot be terminated.
 */
async function stopThread(
  log: Log,
  { name, worker }: SupervisedThread,
  limitMs = STOP_MS_MAX,
  order: object = { kind: "stop" },
): Promise<void> {
  // One that has ended already sends no further exit event.
  if (worker === null) return;

  const { promise: ended, resolve } = Promise.withResolvers<void>();
  worker.once("exit", () => resolve());
  worker.on("message", ({ kind }: { readonly kind?: string }) => {
    if (kind === "left") resolve();
  });
  worker.postMessage(order);

  const giveUp = (): void => {
    log.error({ thread: name }, "thread cannot be ended");
    resolve();
  };
  let timer = setTimeout(() => {
    void worker.terminate();
    timer = setTimeout(giveUp, TERMINATE_MS_MAX);
  }, limitMs);

  await ended;
  clearTimeout(timer);
}

/**
 * Resolves to the first non-null result of `select` on a message. Rejects if the thread dies before
 * that.
 */
export function firstMessage<T>(
  worker: Worker,
  select: (message: unknown) => T | null,
): Promise<T> {
  return new Promise((resolve, reject) => {
    worker.on("message", (message) => {
      const selected = select(message);
      if (selected !== null) resolve(selected);
    });
    worker.once("error", reject);
    worker.once("exit", (code) => reject(new Error(`the thread exited with code ${code}`)));
  });
}
