// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the threads that answer queries, in the right order, and before all other threads (M1 of
 * supervisor.ts).
 *
 * The first TCP thread binds before the first UDP thread: a client that gets a truncated answer, or a
 * secondary that has read the serial, connects at once and must not be refused.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Worker } from "node:worker_threads";
import type { BoundAddress } from "../../../base/system/address.ts";
import { lowerEnginePriority } from "../../../base/system/priority.ts";
import { withTimeout } from "../../../base/system/timeout.ts";
import { CATCH_UP_MS_MAX, isSavedTableBehind } from "../../../reconciler/reload/table-voucher.ts";
import { reservePorts } from "../../../runtime/dataplane/reserve.ts";
import { publishTable, type TableRead } from "../../../runtime/dataplane/saved/saved.ts";
import { startSpareThread } from "../../../runtime/threads/entries.ts";
import type { SupervisedThreads } from "../../../runtime/threads/supervised-threads.ts";
import type { Listeners } from "../listeners.ts";
import { type Loading, verifySavedTable, withdrawSavedTable } from "../loading.ts";
import type { DaemonOptions } from "../options.ts";
import type { RaftThread } from "./cluster.ts";
import type { ControlThread } from "./control.ts";
import type { ReaderThreads } from "./readers.ts";

/**
 * Without a saved table there is nothing to answer at first, and starting all threads would take
 * the processors from the one that compiles the first table. So the other threads wait for that
 * table, but no longer than this.
 */
const OTHERS_AFTER_MS = 1000;

interface Threads {
  readonly readers: ReaderThreads;
  readonly supervised: SupervisedThreads;
  readonly control: Pick<ControlThread, "caughtUp">;
  readonly raft: Pick<RaftThread, "start">;
  /** Resolves when a table is in force. */
  readonly serving: Promise<void>;
}

export interface StartedReaders {
  readonly udp: readonly BoundAddress[];
  /** Resolves with the addresses of the stream threads when all other threads are up. */
  readonly others: Promise<Record<"tcp" | "tls" | "https" | "proxy", readonly BoundAddress[]>>;
}

/**
 * Starts the data plane, from the saved table if there is one. Resolves when the first thread
 * answers, and that table is verified or withdrawn. Without a saved table it resolves as soon as
 * the ports are known. `isTakingOver` is true in an upgrade, where the previous server answers
 * meanwhile. The order is: publish the saved table, start stream-0 and udp-0, and then verify the
 * table while the other threads start. With `mayAnswer`, no thread starts before that resolves
 * and, except in an upgrade, the table has all acknowledged changes.
 */
export async function startReaders(
  options: DaemonOptions,
  listeners: Listeners,
  loading: Loading,
  threads: Threads,
  isTakingOver: boolean,
  mayAnswer: Promise<unknown> | null,
): Promise<StartedReaders> {
  const { readers, serving, supervised } = threads;
  const { workers, streamWorkers } = options.node;
  const names = [...listThreadNames("udp", workers), ...listThreadNames("stream", streamWorkers)];
  readers.expect(names);
  const start = createStarter(options, listeners, readers);

  // The ports are chosen once for all threads, including those that are restarted. Placeholder
  // sockets hold them until the first thread of each kind has bound its own.
  const reserved = isTakingOver ? null : await reservePorts(listeners.addresses().udp);
  if (reserved !== null) listeners.usePorts("udp", reserved.addresses);

  const firstStream = takeSpareThread(options, "stream-0");
  const savedTable = await loading.read;
  // The header is null if there is no usable saved table.
  if (savedTable.header !== null) publishTable(loading.memory, savedTable.header);
  // While another program answers, there is time to verify the table first.
  if (isTakingOver) await verifyOrWithdraw(loading, savedTable, options);

  // The thread that has read the saved table becomes udp-0.
  const startFirst = (): Promise<void> => start("stream-0", firstStream);
  const isCurrent = isTakingOver
    ? mayAnswer
    : mayAnswer?.then(() => awaitAcknowledgedChanges(options, threads));
  const firstThreadsUp = (isCurrent?.then(startFirst) ?? startFirst())
    .finally(reserved?.releaseTcp)
    .then(supervised.throwIfStopping)
    .then(() => start("udp-0", loading.reader))
    .finally(reserved?.releaseUdp);
  const hasNothingToServe = mayAnswer !== null || (savedTable.header === null && !isTakingOver);
  // Once queries are answered, the helper threads of V8 and libuv get a lower priority.
  if (!hasNothingToServe) await firstThreadsUp.then(lowerEnginePriority);

  const verified = isTakingOver
    ? Promise.resolve()
    : verifyOrWithdraw(loading, savedTable, options);
  const othersMayStart = hasNothingToServe
    ? firstThreadsUp.then(() => withTimeout(serving, OTHERS_AFTER_MS))
    : nextTurn();

  const listBound = (role: keyof ReturnType<Listeners["addresses"]>): readonly BoundAddress[] =>
    listeners.addresses()[role].map(({ host, port }) => ({ host, port }));
  const others = othersMayStart.then(supervised.throwIfStopping).then(async () => {
    await startOthers(
      options,
      names.filter((name) => !name.endsWith("-0")),
      start,
    );
    return {
      tcp: listBound("udp"),
      tls: listBound("tls"),
      https: listBound("https"),
      proxy: listBound("proxy"),
    };
  });
  // This prevents an unhandled rejection. The caller gets the failure when it awaits `others`,
  // which may be later.
  others.catch(() => {});

  await verified;
  return { udp: listBound("udp"), others };
}

