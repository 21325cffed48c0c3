// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the parts of the transfer thread, which handles requests that need more than the table.
 *
 * It is a separate thread because a transfer takes seconds and an answer microseconds, and because
 * its state (keys, journals, queues) must exist only once. It reads the table like the threads that
 * answer, but only this thread may stay in an old epoch for a while: replaced data is not
 * overwritten until it has computed the difference.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { MessagePort } from "node:worker_threads";
import { Breach } from "../../src/base/assert.ts";
import { changesOf, withChanges } from "../../src/base/sorted-list.ts";
import type { ChangeResult } from "../../src/control/documents.ts";
import { counterBlock, mapMemory } from "../../src/dataplane/memory.ts";
import type {
  TransferAction,
  TransferOrder,
  TransferWanted,
  WantedZone,
} from "../../src/dataplane/transfer-link.ts";
import { Type } from "../../src/dns/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../src/dns/names.ts";
import { TsigError, type TsigKey } from "../../src/dns/tsig.ts";
import { createForwarder } from "../../src/features/resolve/forwarder.ts";
import { createNotifier, type Notifier } from "../../src/features/transfers/notifier.ts";
import { createNotifyHandler } from "../../src/features/transfers/notify-in.ts";
import { createOutgoing } from "../../src/features/transfers/out.ts";
import { createSecondaries } from "../../src/features/transfers/secondaries.ts";
import { createZoneVersions } from "../../src/features/transfers/zone-versions.ts";
import { createUpdates, type Updates } from "../../src/features/zones/update-in.ts";
import {
  COUNTER_TSIG_BAD_KEY,
  COUNTER_TSIG_BAD_SIG,
  COUNTER_TSIG_BAD_TIME,
  COUNTER_TSIG_BAD_TRUNC,
  COUNTER_TSIG_MALFORMED,
} from "../../src/layout/gen/counters.ts";
import { apexOf } from "../../src/resource/changes.ts";
import type { Remote } from "../../src/resource/types.ts";
import { createLog, type Log } from "../../src/telemetry/log.ts";
import type { TransferCommand, TransferData, TransferMessage } from "../../src/threads/messages.ts";
import type { TransferContext, WantedChanges } from "../../src/threads/transfer/context.ts";
import { createQuestions } from "../../src/threads/transfer/questions.ts";
import { createReaders } from "../../src/threads/transfer/readers.ts";
import { createReplyEdns } from "../../src/threads/transfer/reply-edns.ts";
import {
  type Asked,
  createRequestHandler,
  type Handler,
} from "../../src/threads/transfer/requests.ts";
import { createQueryHandler } from "../../src/threads/transfer/signed-query.ts";
import type { SlowHandler } from "../../src/threads/transfer/slow-jobs.ts";
import { createTableWatch } from "../../src/threads/transfer/table-watch.ts";

const BAD_SIGNATURES: Readonly<Record<number, number>> = {
  [TsigError.BADKEY]: COUNTER_TSIG_BAD_KEY,
  [TsigError.BADSIG]: COUNTER_TSIG_BAD_SIG,
  [TsigError.BADTIME]: COUNTER_TSIG_BAD_TIME,
  [TsigError.BADTRUNC]: COUNTER_TSIG_BAD_TRUNC,
};

/**
 * Requests wait so long for a configuration, and get SERVFAIL from then on. It counts from the first
 * order of the control thread, whose start may take longer than this on a busy machine.
 */
const CONFIGURED_MS_MAX = 4000;

const FINISH_POLL_MS = 10;

const NOTHING: TransferWanted = { keys: [], remotes: [], zones: [] };

