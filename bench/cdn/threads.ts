// SPDX-License-Identifier: Apache-2.0
/**
 * What a second thread costs the first: nanoseconds of the native kernel for a query of the CDN, with one
 * thread and with two that share their memories as in a server. Counters and sampling are always on.
 *
 *     node bench/cdn/threads.ts [rounds]
 *
 * There are no sockets, so that two processors are enough. The only memory that two threads write is that of
 * the rate limits; the side with separate buckets shows how much of a difference is the machine's own.
 */
import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { mixHash } from "../../src/base/common/hash.ts";
import { LIMIT_MODE_DRY } from "../../src/base/layout/gen/enums.ts";
import * as slot from "../../src/base/layout/gen/slab.ts";
import { BATCH_MAX } from "../../src/base/layout/limits.ts";
import {
  counterBlock,
  countPlanMemoryRows,
  mapMemory,
  type SharedMemory,
} from "../../src/runtime/dataplane/memory.ts";
import { loadNative } from "../../src/runtime/dataplane/native.ts";
import { createNativeKernel } from "../../src/runtime/dataplane/native-kernel.ts";
import { createSampler } from "../../src/runtime/dataplane/overload.ts";
import { limitsOff, settingsOff, writeSettings } from "../../src/runtime/dataplane/settings.ts";
import { UDP_SLOT_STRIDE } from "../../src/serving/answer/kernel.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { createSlab } from "../../test/support/kernel/traffic.ts";
import { cdnWorld, SMALL_CDN_NAMES } from "../../test/support/steering/cdn-world.ts";
import { compareRounds, intervalText } from "../compare/ratio.ts";
import { queryOf } from "../load/questions.ts";
import { interleave, median, round, storeResults, tableText } from "../support/kit.ts";
import { cdnQuestions } from "./workload.ts";

const TURN_MS = 25;
const QUESTIONS = 20_000;

interface Turn {
  readonly clients: number;
  readonly sharesBuckets: boolean;
}

/** Answers each turn with its nanoseconds for a query. */
function serveTurns({ shared, reader }: { shared: SharedMemory; reader: number }): void {
  const { addon } = loadNative();
  if (addon === null) throw new Error("the addon is not built");
  const memory = mapMemory(shared);
  const own = {
    counters: counterBlock(shared, reader),
    planRows: countPlanMemoryRows(shared.plans),
  };
  const kernelWith = (limits: Int32Array) =>
    createNativeKernel(addon, { ...memory, ...own, limits }, { udpSizeMax: 1232, worker: reader });
  const [sharing, apart] = [kernelWith(memory.limits), kernelWith(memory.limits.slice())];
  const sample = createSampler(memory.overload, reader);
  const queries = [...cdnQuestions(QUESTIONS, SMALL_CDN_NAMES)].map(queryOf);
  const [slab, root] = [createSlab(), currentRoot(memory.control)];
  let next = reader * (QUESTIONS >> 1);
  const fill = (clients: number, now: number): void => {
    for (let at = 0; at < BATCH_MAX * UDP_SLOT_STRIDE; at += UDP_SLOT_STRIDE, next += 1) {
      const query = queries[next % QUESTIONS]!;
      slab.u8.set(query, at + slot.PACKET_SLOT_SIZE);
      slab.u32[(at + slot.PACKET_SLOT_SIZE_IN) >> 2] = query.length;
      slab.u32[(at + slot.PACKET_SLOT_CLIENT) >> 2] = mixHash(1 + (next % clients));
      slab.u32[(at + slot.PACKET_SLOT_NOW_MS) >> 2] = now;
    }
  };
  parentPort!.on("message", ({ clients, sharesBuckets }: Turn) => {
    const times: number[] = [];
    for (const end = performance.now() + TURN_MS; performance.now() < end; ) {
      fill(clients, Date.now());
      const before = performance.now();
      (sharesBuckets ? sharing : apart).answerBatch(root, slab.u8, 0, UDP_SLOT_STRIDE, BATCH_MAX);
      sample(slab, 0);
      times.push(performance.now() - before);
    }
    parentPort!.postMessage((median(times) * 1e6) / BATCH_MAX);
  });
}

/** Both limits count, and drop nothing: a dropped query would be cheaper. */
const MANY = 1_000_000;
const LIMITS = {
  ...limitsOff,
  ...{ answerMode: LIMIT_MODE_DRY, answersPerSecond: MANY, answersAtOnce: MANY },
  ...{ requestMode: LIMIT_MODE_DRY, requestsPerAddress: MANY, requestsPerNetwork: MANY },
};
const CASES = [
  { name: "no rate limits", limits: limitsOff, clients: 10_000 },
  { name: "rate limits, 10,000 resolvers", limits: LIMITS, clients: 10_000 },
  { name: "rate limits, 10 resolvers", limits: LIMITS, clients: 10 },
];

async function measure(rounds: number): Promise<void> {
  const { shared, settings } = cdnWorld().memory;
  const threads = [0, 1].map(
    (reader) => new Worker(import.meta.filename, { workerData: { shared, reader } }),
  );
  const take = async (count: number, turn: Turn): Promise<number> => {
    const replies = threads.slice(0, count).map(async (thread) => {
      thread.postMessage(turn);
      return ((await once(thread, "message")) as [number])[0];
    });
    return median(await Promise.all(replies));
  };
  const rows: (string | number)[][] = [];
  for (const { name, limits, clients } of CASES) {
    writeSettings(settings, {
      ...settingsOff,
      limits,
      cookieSecrets: [new Uint8Array(16).fill(1)],
    });
    const sides = {
      one: () => take(1, { clients, sharesBuckets: true }),
      two: () => take(2, { clients, sharesBuckets: true }),
      apart: () => take(2, { clients, sharesBuckets: false }),
    };
    await interleave(sides, 4);
    const { one, two, apart } = await interleave(sides, rounds);
    const cells = [two!, apart!].map((base) => {
      const ratio = compareRounds({ name, unit: "ns", base, head: one! });
      return `${round(ratio.baseMedian)} (${intervalText(ratio)})`;
    });
    rows.push([name, round(median(one!)), ...cells]);
  }
  await Promise.all(threads.map((thread) => thread.terminate()));
  const head = ["", "one thread", "each of two", "the same with separate buckets"];
  const table = { title: "ns for a query", head, rows };
  console.log(tableText(table));
  storeResults("threads", `node bench/cdn/threads.ts ${rounds}`, { tables: [table] });
}

if (isMainThread) await measure(Number(process.argv[2] ?? 100));
else serveTurns(workerData);
