// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the control thread: its start, ticks (periodic work), commands and stop. It compiles the
 * configuration into the table, the shared memory from which queries are answered. host.ts connects
 * its parts, and the features add theirs as services (src/reconciler/service-host/service.ts). The
 * "plans" decide which endpoints get traffic. The failover thread writes them once they are "handed
 * over", and this thread until then.
 *
 * A restart of this thread costs no query: it finds the table in memory and continues from it. It
 * compiles the configuration again, and equal segments keep their places.
 */

import { existsSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { join } from "node:path";
import type { MessagePort } from "node:worker_threads";
import { service as apiService, createControlView } from "../../src/app/api/service.ts";
import { collectOnDemand } from "../../src/base/system/budget/collect.ts";
import { collectAfterBursts, collectWhenCalm } from "../../src/base/system/garbage.ts";
import {
  lowerEnginePriority,
  lowerThreadPriority,
  NICE_CONTROL,
  readOwnTaskId,
} from "../../src/base/system/priority.ts";
import { withTimeout } from "../../src/base/system/timeout.ts";
import { services as featureServices } from "../../src/features/gen/service.ts";
import { migrationService } from "../../src/migrations/service.ts";
import { CATCH_UP_MS_MAX } from "../../src/reconciler/reload/table-voucher.ts";
import {
  hasSteering,
  loadNeededServices,
} from "../../src/reconciler/service-host/create-services.ts";
import { RULES_NAME } from "../../src/reconciler/service-host/saved-steering.ts";
import {
  defineService,
  type Host,
  type ThreadEntries,
} from "../../src/reconciler/service-host/service.ts";
import { reloadAll, waitUntil } from "../../src/reconciler/service-host/settled.ts";
import { trimMemory } from "../../src/runtime/dataplane/spare-memory.ts";
import { TICK_MS } from "../../src/runtime/failover/runner.ts";
import type {
  ControlCommand,
  ControlData,
  KnownHealth,
} from "../../src/runtime/threads/messages.ts";
import type { ControlHost } from "./control-host.ts";
import { openHost } from "./host.ts";
import { createLifeSign } from "./life-sign.ts";
import { createTicks } from "./ticks.ts";

export { readFirstConfiguration } from "../../src/reconciler/reload/config-reader.ts";

/**
 * The longest time that the API waits for the first table. Its first request blocks this thread for longer than
 * a usual zone takes to compile, and would delay the first answer. Milliseconds.
 */
const API_AFTER_MS = 1000;

/** How long a start waits for the failover thread before it compiles. Milliseconds. */
const HANDOVER_MS_MAX = 5000;
/** After this silence the failover thread counts as hung. The main thread then restarts both. Milliseconds. */
const FAILOVER_SILENCE_MS_MAX = 10_000;

type OnCommand = (handle: (command: ControlCommand) => void) => void;

/** Runs until the main thread sends "stop". `post` sends to the main thread. */
export async function runControl(
  data: ControlData,
  entries: ThreadEntries,
  post: Host["post"],
  onCommand: OnCommand,
): Promise<void> {
  const ticks = createTicks();
  const tickService = defineService("ticks", () => ({ metrics: ticks.families }));
  const uses = { node: data.node, hasSteering: mayHaveSteering(data) };
  const features = await loadNeededServices(featureServices, uses);
  const knownHealth = await awaitHandBack(data.handBack);
  const host = openHost(
    { data, entries, post },
    [...features, migrationService, apiService, tickService],
    knownHealth,
  );
  const { services } = host;
  const { failover } = host.loop;

  failover.setProber(data.prober);
  const { takeCommands, handedOver } = deferCommands(host, onCommand);
  // The failover thread has been requested, but has not started yet.
  if (failover.isAwaited()) await withTimeout(handedOver, HANDOVER_MS_MAX, { ref: false });

  // Once there is a table, this thread lowers its priority in favour of the threads that answer queries.
  if (host.servesSaved) lowerThreadPriority(NICE_CONTROL);
  else {
    void host.firstTable.then(() => lowerThreadPriority(NICE_CONTROL)).then(lowerEnginePriority);
  }

  beginCompiling(host);
  // The main thread may now connect the transfer thread, although this one is not ready yet.
  post({ kind: "takes-transfers" });
  await withTimeout(host.firstTable, API_AFTER_MS);

  const sendHeartbeat = createLifeSign(host.memory.control, post);
  sendHeartbeat();
  // With a saved table the server answers even if a listener of the API is taken.
  const api = await services.get(apiService).open(createControlView(host), host.servesSaved);
  ticks.start(TICK_MS, () => {
    tick(host);
    if (failover.silentMs() < FAILOVER_SILENCE_MS_MAX) sendHeartbeat();
  });
  post({ kind: "ready", api: api.addresses, task: readOwnTaskId() });
  void catchUp(host).then(() => post({ kind: "caught-up" }));

  // The start leaves some 50 MiB of garbage, which a process that is busy with queries would never return.
  void host.firstTable.then(() => collectWhenCalm(releaseMemory));
  collectAfterBursts(releaseMemory);
  collectOnDemand(trimMemory);

  await new Promise<void>((stop) => {
    takeCommands((command) => {
      if (command.kind === "stop") stop();
      else if (command.kind === "reload") void host.reload(false);
      else if (command.kind === "vantages" || command.kind === "followed") failover.take(command);
      else if (command.kind === "store-changed") host.store.poll();
      else services.onCommand(command);
    });
  });

  ticks.stop();
  await close(host, api);
  post({ kind: "stopped", unsaved: host.unsaved() });
}

/** Services restore their state before the saved table or the first configuration is planned. */
function mayHaveSteering({ lastGood, node }: ControlData): boolean {
  // The configuration is not read yet, or is packed.
  if (lastGood === null || Array.isArray(lastGood)) return true;
  return hasSteering(lastGood.state) || existsSync(join(node.stateFolder, RULES_NAME));
}

function releaseMemory(): void {
  // Run from the sources, Node.js keeps the cached code of each module until it is flushed.
  flushCompileCache();
  trimMemory();
}

function beginCompiling({ data, files, configuration, saver }: ControlHost): void {
  configuration.readFirst();
  // From here on no change of a file is missed.
  files.configured();
  configuration.begin();
  // `isClaimed` is false if the state folder could not be written at the start. Until a save
  // succeeds, status and metrics show what is wrong with it.
  if (!data.isClaimed) saver.soon();
}

/**
 * Waits until a saved table that was behind has all that can be served (table-voucher.ts). Without a
 * configuration nothing will be compiled, so the table stays marked for the next start.
 */
async function catchUp({
  voucher,
  configuration,
  loop,
  saver,
  services,
}: ControlHost): Promise<void> {
  if (!voucher.isCatchingUp() || !configuration.state.isConfigured) return;

  // A lag with a reason has failed, and would not end.
  const isServed = (): boolean =>
    loop.serving.awaited() === null &&
    services.storeLags().every(({ reason }) => reason !== undefined);
  await waitUntil(isServed, { ms: CATCH_UP_MS_MAX, ref: false });
  voucher.caughtUp();
  saver.soon();
}

/**
 * After a restart of this thread alone: waits until the old failover thread has stopped writing plans, and
 * takes its health.
 */
async function awaitHandBack(port: MessagePort | undefined): Promise<KnownHealth | null> {
  if (port === undefined) return null;
  const knownHealth = await new Promise<KnownHealth | null>((resolve) => {
    port.once("message", resolve).once("close", () => resolve(null));
  });
  port.close();
  return knownHealth;
}

/**
 * Holds commands back until `takeCommands`. Those that connect threads pass, so that failover, NOTIFY and
 * UPDATE work at once.
 */
function deferCommands({ transfer, loop: { failover } }: Host, onCommand: OnCommand) {
  const queued: ControlCommand[] = [];
  const { promise: handedOver, resolve: onHandover } = Promise.withResolvers<void>();
  let dispatch = (command: ControlCommand): void => void queued.push(command);

  onCommand((command) => {
    if (command.kind === "transfer") transfer.connect(command.port);
    else if (command.kind === "prober") failover.setProber(command.port);
    else if (command.kind === "failover") onHandover(failover.handOver(command));
    else dispatch(command);
  });

  const takeCommands: OnCommand = (handle) => {
    dispatch = handle;
    for (const command of queued.splice(0)) handle(command);
  };
  return { takeCommands, handedOver };
}

function tick(host: ControlHost): void {
  const { configuration, loop, services, store, checkCatalogs, now } = host;
  // A server that joins a cluster holds back the cluster's files and store until its own data is
  // merged. `release` returns true once, when that hold ends.
  if (host.joining.release()) {
    // The cluster's files and rows are taken in one turn, so that no table has only one of them.
    void reloadAll(host);
    store.poll();
  }

  configuration.checkPeriods();
  // After the handover the failover thread has its own timer for the plans.
  loop.feed({ kind: loop.failover.isHandedOver() ? "publication-tick" : "tick", now: now() });
  services.tick();
  host.review.tick();

  // The message about a change of the store is lost if its thread dies, so the store is also polled.
  store.poll();
  // A member zone that is reset may have had no data in the table. Then no publication triggers this check.
  checkCatalogs();
}

async function close(
  { services, loop, transfer, files, saver, voucher, store }: ControlHost,
  api: { close(): Promise<void> },
): Promise<void> {
  services.stopping();
  // The loop closes first, so that a job that the stop interrupts does not count as a fault of its zone.
  const compilersEnd = loop.close();
  transfer.close();
  files.close();

  await api.close();
  await Promise.all([services.close(), compilersEnd]);
  await saver.close();
  voucher.release();
  store.close();
}