/** Runs until told to stop. */
export async function runTransfer(
  data: TransferData,
  post: (message: TransferMessage) => void,
  onCommand: (handle: (command: TransferCommand) => void) => void,
): Promise<void> {
  const memory = mapMemory(data.memory);
  const log = createLog({ thread: "transfer", level: data.logLevel });
  const counters = counterBlock(data.memory, data.reader);
  let wanted = NOTHING;
  const configured = Promise.withResolvers<void>();
  let keys = new Map<string, TsigKey>();
  const zones = new Map<string, WantedZone>();
  let remotes = new Map<string, Remote>();
  const link: { control: MessagePort | null } = { control: null };
  const questions = createQuestions(() => link.control);
  const context: TransferContext = {
    memory,
    log,
    watch: createTableWatch(memory.control, data.reader),
    stateFolder: data.stateFolder,
    udpSizeMax: data.udpSizeMax,
    wanted: () => wanted,
    zoneOf: (apex) => zones.get(apex),
    remoteOf: (id) => remotes.get(id),
    keyOf: (name) => keys.get(nameToText(name)) ?? null,
    count: (counter, by = 1) => {
      counters[counter] = counters[counter]! + by;
    },
    ...questions.asked,
    report: (report) => link.control?.postMessage(report),
  };
  const secondaries = createSecondaries(context, (id) => {
    const name = wanted.keys.find((one) => one.id === id)?.name;
    return name === undefined ? null : (keys.get(name) ?? null);
  });
  const notifier = createNotifier(context);
  const versions = createZoneVersions(context, notifier.announce);
  const query = createQueryHandler(
    memory,
    counters,
    data.udpSizeMax,
    context.watch,
    secondaries.expireOf,
  );
  const updates = createUpdates(context);
  const work = createWork();
  const handleRequest = createRequestHandler({
    handlers: {
      transfer: work.counted(createOutgoing(context, versions, secondaries.expireOf)),
      notify: work.counted(createNotifyHandler(context, secondaries)),
      update: work.counted(updates.handle),
      query: createForwarder(context, work.counted(reportingNames(context, query))),
    },
    ednsOf: createReplyEdns(memory, counters, data.udpSizeMax),
    keyOf: context.keyOf,
    nowSecs,
    udpSizeMax: data.udpSizeMax,
    onBadSignature: (error) => {
      context.count(BAD_SIGNATURES[error] ?? COUNTER_TSIG_MALFORMED);
    },
  });

  // Before the first configuration no key is known and no zone: what comes earlier waits for it.
  const waited = configured.promise;
  const inTime: SlowHandler = async (job) => {
    await waited;
    if (wanted === NOTHING) throw new Error("no configuration yet");
    if (!job.isGone()) await handleRequest(job);
  };
  const change = work.counted(async (order: ChangeOrder) => {
    await waited;
    await changeZone(context, updates, order);
  });

  const followers = [versions, notifier, secondaries, updates];
  const onZone = (apex: string, action: TransferAction): void => {
    if (action === "flush") context.report({ kind: "flushed", apex, reason: updates.flush(apex) });
    else if (action !== "notify") secondaries.ask(apex, action === "retransfer");
    else notifyOf(apex, versions.serialOf(apex), notifier);
  };
  const onOrder = (order: TransferOrder): void => {
    if (order.kind === "checked" || order.kind === "base" || order.kind === "served") {
      return void questions.answered(order);
    }
    if (order.kind === "wanted" || order.kind === "wanted-zones") {
      const changes = zoneChangesOf(order, wanted);
      wanted = wantedAfter(order, wanted);
      keys = keysOf(wanted);
      for (const apex of changes.removed) zones.delete(apex);
      for (const zone of changes.put) zones.set(zone.apex, zone);
      remotes = new Map(wanted.remotes.map((remote) => [remote.id, remote]));
      for (const one of followers) guard(log, () => one.wanted(changes));
      readers.wanted(wanted.zones);
      configured.resolve();
    } else if (order.kind === "refused") updates.refused(order.apex);
    else if (order.kind === "forget") secondaries.forget(order.files);
    else if (order.kind === "zone") onZone(order.apex, order.action);
    else if (order.kind === "change") void change(order);
    else for (const one of [versions, updates]) guard(log, one.published);
    context.report({ kind: "seen" });
  };
  const onControl = (port: MessagePort): void => {
    link.control?.close();
    questions.forsake();
    link.control = port;
    port.once("message", () => setTimeout(configured.resolve, CONFIGURED_MS_MAX).unref());
    port.on("message", (order: TransferOrder) => guard(log, () => onOrder(order)));
    port.on("close", () => {
      if (link.control !== port) return;
      link.control = null;
      questions.forsake();
    });
  };

  const readers = createReaders(inTime, log);
  const leave = async (finishMs: number): Promise<void> => {
    await work.finish(finishMs);
    for (const one of [secondaries, notifier]) one.close();
    context.watch.release();
  };
  await new Promise<void>((resolve) => {
    onCommand((command) => {
      if (command.kind === "control") onControl(command.port);
      else if (command.kind === "slow") readers.connect(command.name, command.port);
      else if (command.kind === "drain") void lookFor(readers.haveEnded, command.ms).then(resolve);
      else {
        const forwards = command.finishMs !== undefined && wanted.zones.some((one) => one.forward);
        void leave(command.finishMs ?? 0).then(forwards ? () => post({ kind: "left" }) : resolve);
      }
    });
    post({ kind: "ready" });
  });
  readers.close();
  link.control?.close();
}

