// SPDX-License-Identifier: Apache-2.0
/**
 * Lets two threads share one job: a leader that owns the job, and an optional helper.
 *
 * The leader splits a piece of work into parts, and both threads take part numbers from one shared
 * counter until none is left. The leader never needs the helper. A helper that comes late or never,
 * because the pool is busy, costs nothing, and no parts are assigned in advance. Both threads wait
 * in `Atomics.wait` and not in the event loop, since a compilation is one long synchronous call.
 * The "bell" is a shared word that wakes the other thread after a message was posted.
 *
 *   leader   posts { parts, counter, work }, rings, takes parts, waits for those that the helper took
 *   helper   waits for the bell, reads the work, takes parts, posts { part, result }, rings
 *
 * Invariants
 *   W1  Each part is done once: by the thread that got its number from the counter.
 *   W2  Each piece of work has a counter of its own, so a helper that is late takes nothing of the next.
 *   W3  A part that throws in the helper throws in the leader.
 *   W4  The leader waits for the helper only while the helper has a part. If the helper's thread
 *       dies then, the caller that started both aborts both (compile/compilers.ts).
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";

/** Words of the bell: they count the messages of the leader and of the helper. */
const BELL_LEADER = 0;
const BELL_HELPER = 1;
const BELL_WORDS = 2;

/**
 * One end of the link between leader and helper. When it is sent to a thread, its port must be
 * transferred.
 */
export interface WorkLink {
  readonly port: MessagePort;
  readonly bell: Int32Array;
}

export function createWorkLinks(): { readonly leader: WorkLink; readonly helper: WorkLink } {
  const bell = new Int32Array(new SharedArrayBuffer(BELL_WORDS * 4));
  const { port1, port2 } = new MessageChannel();
  return { leader: { port: port1, bell }, helper: { port: port2, bell } };
}

interface Task {
  readonly work: unknown;
  readonly parts: number;
  /** One word: the number of the next part. */
  readonly counter: Int32Array;
}

interface PartDone {
  readonly part: number;
  readonly result?: unknown;
  readonly error?: unknown;
}

/** Does one part of a piece of work. Its result must be fit for `postMessage`. */
export type DoPart<W, R> = (work: W, part: number) => R;

/**
 * Does all parts of `work`, together with the helper if there is one. Returns the results in order.
 */
export function doParts<W, R>(
  link: WorkLink | null,
  work: W,
  parts: number,
  doPart: DoPart<W, R>,
): readonly R[] {
  const results = new Array<R>(parts);
  if (link === null || parts < 2) {
    for (let part = 0; part < parts; part += 1) results[part] = doPart(work, part);
    return results;
  }

  const counter = new Int32Array(new SharedArrayBuffer(4));
  const task: Task = { work, parts, counter };
  link.port.postMessage(task);
  ringBell(link, BELL_LEADER);

  let missing = parts;
  for (let part = takeNextPart(counter); part < parts; part = takeNextPart(counter)) {
    results[part] = doPart(work, part);
    missing -= 1;
  }

  // The counter is used up. The parts still missing are with the helper.
  while (missing > 0) {
    const { part, result, error } = waitForMessage(link, BELL_HELPER) as PartDone;
    if (error !== undefined) throw error;
    results[part] = result as R;
    missing -= 1;
  }
  return results;
}

export function dismissHelper(link: WorkLink): void {
  link.port.postMessage(null);
  ringBell(link, BELL_LEADER);
}

export function assistLeader<W, R>(link: WorkLink, doPart: DoPart<W, R>): void {
  for (;;) {
    const task = waitForMessage(link, BELL_LEADER) as Task | null;
    if (task === null) return;
    const { work, parts, counter } = task;
    for (let part = takeNextPart(counter); part < parts; part = takeNextPart(counter)) {
      let done: PartDone;
      try {
        done = { part, result: doPart(work as W, part) };
      } catch (error) {
        done = { part, error };
      }
      link.port.postMessage(done);
      ringBell(link, BELL_HELPER);
    }
  }
}

/**
 * Returns the number before the addition. A number beyond the last part means that none is left.
 */
function takeNextPart(counter: Int32Array): number {
  return Atomics.add(counter, 0, 1);
}

function ringBell({ bell }: WorkLink, bellWord: number): void {
  Atomics.add(bell, bellWord, 1);
  Atomics.notify(bell, bellWord);
}

/**
 * Blocks until the other side has sent a message. The bell is read first, so that no ring is
 * missed.
 */
function waitForMessage({ port, bell }: WorkLink, bellWord: number): unknown {
  for (;;) {
    const ringCount = Atomics.load(bell, bellWord);
    const received = receiveMessageOnPort(port);
    if (received !== undefined) return received.message;
    Atomics.wait(bell, bellWord, ringCount);
  }
}
