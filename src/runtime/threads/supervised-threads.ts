// SPDX-License-Identifier: Apache-2.0
/**
 * Starts threads, restarts them when they end unexpectedly, and stops them (M2 of supervisor.ts).
 *
 * This file does not depend on what the threads do.
 */
import type { Worker } from "node:worker_threads";
import type { ThreadReport } from "../dataplane/threads.ts";
import type { Log } from "../telemetry/log.ts";

/** Restarts wait this long at least and at most, milliseconds, doubling while a thread keeps dying. */
const RESTART_MS_MIN = 20;
const RESTART_MS_MAX = 5000;
/** A thread that lived so long is sound again. Milliseconds. */
const SOUND_MS = 10_000;
const STOP_MS_MAX = 5000;
/** A thread that is blocked outside JavaScript cannot be terminated; the wait for it then ends. */
const TERMINATE_MS_MAX = 10_000;
/** The same where another process waits for what a thread saves at its end. */
const HOLD_MS_MAX = 30_000;
/** How long it may go on with requests of clients that it has taken. */
const FINISH_MS_MAX = 5000;

/** One supervised thread. */
export interface SupervisedThread {
  readonly name: string;
  readonly start: () => Worker;
  readonly onEnd: () => void;
  worker: Worker | null;
  state: ThreadReport["state"];
  restarts: number;
  startedAt: number;
  delayMs: number;
  /** Ended by `hold`: it stays so until `release`. */
  isHeld: boolean;
}

export interface SupervisedThreads {
  /** The threads, by name; for tests that kill them, and for people with a debugger. */
  readonly threads: ReadonlyMap<string, Worker>;
  /** A thread to be supervised; it is started by `run`, and then whenever it has ended. */
  add(name: string, start: () => Worker, onEnd?: () => void): SupervisedThread;
  run(post: SupervisedThread): Worker;
  /** The thread does its work by now. */
  running(post: SupervisedThread): void;
  /** Between `hold` and `release`. */
  readonly isHolding: boolean;
  /** A thread that is started now would not be ended. */
  readonly isStopping: boolean;
  /**
   * Ends those of the names that run, one after the other, and starts none of them again. One that says
   * `left` has nothing more to save, and goes on for the clients of this process.
   */
  hold(names: readonly string[]): Promise<void>;
  /** Starts again what was held, in the same order. */
  release(): void;
  /** Gives all an order after which they end; late ones are terminated. */
  finish(order: object, limitMs: number): Promise<void>;
  /** The first step of a stop: asks that thread to stop while all others go on. */
  stopFirst(name: string): Promise<void>;
  /** Asks all to stop, those of `first` before the others; late ones are terminated. */
  stop(first: readonly string[]): Promise<void>;
  /** For callers that would start a thread later, which would keep the process alive. */
  throwIfStopping(): void;
  /** Ends all at once: for a start that failed. */
  terminate(): Promise<void>;
}

interface State {
  readonly log: Log;
  readonly supervised: Map<string, SupervisedThread>;
  readonly threads: Map<string, Worker>;
  readonly report: () => void;
  stopping: boolean;
  held: readonly SupervisedThread[] | null;
}

/** `onChange` gets the states of all threads whenever one of them changes. */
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
    run: (post) => run(state, post),
    get isHolding() {
      return state.held !== null;
    },
    get isStopping() {
      return state.stopping;
    },
    hold: (names) => hold(state, names),
    release: () => release(state),
    add(name, start, onEnd = () => {}) {
      const post: SupervisedThread = {
        name,
        start,
        onEnd,
        worker: null,
        state: "starting",
        restarts: 0,
        startedAt: 0,
        delayMs: RESTART_MS_MIN / 2,
        isHeld: false,
      };
      supervised.set(name, post);
      return post;
    },
    running(post) {
      post.state = "running";
      report();
    },
    finish: async (order, limitMs) => {
      state.stopping = true;
      await Promise.all([...supervised.values()].map((one) => stopOne(log, one, limitMs, order)));
    },
    async stopFirst(name) {
      state.stopping = true;
      const post = supervised.get(name);
      if (post !== undefined) await stopOne(log, post);
    },
    async stop(first) {
      state.stopping = true;
      const isFirst = ({ name }: SupervisedThread): boolean => first.includes(name);
      const all = [...supervised.values()];
      await Promise.all(all.filter(isFirst).map((one) => stopOne(log, one)));
      await Promise.all(all.filter((one) => !isFirst(one)).map((one) => stopOne(log, one)));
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

function run(state: State, post: SupervisedThread): Worker {
  const { log, threads } = state;
  const worker = post.start();
  post.worker = worker;
  post.startedAt = performance.now();
  post.state = "starting";
  threads.set(post.name, worker);
  worker.on("error", (error) => log.error({ err: error, thread: post.name }, "thread failed"));
  worker.on("exit", (code) => {
    post.onEnd();
    post.worker = null;
    if (state.stopping || post.isHeld) return;
    const delayMs = restartLater(state, post);
    log.warn({ thread: post.name, code, delayMs }, "thread ended and will be restarted");
  });
  return worker;
}

/** Returns the delay. */
function restartLater(state: State, post: SupervisedThread): number {
  post.state = "restarting";
  post.restarts += 1;
  const lived = performance.now() - post.startedAt;
  post.delayMs = lived > SOUND_MS ? RESTART_MS_MIN : Math.min(post.delayMs * 2, RESTART_MS_MAX);
  state.report();
  setTimeout(() => restart(state, post), post.delayMs);
  return post.delayMs;
}

/** A start can throw, without descriptors for example. That must not end the threads that answer. */
function restart(state: State, post: SupervisedThread): void {
  if (state.stopping || post.isHeld) return;
  try {
    run(state, post);
  } catch (error) {
    post.startedAt = performance.now();
    const delayMs = restartLater(state, post);
    state.log.error({ err: error, thread: post.name, delayMs }, "thread could not be started");
  }
}

async function hold(state: State, names: readonly string[]): Promise<void> {
  const held = names.flatMap((name) => state.supervised.get(name) ?? []);
  state.held = held;
  // All at first: one may end with another.
  for (const post of held) post.isHeld = true;
  const order = { kind: "stop", finishMs: FINISH_MS_MAX };
  for (const post of held) await stopOne(state.log, post, HOLD_MS_MAX, order);
}

function release(state: State): void {
  const posts = state.held ?? [];
  state.held = null;
  for (const post of state.stopping ? [] : posts) {
    const again = (): void => {
      post.isHeld = false;
      restart(state, post);
    };
    if (post.worker === null) again();
    else {
      post.worker.once("exit", again);
      void post.worker.terminate();
    }
  }
}

/** Asks a thread to stop; if it does not within the limit, it is ended. */
async function stopOne(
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

/** The first words of a thread, or the reason why it died before them. */
export function firstMessage<T>(worker: Worker, isIt: (message: unknown) => T | null): Promise<T> {
  return new Promise((resolve, reject) => {
    worker.on("message", (message) => {
      const found = isIt(message);
      if (found !== null) resolve(found);
    });
    worker.once("error", reject);
    worker.once("exit", (code) => reject(new Error(`the thread exited with code ${code}`)));
  });
}