/** A restart would meet the same error, and would end the transfers of all other zones. */
function guard(log: Log, work: () => void): void {
  try {
    work();
  } catch (error) {
    if (error instanceof Breach) throw error;
    log.error({ err: error }, "an order to the transfer thread failed");
  }
}

/** The same handler; control hears of the names of browsers. */
function reportingNames(context: TransferContext, handle: Handler): Handler {
  return (asked) => {
    reportName(context, asked);
    return handle(asked);
  };
}

/** What is neither signed nor about a SOA came for a name below the agent domain (src/answer/judge.ts). */
function reportName({ report }: TransferContext, { key, message, job }: Asked): void {
  const [question] = message.questions;
  if (key !== null || question === undefined || question.type === Type.SOA) return;
  const [name = ""] = nameToText(lowerName(question.name)).split(".");
  const { client, family } = job.request;
  report({ kind: "name-asked", name, client: client.slice(0, family === 4 ? 4 : 16) });
}

function notifyOf(apex: string, serial: number | null, { announce }: Notifier): void {
  if (serial !== null) announce(apex, serial);
}

/** Requests under way, without those that are forwarded: these write nothing. */
interface Work {
  /** The same function; each call counts until it is settled. After `finish` it does nothing for ever. */
  counted<T>(run: (request: T) => Promise<void>): (request: T) => Promise<void>;
  /** Resolves when none is left, or after that time. */
  finish(ms: number): Promise<void>;
}

function createWork(): Work {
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
      await lookFor(() => running === 0, ms);
      isOver = true;
    },
  };
}

/** Resolves when it is so, or after that time. */
async function lookFor(isSo: () => boolean, ms: number): Promise<void> {
  for (const until = performance.now() + ms; !isSo() && performance.now() < until; ) {
    await sleep(FINISH_POLL_MS);
  }
}

type ChangeOrder = Extract<TransferOrder, { kind: "change" }>;

async function changeZone(
  { log, report }: TransferContext,
  updates: Updates,
  { id, apex, change }: ChangeOrder,
): Promise<void> {
  const result = await updates.change(apex, change).catch((error: unknown): ChangeResult => {
    log.error({ err: error }, "a change over the API failed");
    return { outcome: "unavailable", reason: "an internal error occurred", serial: 0 };
  });
  report({ kind: "changed", id, result });
}

function nowSecs(): number {
  return Math.floor(Date.now() / 1000);
}

function keysOf({ keys }: TransferWanted): Map<string, TsigKey> {
  return new Map(
    keys.map(({ name, algorithm, secret }) => [
      name,
      { name: nameFromText(name)!, algorithm, secret },
    ]),
  );
}

type WantedOrder = Extract<TransferOrder, { readonly kind: "wanted" | "wanted-zones" }>;

function zoneChangesOf(order: WantedOrder, before: TransferWanted): WantedChanges {
  if (order.kind === "wanted-zones") return { ...order.changes, isWhole: false };
  const { zones } = order.wanted;
  return { removed: changesOf(before.zones, zones, apexOf).removed, put: zones, isWhole: true };
}

function wantedAfter(order: WantedOrder, before: TransferWanted): TransferWanted {
  if (order.kind === "wanted") return order.wanted;
  return { ...before, zones: withChanges(before.zones, order.changes, apexOf) };
}
