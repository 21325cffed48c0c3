// SPDX-License-Identifier: Apache-2.0
/**
 * Receives the orders of the control thread, and passes each to its part of the transfer thread.
 */
import type { MessagePort } from "node:worker_threads";
import { Breach } from "../../src/base/common/assert.ts";
import { reasonOf } from "../../src/base/common/reason.ts";
import type { TransferAction, TransferOrder } from "../../src/runtime/dataplane/transfer-link.ts";
import type { Log } from "../../src/runtime/telemetry/log.ts";
import type { TransferContext, WantedChanges } from "../../src/runtime/threads/transfer/context.ts";
import type { ChangeResult } from "../../src/state/documents/documents.ts";
import type { Thread } from "./thread.ts";

/**
 * How long requests wait for a configuration before they get SERVFAIL. It counts from the first
 * order of the control thread, whose start may take longer than this on a busy machine.
 */
const CONFIGURED_MS_MAX = 4000;

/** A restarted control thread replaces the previous one. */
export function connectControl(thread: Thread, port: MessagePort): void {
  const { context, link, questions, configured } = thread;
  link.control?.close();
  // Requests to the previous control thread get no answer any more.
  questions.forsake();
  link.control = port;

  port.once("message", () => setTimeout(configured.resolve, CONFIGURED_MS_MAX).unref());
  port.on("message", (order: TransferOrder) =>
    runGuarded(context.log, () => handleOrder(thread, order)),
  );
  port.on("close", () => {
    if (link.control !== port) return;
    link.control = null;
    questions.forsake();
  });
}

function handleOrder(thread: Thread, order: TransferOrder): void {
  const { context, questions, secondaries, versions, work } = thread;
  switch (order.kind) {
    // Replies to this thread's own requests, and the orders of the store, are not acknowledged.
    case "checked":
    case "basis":
    case "served":
      questions.answered(order);
      return;
    case "store-progress":
      context.storeLog.progressed(order.progress);
      return;
    case "store-call":
      void work.counted<typeof order>((call) => callStore(context, call))(order);
      return;

    case "wanted":
    case "wanted-zones":
      configure(thread, thread.state.apply(order));
      break;
    case "forget":
      secondaries.forget(order.files);
      break;
    case "notified":
      secondaries.wake(order.zones);
      break;
    case "zone":
      actOnZone(thread, order.apex, order.action);
      break;
    case "change":
      void work.counted<typeof order>((change) => changeZone(thread, change))(order);
      break;
    case "published":
      runGuarded(context.log, versions.published);
      break;
  }
  context.report({ kind: "seen" });
}

function configure(thread: Thread, changes: WantedChanges): void {
  const { context, versions, notifier, serialWatch, secondaries, forwarder } = thread;
  for (const part of [forwarder, versions, notifier, serialWatch, secondaries])
    runGuarded(context.log, () => part.wanted(changes));
  thread.readers.wanted(changes);
  thread.configured.resolve();
}

/** Does what an operator asks for one zone. */
function actOnZone(thread: Thread, apex: string, action: TransferAction): void {
  const { context, secondaries, versions, notifier, work } = thread;
  switch (action) {
    case "flush":
      void work.counted<string>((zone) => flushUpdates(thread, zone))(apex);
      break;
    case "report": {
      const exchange = {
        notified: notifier.resultsOf(apex),
        sent: thread.sentLog.of(apex),
        checked: thread.serialWatch.resultsOf(apex),
      };
      context.report({ kind: "exchange", apex, exchange });
      break;
    }
    case "refresh":
    case "retransfer":
      secondaries.ask(apex, action === "retransfer");
      break;
    case "notify": {
      const serial = versions.serialOf(apex);
      if (serial !== null) notifier.announce(apex, serial);
      break;
    }
  }
}

async function flushUpdates({ context, updates }: Thread, apex: string): Promise<void> {
  context.report({ kind: "flushed", apex, reason: await updates.flush(apex) });
}

async function changeZone(
  { context: { log, report }, updates, configured }: Thread,
  { id, apex, change }: Extract<TransferOrder, { kind: "change" }>,
): Promise<void> {
  await configured.promise;
  const result = await updates.change(apex, change).catch((error: unknown): ChangeResult => {
    log.error({ err: error }, "a change over the API failed");
    return { outcome: "unavailable", reason: "an internal error occurred", serial: 0 };
  });
  report({ kind: "changed", id, result });
}

async function callStore(
  { storeLog, report }: TransferContext,
  { id, call }: Extract<TransferOrder, { kind: "store-call" }>,
): Promise<void> {
  const run = (): Promise<unknown> => {
    if (call.method === "confirm") return storeLog.confirm();
    return call.method === "submit"
      ? storeLog.submit(call.transaction)
      : storeLog.served(call.change);
  };
  try {
    report({ kind: "store-returned", id, value: await run(), error: "" });
  } catch (error) {
    report({ kind: "store-returned", id, value: null, error: reasonOf(error) });
  }
}

/**
 * Logs an error of `work` and goes on, unless it is a breach (a failed assertion). A restart would
 * meet the same error, and would end the transfers of all other zones.
 */
function runGuarded(log: Log, work: () => void): void {
  try {
    work();
  } catch (error) {
    if (error instanceof Breach) throw error;
    log.error({ err: error }, "a request to the transfer thread failed");
  }
}
