// SPDX-License-Identifier: Apache-2.0
/**
 * The life of the control thread: start, ticks, commands, stop. host.ts connects its parts, and the
 * features add theirs as services (src/service-host/service.ts).
 *
 * A restart of this thread costs no query: it finds the table in memory and continues from it. It
 * compiles the configuration again, and equal segments keep their places.
 */

import { flushCompileCache } from "node:module";
import { setTimeout as pause } from "node:timers/promises";
import type { MessagePort } from "node:worker_threads";
import { service as apiService, viewOf } from "../../src/api/service.ts";
import { trimMemory } from "../../src/dataplane/spare-memory.ts";
import { TICK_MS } from "../../src/failover/runner.ts";
import { services as featureServices } from "../../src/features/gen/service.ts";
import { defineService, type Host, type ThreadEntries } from "../../src/service-host/service.ts";
import { reloadAll } from "../../src/service-host/settled.ts";
import { collectAfterBursts, collectWhenCalm } from "../../src/system/garbage.ts";
import { engineGivesWay, giveWay, NICE_CONTROL, ownTask } from "../../src/system/priority.ts";
import type { ControlCommand, ControlData, KnownHealth } from "../../src/threads/messages.ts";
import { type ControlHost, openHost } from "./host.ts";
import { createLifeSign } from "./life-sign.ts";
import { createTicks } from "./ticks.ts";

export { readFirst } from "../../src/reload/config-reader.ts";

/**
 * The API's libraries take longer to load than a usual zone to compile, and meanwhile this thread
 * could not publish it: they wait for the first table, but no longer than this. Milliseconds.
 */
const API_AFTER_MS = 1000;

/** So long a start waits for the failover thread before it compiles. Milliseconds. */
const HANDOVER_MS_MAX = 5000;
/** After this silence the failover thread hangs. The main thread then restarts both. Milliseconds. */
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
  const known = await handedBack(data.handBack);
  const host = openHost(
    { data, entries, post },
    [...featureServices, apiService, tickService],
    known,
  );
  const {
    services,
    loop: { failover },
  } = host;

  failover.setProber(data.prober);
  const { takeCommands, handedOver } = deferCommands(host, onCommand);
  if (failover.isAwaited())
    await Promise.race([handedOver, pause(HANDOVER_MS_MAX, null, { ref: false })]);
  // With a table in force, this thread gives way to those that answer from it.
  if (host.servesSaved) giveWay(NICE_CONTROL);
  else {
    void host.firstTable.then(() => giveWay(NICE_CONTROL)).then(engineGivesWay);
  }
  beginCompiling(host);
  post({ kind: "takes-transfers" });
  await Promise.race([host.firstTable, pause(API_AFTER_MS)]);

  const showLife = createLifeSign(host.memory.control, post);
  showLife();
  // With a saved table the server answers even if a listener of the API is taken.
  const api = await services.get(apiService).open(viewOf(host), host.servesSaved);
  ticks.start(TICK_MS, () => {
    tick(host);
    if (failover.silentMs() < FAILOVER_SILENCE_MS_MAX) showLife();
  });
  post({ kind: "ready", api: api.addresses, task: ownTask() });
  // The start leaves some 50 MiB here. Once queries keep the process busy, they would stay.
  void host.firstTable.then(() => collectWhenCalm(releaseMemory));
  collectAfterBursts(releaseMemory);

  await new Promise<void>((stop) => {
    takeCommands((command) => {
      if (command.kind === "stop") stop();
      else if (command.kind === "reload") void host.reload();
      else if (command.kind === "vantages" || command.kind === "followed") failover.take(command);
      else if (command.kind === "store-changed") host.store.poll();
      else services.onCommand(command);
    });
  });

  ticks.stop();
  await close(host, api);
  post({ kind: "stopped", unsaved: host.unsaved() });
}

function releaseMemory(): void {
  // Node.js keeps the cached code of each module until it is flushed.
  flushCompileCache();
  trimMemory();
}

function beginCompiling({ data, files, configuration, saver }: ControlHost): void {
  configuration.readFirst();
  // From here on no change of a file is missed.
  files.configured();
  configuration.begin();
  // Until a save succeeds, status and metrics show what is wrong with the state folder.
  if (!data.isClaimed) saver.soon();
}

/** Resolves when a failover thread that has outlived the last control thread writes no more plans. */
async function handedBack(port: MessagePort | undefined): Promise<KnownHealth | null> {
  if (port === undefined) return null;
  const known = await new Promise<KnownHealth | null>((resolve) => {
    port.once("message", resolve).once("close", () => resolve(null));
  });
  port.close();
  return known;
}

/** Failover, NOTIFY and UPDATE do not wait for the API. Other commands do. */
function deferCommands({ transfer, loop: { failover } }: Host, onCommand: OnCommand) {
  const early: ControlCommand[] = [];
  const { promise: handedOver, resolve: onHandover } = Promise.withResolvers<void>();
  let take = (command: ControlCommand): void => void early.push(command);
  onCommand((command) => {
    if (command.kind === "transfer") transfer.connect(command.port);
    else if (command.kind === "prober") failover.setProber(command.port);
    else if (command.kind === "failover") onHandover(failover.handOver(command));
    else take(command);
  });
  const takeCommands: OnCommand = (handle) => {
    take = handle;
    for (const command of early.splice(0)) handle(command);
  };
  return { takeCommands, handedOver };
}

function tick(host: ControlHost): void {
  const { configuration, loop, services, store, checkCatalogs, now } = host;
  if (host.joining.release()) {
    // In one turn, so that no table has the one without the other.
    void reloadAll(host);
    store.poll();
  }
  configuration.checkPeriods();
  loop.feed({ kind: loop.failover.isHandedOver() ? "publication-tick" : "tick", now: now() });
  services.tick();
  host.review.tick();
  // A report of a change may be lost with its thread.
  store.poll();
  // A member that begins anew may have had nothing in the table whose end would be published.
  checkCatalogs();
}

async function close(
  { services, loop, transfer, files, saver, store }: ControlHost,
  api: { close(): Promise<void> },
): Promise<void> {
  services.stopping();
  // Before the rest: a job that is cut off from here on must not be taken for a fault of its zone.
  const compilersEnd = loop.close();
  transfer.close();
  files.close();
  await api.close();
  await Promise.all([services.close(), compilersEnd]);
  await saver.close();
  store.close();
}