async function awaitAcknowledgedChanges(
  { node, log }: DaemonOptions,
  { control, raft }: Threads,
): Promise<void> {
  if (!isSavedTableBehind(node.stateFolder)) return;

  log.warn("the saved table may lack acknowledged changes; answers begin when they are compiled");
  // A server without keys gets its signed zones from the cluster.
  raft.start();
  await withTimeout(control.caughtUp, CATCH_UP_MS_MAX);
}

type ThreadStarter = (name: string, spare: Worker) => Promise<void>;

/**
 * Returns a function that gives a spare thread its work, and records the ports that it has bound,
 * which the next threads share.
 */
function createStarter(
  { entries }: DaemonOptions,
  listeners: Listeners,
  readers: ReaderThreads,
): ThreadStarter {
  const listen = () => listeners.addresses().udp;
  return async (name, spare) => {
    const index = Number(name.split("-")[1]);
    const { addresses, streams } = name.startsWith("udp")
      ? await readers.start(name, entries.udp, listen, { stream: index, spare })
      : await readers.start(name, entries.stream, listen, {
          stream: index,
          spare,
          streams: listeners.streams,
        });
    listeners.usePorts("udp", addresses);
    for (const role of ["tls", "https", "proxy"] as const)
      listeners.usePorts(role, streams?.[role] ?? []);
  };
}

/** The threads load in parallel, and then get their work one after the other. */
async function startOthers(
  options: DaemonOptions,
  names: readonly string[],
  start: ThreadStarter,
): Promise<void> {
  const spares = names.map((name) => takeSpareThread(options, name));
  try {
    for (const [i, name] of names.entries()) await start(name, spares[i]!);
  } catch (error) {
    for (const worker of spares) void worker.terminate();
    throw error;
  }
}

export function takeSpareThread({ entries, early = null }: DaemonOptions, name: string): Worker {
  return (
    early?.spare(name) ??
    startSpareThread(name.startsWith("udp") ? entries.udp : entries.stream, name)
  );
}

function listThreadNames(kind: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${kind}-${i}`);
}

async function verifyOrWithdraw(
  loading: Loading,
  read: TableRead,
  { entries, log }: DaemonOptions,
): Promise<void> {
  const { header } = read;
  const faults =
    header === null ? read.faults : await verifySavedTable(loading, header, entries.verifier);
  for (const { detail } of faults) log.warn(`the saved table is not used: ${detail}`);
  if (header === null) return;
  if (faults.length > 0) return withdrawSavedTable(loading, header);

  const { savedAtSecs } = header;
  const text = "serving the saved table until the configuration has been compiled";
  log.info({ savedAtSecs, octets: read.octets }, text);
}
