// SPDX-License-Identifier: Apache-2.0
/**
 * Creates and connects the parts of the control thread that all services use: configuration, loop,
 * watcher, saver, and the channel to the transfer thread. The "table" is the shared memory from
 * which queries are answered; its root is 0 until one is published. The "desired state" is what the
 * files, the store (changes made over the API) and catalog zones ask for. The "loop" compiles that
 * state and publishes it as a table. A "service" is the part of a feature that runs in this thread.
 *
 * `openHost` creates the sources of the desired state (sources.ts), then the loop, then the
 * services. Earlier parts reach later ones through functions such as `host()`, which they must not
 * call before those exist. Each new desired state reaches the loop through apply.ts.
 */

import { nowMs } from "../../src/base/system/clock.ts";
import { makeFolder } from "../../src/base/system/folder.ts";
import { service as telemetryService } from "../../src/features/opentelemetry/service.ts";
import { readHistory } from "../../src/features/overview/saved-history.ts";
import { createKnownZones } from "../../src/reconciler/jobs/known-zones.ts";
import { createLoop, type Loop } from "../../src/reconciler/jobs/loop.ts";
import { createSaver } from "../../src/reconciler/jobs/saver.ts";
import { guardsFiles } from "../../src/reconciler/reload/config-state.ts";
import { createVoucherKeeper } from "../../src/reconciler/reload/table-voucher.ts";
import { createServices } from "../../src/reconciler/service-host/create-services.ts";
import { createRulesKeeper } from "../../src/reconciler/service-host/saved-steering.ts";
import {
  type Host,
  type ServiceEntry,
  type Services,
  type Thread,
} from "../../src/reconciler/service-host/service.ts";
import { mapMemory } from "../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../src/runtime/dataplane/publisher.ts";
import { eventOfReport } from "../../src/runtime/failover/runner.ts";
import { createLog, type Log } from "../../src/runtime/telemetry/log.ts";
import { createTransitionLog } from "../../src/runtime/telemetry/transition-log.ts";
import { createTransitionRing } from "../../src/runtime/telemetry/transitions.ts";
import type { ControlData, KnownHealth } from "../../src/runtime/threads/messages.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { findRevisionBounds } from "../../src/state/config/bounds.ts";
import { syncStoreLog } from "../../src/state/store/database.ts";
import type { ProberReport } from "../../src/steering/health/types.ts";
import { createApply, resumeSteering } from "./apply.ts";
import type { ControlHost, WithSources } from "./control-host.ts";
import { openSources } from "./sources.ts";

/**
 * Creates all parts and services. Nothing is compiled or watched yet. `knownHealth` is the health
 * of endpoints from before a restart of this thread.
 */
export function openHost(
  thread: Pick<Thread, "data" | "entries" | "post">,
  serviceEntries: readonly ServiceEntry[],
  knownHealth: KnownHealth | null = null,
): ControlHost {
  const { data } = thread;
  const { stateFolder, logLevel } = data.node;
  const log = createLog({ thread: "control", level: logLevel });
  const memory = mapMemory(data.memory);
  const services = createServices();
  const { transitions, earlierPoints, sinceStart } = openTransitions(data, log, services);
  const servesSaved = currentRoot(memory.control) !== 0;
  // Converts a time on the clock of `nowMs` to a calendar time.
  const timeText = (instant: number) => new Date(Date.now() - nowMs() + instant).toISOString();

  const parts = openSources(
    {
      ...thread,
      stateFolder,
      log,
      memory,
      services,
      transitions,
      servesSaved,
      now: nowMs,
      timeText,
    },
    () => host,
    (loaded, keep) => apply(loaded, keep),
  );
  const { loop, saver, rules, voucher, firstTable } = openLoop(parts);

  const host: ControlHost = {
    ...parts,
    loop,
    saver,
    voucher,
    firstTable,
    earlierPoints,
    unsaved: saver.problem,
    hurrySave: saver.hurry,
    awaitSaved: () => voucher.awaitSaved(saver),
    reportProbes: (report) => reportProbes(host, report),
  };

  services.open(serviceEntries, host);
  for (const transition of sinceStart()) services.onTransition(transition);
  const apply = createApply(host, rules, resumeSteering(host, knownHealth));
  return host;
}

/**
 * Opens the ring of recent transitions (changes of state), with those of the last run. The log and
 * the services get each new one. `sinceStart` lists those of this run, for the services that were
 * not yet open then.
 */
function openTransitions(data: ControlData, log: Log, services: Services) {
  const { transitions: earlier, start, points } = readHistory(data, log);
  const write = createTransitionLog(log);
  const transitions = createTransitionRing({
    earlier,
    onRecord(transition) {
      write(transition);
      services.onTransition(transition);
    },
  });

  const lastSequence = transitions.list({ limit: 1 })[0]?.sequence ?? 0;
  if (start !== null) transitions.record(start);
  return {
    transitions,
    earlierPoints: points,
    sinceStart: () => transitions.list({ after: lastSequence }),
  };
}

/** The loop that compiles and publishes, and the saver of its tables. */
function openLoop(host: WithSources) {
  const { data, entries, post, log, services, transitions, configuration, transfer } = host;
  const { stateFolder, historyMiB } = data.node;
  const publisher = createPublisher(host.memory);
  // Other users get no access, because the control socket is in this folder.
  makeFolder(stateFolder, 0o700);

  const knownZones = createKnownZones(
    stateFolder,
    entries.compiler,
    () => publisher.image,
    log,
    host.store.reader,
  );
  const onSaved = (): Promise<void> => knownZones.save(loop);
  // The steering rules are saved with each table, so that it can fail over right after a start.
  const rules = createRulesKeeper(() => loop.core, stateFolder);
  const voucher = createVoucherKeeper(stateFolder, () => loop.core.changedAccess.size === 0, log);
  const onSaving = () => {
    const [saveRules, saveVoucher] = [rules.take(), voucher.take()];
    const storeSynced = data.node.cluster ? syncStoreLog(stateFolder) : null;
    return () => Promise.all([saveRules(), storeSynced]).then(saveVoucher);
  };
  const saver = createSaver(publisher, stateFolder, log, {
    historyMiB,
    onSaved,
    onSaving,
    maySkipSync: voucher.isBound,
  });

  const { promise: firstTable, resolve: onFirstTable } = Promise.withResolvers<void>();
  if (host.servesSaved) onFirstTable();

  const loop: Loop = createLoop({
    log,
    transitions,
    now: nowMs,
    publisher,
    compilerEntry: entries.compiler,
    stateFolder,
    store: host.store,
    revision: () => (data.node.cluster ? (configuration.state.loaded.revision ?? 0) : undefined),
    bounds: () => findRevisionBounds(configuration.state.loaded),
    guardsNames: () =>
      host.forcedReloads.running === 0 && guardsFiles(configuration.state.loaded.node),
    places: () => configuration.placeOf,
    known: knownZones,
    tracer: () => services.get(telemetryService).tracer,
    onTableChanged: () => {
      onFirstTable();
      saver.soon();
      transfer.published();
      // These must not run inside the publication that is under way.
      setImmediate(() => {
        host.checkCatalogs();
        host.store.report();
      });
    },
    health: { node: data.node, post, onProbes: services.onProbes },
    onFiles: host.files.read,
    onColumns: host.files.readColumns,
    onEdited: host.review.edited,
  });
  return { loop, saver, rules, voucher, firstTable };
}

function reportProbes({ services, loop }: Host, report: ProberReport): void {
  services.onProbes(report);
  const event = eventOfReport(report, nowMs());
  if (event !== null) loop.feed(event);
}
