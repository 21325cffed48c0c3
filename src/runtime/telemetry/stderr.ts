// SPDX-License-Identifier: Apache-2.0
/**
 * Writes to stderr from any thread, and never waits or throws: failover must not depend on the
 * disk of the log, or on its reader.
 *
 * A line is written at once, so a thread that dies does not lose its last lines. While a pipe is
 * full, lines wait in a bounded queue. Lines that do not fit there, or that the system refuses, are
 * dropped and counted.
 */
import { constants, fstatSync, openSync, writeSync } from "node:fs";
import { addPriorities, isJournal } from "../../base/common/journal.ts";
import { countFailure } from "./failure-counts.ts";

const STDERR = 2;
/** For each thread. It holds some thousand lines, more than a reload of many zones writes. */
const QUEUE_OCTETS_MAX = 1 << 20;
const RETRY_MS = 50;
/** A slow reader gets this long for the last lines of a thread. */
const LAST_LINES_MS = 250;

/** Writes a part of `octets` and returns its size, or throws as `writeSync` does. */
export type WriteSome = (octets: Uint8Array) => number;

export interface LineWriter {
  write(line: string): void;
  /** Waits a moment for the lines in the queue; for a thread that ends. */
  finish(): void;
}

let stderr: LineWriter | undefined;
let thread = "main";

export function nameThread(name: string): void {
  thread = name;
}

export function writeStderr(line: string): void {
  if (stderr === undefined) {
    stderr = createLineWriter(openStderr(), writesToJournal());
    process.once("exit", stderr.finish);
  }
  stderr.write(line);
}

/** A line as log.ts writes it, for code that does not load that file. */
export function logLine(level: "warn" | "error", fields: object, msg: string): string {
  return `${JSON.stringify({ level, time: new Date().toISOString(), thread, ...fields, msg })}\n`;
}

/** With `hasPriorities`, lines get the priority prefixes of the systemd journal. */
export function createLineWriter(writeSome: WriteSome, hasPriorities = false): LineWriter {
  const queue: Uint8Array[] = [];
  let queuedOctets = 0;
  let unreportedDrops = 0;
  /** The output ends in the middle of a line. */
  let isMidLine = false;
  let retryTimer: NodeJS.Timeout | undefined;

  const push = (text: string): void => {
    const octets = Buffer.from(hasPriorities ? addPriorities(text) : text);
    queue.push(octets);
    queuedOctets += octets.length;
  };

  const drop = (count: number): void => {
    unreportedDrops += count;
    countFailure("droppedLines", count);
  };

  const dropQueue = (): void => {
    drop(queue.splice(0).length);
    queuedOctets = 0;
  };

  // Writes as much of the queue as possible. A full pipe (EAGAIN) is tried again later. Any other
  // error drops the queue.
  const flush = (): void => {
    clearTimeout(retryTimer);
    try {
      for (let first = queue[0]; first !== undefined; first = queue[0]) {
        const size = writeSome(first);
        queuedOctets -= size;
        isMidLine = size < first.length;
        if (isMidLine) queue[0] = first.subarray(size);
        else queue.shift();
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") dropQueue();
      else retryTimer = setTimeout(flush, RETRY_MS).unref();
    }
  };

  return {
    write(line) {
      if (queuedOctets > QUEUE_OCTETS_MAX) flush();
      if (queuedOctets > QUEUE_OCTETS_MAX) return drop(1);

      // If a full disk has cut off the previous line, end that first.
      push(isMidLine && queue.length === 0 ? `\n${line}` : line);
      const dropped = unreportedDrops;
      flush();

      // Report earlier drops once writing works again: this line was written completely, and caused
      // no new drop.
      if (dropped === 0 || unreportedDrops > dropped || queue.length > 0) return;
      unreportedDrops = 0;
      push(logLine("warn", { dropped }, "log lines were dropped"));
      flush();
    },
    finish() {
      const deadline = performance.now() + LAST_LINES_MS;
      const sleepWord = new Int32Array(new SharedArrayBuffer(4));
      for (flush(); queue.length > 0 && performance.now() < deadline; flush()) {
        // Sleeps for 5 ms without the event loop, which no longer runs. Nothing changes the word.
        Atomics.wait(sleepWord, 0, 0, 5);
      }
      dropQueue();
    },
  };
}

function writesToJournal(): boolean {
  try {
    return isJournal(process.env["JOURNAL_STREAM"], fstatSync(STDERR));
  } catch {
    return false;
  }
}

function openStderr(): WriteSome {
  try {
    const stat = fstatSync(STDERR);
    if (stat.isFIFO() || stat.isSocket()) return openPipe();
    if (stat.isCharacterDevice()) {
      // A terminal can be suspended. Reopening it gives a non-blocking descriptor without affecting
      // the shell's.
      const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants;
      const terminal = openSync(`/proc/self/fd/${STDERR}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
      return (octets) => writeSync(terminal, octets);
    }
  } catch {
    // Fall back to writing it like a file.
  }
  return (octets) => writeSync(STDERR, octets);
}

interface PipeHandle {
  setBlocking(isBlocking: boolean): void;
}

/**
 * Writes to a pipe without blocking. All processes that have the pipe share its blocking mode, and
 * Node.js resets that when it starts a child or exits, as in an upgrade. So the mode is set before
 * each write. Only the undocumented `_handle` can do that, and logging must work without it too.
 */
function openPipe(): WriteSome {
  const { Socket } = process.getBuiltinModule("node:net");
  const socket = new Socket({ fd: STDERR, readable: false, writable: true }).unref();
  return (octets) => {
    (socket as unknown as { readonly _handle?: Partial<PipeHandle> })._handle?.setBlocking?.(false);
    return writeSync(STDERR, octets);
  };
}
