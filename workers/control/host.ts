// SPDX-License-Identifier: Apache-2.0
/**
 * Creates and connects the parts of the control thread that all services use: configuration, loop,
 * watcher, saver, and the channel to the transfer thread. The "table" is the shared memory from
 * which queries are answered; its root is 0 until one is published. The "desired state" is what the
 * files, the store (changes made over the API) and catalog zones ask for. The "loop" compiles that
 * state and publishes it as a table. A "service" is the part of a feature that runs in this thread.
 *
 * `openHost` creates the sources of the desired state, then the loop, then the services. Earlier parts reach later
 * ones through functions such as `host()`, which they must not call before those exist. Each new desired state, from
 * the files or from the store, reaches the loop through `createApply`.
 */

import { join } from "node:path";
import { ZONE_SERIAL } from "../../src/base/layout/gen/table.ts";
import { nowMs as now } from "../../src/base/system/clock.ts";
import { makeFolder } from "../../src/base/system/folder.ts";
import { nameFromText, nameToText } from "../../src/dns/protocol/names.ts";
import { retrySetbacks } from "../../src/features/memory/retry.ts";
import { service as telemetryService } from "../../src/features/opentelemetry/service.ts";
import { readHistory } from "../../src/features/overview/saved-history.ts";
import { service as probeService } from "../../src/features/probes/service.ts";
import { createCatalogs } from "../../src/reconciler/desired/catalogs.ts";
import { createComposer } from "../../src/reconciler/desired/compose.ts";
import { removeFormerCopies } from "../../src/reconciler/desired/former-copies.ts";
import { createJoining } from "../../src/reconciler/desired/joining.ts";
import { createControlStore, delayShortLivedLags } from "../../src/reconciler/desired/store.ts";
import { withStoredKeys } from "../../src/reconciler/desired/stored-keys.ts";
import { createStoredZones, type StoredZones } from "../../src/reconciler/desired/stored-zones.ts";
import {
  createControlTransfer,
  type TransferHandlers,
} from "../../src/reconciler/desired/transfer.ts";
import { createTransferWantedCache } from "../../src/reconciler/desired/wanted-transfers.ts";
import { createKnownZones } from "../../src/reconciler/jobs/known-zones.ts";
import { createLoop, type Loop } from "../../src/reconciler/jobs/loop.ts";
import { findOtherAccess } from "../../src/reconciler/jobs/publish.ts";
import { createSaver } from "../../src/reconciler/jobs/saver.ts";
import { createEditReview } from "../../src/reconciler/live-review/edits.ts";
import { createRolloutReview } from "../../src/reconciler/live-review/rollout.ts";
import {
  type ChangedFiles,
  createChangedFiles,
} from "../../src/reconciler/reload/changed-files.ts";
import type { ConfigurationOptions } from "../../src/reconciler/reload/config-state.ts";
import {
  type Configuration,
  openConfiguration,
} from "../../src/reconciler/reload/configuration.ts";
import { createKeyring } from "../../src/reconciler/reload/keyring.ts";
import { createReloads } from "../../src/reconciler/reload/reloads.ts";
import { createServices } from "../../src/reconciler/service-host/create-services.ts";
import { createExplainer, type Explainer } from "../../src/reconciler/service-host/explainer.ts";
import {
  createNodeSettings,
  createZoneKinds,
} from "../../src/reconciler/service-host/node-settings.ts";
import {
  adoptSteering,
  createRulesKeeper,
  listCandidateStates,
  type RulesKeeper,
  readSavedSteeringRules,
} from "../../src/reconciler/service-host/saved-steering.ts";
import type {
  Host,
  ServiceDefinition,
  Services,
  Sources,
  Thread,
} from "../../src/reconciler/service-host/service.ts";
import { reloadAll } from "../../src/reconciler/service-host/settled.ts";
import { createTransferHandlers } from "../../src/reconciler/service-host/transfer-reports.ts";
import { mapMemory } from "../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../src/runtime/dataplane/publisher.ts";
import { eventOfReport } from "../../src/runtime/failover/runner.ts";
import { createLog, type Log } from "../../src/runtime/telemetry/log.ts";
import { createTransitionLog } from "../../src/runtime/telemetry/transition-log.ts";
import { createTransitionRing } from "../../src/runtime/telemetry/transitions.ts";
import type { ControlData, KnownHealth } from "../../src/runtime/threads/messages.ts";
import { apexAt, hasData, headerWord } from "../../src/serving/table/find-zone.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { allHeaders, findHeaderRef, type TableImage } from "../../src/serving/table/table-image.ts";
import { decodeAccess } from "../../src/serving/table/zone-access.ts";
import { findRevisionBounds } from "../../src/state/config/bounds.ts";
import { SAVED_ZONES_FOLDER } from "../../src/state/config/load.ts";
import type { ReloadResult } from "../../src/state/documents/documents.ts";
import type { ProberReport } from "../../src/steering/health/types.ts";
import type { Restored } from "../../src/steering/planning/event.ts";
import { listPlannedEnds } from "../../src/steering/resource/periods.ts";
import { listOrders } from "../../src/steering/rules/orders.ts";

/** The host, and the parts of it that only the thread itself uses. */
export interface ControlHost extends Host {
  /** The watcher of the configuration and zone files. */
  readonly files: ChangedFiles;
  /** Saves the table to disk, for the next start. */
  readonly saver: ReturnType<typeof createSaver>;
  /** A table was in force when the thread started. */
  readonly servesSaved: boolean;
  /** Resolves as soon as a table is in force. */
  readonly firstTable: Promise<void>;
  /** Applies the configuration again if its catalogs list other zones. */
  readonly checkCatalogs: () => void;
}

/** The parts that exist before the sources. `WithSources` has those that exist before the loop. */
type Basics = Thread & Pick<ControlHost, "memory" | "transitions" | "servesSaved">;
type WithSources = Basics & Sources & Pick<ControlHost, "files" | "checkCatalogs">;

/**
 * Creates all parts and services. Nothing is compiled or watched yet. `knownHealth` is the health
 * of endpoints from before a restart of this thread.
 */
export function openHost(
  thread: Pick<Thread, "data" | "entries" | "post">,
  definitions: readonly ServiceDefinition[],
  knownHealth: KnownHealth | null = null,
): ControlHost {
  const { data } = thread;
  const { stateFolder, logLevel, udpPayloadSizeMax } = data.node;
  const log = createLog({ thread: "control", level: logLevel });
  const memory = mapMemory(data.memory);
  const services = createServices();
  const { transitions, earlierPoints, sinceStart } = openTransitions(data, log, services);
  const servesSaved = currentRoot(memory.control) !== 0;
  // Converts a time on the clock of `now` to a calendar time.
  const timeText = (instant: number) => new Date(Date.now() - now() + instant).toISOString();

  const parts = openSources(
    { ...thread, stateFolder, log, memory, services, transitions, servesSaved, now, timeText },
    () => host,
    (loaded, keep) => apply(loaded, keep),
  );
  const { loop, saver, rules, firstTable } = openLoop(parts);

  let explainer: Explainer | undefined;
  const host: ControlHost = {
    ...parts,
    loop,
    saver,
    firstTable,
    earlierPoints,
    explainer: () => (explainer ??= createExplainer(memory, loop.core, udpPayloadSizeMax)),
    unsaved: saver.problem,
    hurrySave: saver.hurry,
    reportProbes: (report) => reportProbes(host, report),
  };

  services.open(definitions, host);
  for (const transition of sinceStart()) services.onTransition(transition);
  const apply = createApply(host, rules, resumeSteering(host, knownHealth));
  return host;
}

/** Opens the files, the store, catalogs and transfers. They may call `host` only after `openHost` has created it. */
function openSources(
  basics: Basics,
  host: () => ControlHost,
  onApply: ConfigurationOptions["onApply"],
): WithSources {
  const { data, stateFolder, log, memory, services, post } = basics;
  const savedZonesFolder = join(stateFolder, SAVED_ZONES_FOLDER);
  const catalogs = createCatalogs({ state: stateFolder, zones: savedZonesFolder }, log);
  const storedZones = withStoredKeys(
    openStoredZones(host, log, stateFolder),
    () => host().store.reader,
  );

  // The composer adds the zones that are not in the configuration files to the desired state.
  const composer = createComposer();
  composer.use("zones of the API", { extend: storedZones.extend, read: storedZones.take });
  composer.use("members of catalogs", { extend: catalogs.extend });

  // A server that joins a cluster goes on serving its own table until the cluster has merged its
  // data. That needs a table.
  const canHold = (): boolean => Boolean(data.node.cluster) && currentRoot(memory.control) !== 0;
  const joining = createJoining({ stateFolder, now, canHold });
  const review = createEditReview(
    basics,
    () => host().loop,
    () => host().store.reader,
    storedZones,
  );
  const configuration = traceReloads(
    openConfiguration({ ...basics, composer, joining, onApply }),
    basics,
  );

  const handlers = createTransferHandlers(host, now, () => post({ kind: "transfers" }));
  const transfer = openTransfer(configuration, log, () => host().loop, handlers);
  const sources = { ...basics, catalogs, storedZones, composer, joining, configuration, transfer };
  return {
    ...sources,
    review,
    rollout: createRolloutReview(host),
    reloadFiles: createReloads(() => reloadAll(host())),
    reload: () => reloadAndConfirm(host()),
    checkCatalogs() {
      if (configuration.state.isConfigured && checkCatalogMembers(host())) configuration.apply();
    },
    files: createChangedFiles({
      configFile: data.configFile,
      active: data.node.watch,
      savedZonesFolder,
      now,
      configuration: () => configuration,
      loop: () => host().loop,
    }),
    store: createControlStore({
      ...sources,
      services: {
        storeLags: services.storeLags,
        onStore(changes) {
          // Zones first: their records may have come in the same transaction.
          if (composer.read(changes)) configuration.apply();
          services.onStore(changes);
        },
      },
      transfer: () => transfer,
      isServing: () => configuration.state.isConfigured,
      onProgress: delayShortLivedLags((progress) => {
        transfer.progressed(progress);
        if (data.node.cluster) post({ kind: "store-progress", progress });
      }),
    }),
  };
}

/** Reads the catalogs in the table, and returns whether their members have changed. */
function checkCatalogMembers({ catalogs, storedZones, configuration, memory }: Host): boolean {
  const state = storedZones.extend(configuration.state.loaded.state);
  return catalogs.check(state, memory.table, currentRoot(memory.control));
}

function openStoredZones(host: () => Host, log: Log, stateFolder: string): StoredZones {
  const listServedApexes = (): readonly string[] => {
    const { loop, catalogs } = host();
    const { image } = loop.publisher;
    const apexes = allHeaders(image).map((zone) => nameToText(apexAt(image.views, zone)));
    return apexes.filter((apex) => !catalogs.memberOf(apex)).toArray();
  };
  const readServedClients = (apex: string) => {
    const { image } = host().loop.publisher;
    return decodeAccess(image.views, findHeaderRef(image, nameFromText(apex)!));
  };
  const reader = () => host().store.reader;
  return createStoredZones({
    reader,
    stateFolder,
    log,
    served: listServedApexes,
    readServedClients,
  });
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

/** Adds a span of OpenTelemetry to each reload. */
function traceReloads(configuration: Configuration, { services }: Thread): Configuration {
  return {
    ...configuration,
    reload(asked, members) {
      const work = (): boolean => configuration.reload(asked, members);
      return services.get(telemetryService).tracer?.reload(work) ?? work();
    },
  };
}

/** The channel to the transfer thread, which gets nothing before the first configuration. */
function openTransfer(
  { state, desired }: Configuration,
  log: Log,
  loop: () => Loop,
  handlers: TransferHandlers,
) {
  const keyring = createKeyring((text) => log.warn(text));
  const wants = createTransferWantedCache();
  // What the transfer thread has to know: the desired state, the secrets of the keys, the resolvers
  // and the orders for the POPs.
  const findWanted = () => {
    const orders = listOrders(desired().pops, loop().followedStates());
    return wants(desired(), keyring.read(desired().keys), state.loaded.node.resolvers, orders);
  };
  return createControlTransfer(
    () => (state.isConfigured ? findWanted() : null),
    handlers,
    () => (state.isConfigured ? desired().zones : []),
  );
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
  const onSaving = rules.take;
  const saver = createSaver(publisher, stateFolder, log, { historyMiB, onSaved, onSaving });

  const { promise: firstTable, resolve: onFirstTable } = Promise.withResolvers<void>();
  if (host.servesSaved) onFirstTable();

  const loop: Loop = createLoop({
    log,
    transitions,
    now,
    publisher,
    compilerEntry: entries.compiler,
    stateFolder,
    store: host.store,
    revision: () => (data.node.cluster ? (configuration.state.loaded.revision ?? 0) : undefined),
    bounds: () => findRevisionBounds(configuration.state.loaded),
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
    onEdited: host.review.edited,
  });
  return { loop, saver, rules, firstTable };
}

/**
 * Lets the saved table fail over before anything is compiled, by the steering rules that were saved
 * with it. Without such rules this has to wait for the first configuration. The returned function
 * gives the restored state to add to the first "configured" event.
 */
function resumeSteering(host: ControlHost, knownHealth: KnownHealth | null): () => Restored {
  const { configuration, data, loop, services, servesSaved, stateFolder } = host;
  const { publisher } = loop;
  if (knownHealth !== null) loop.feed({ kind: "delays", now: now(), delays: knownHealth.delays });

  const restored = (): Restored => ({ ...services.get(probeService).restored(), ...knownHealth });
  const report = (problem: string): void => host.log.warn(problem);
  const saved = servesSaved
    ? adoptSteering(publisher, readSavedSteeringRules(stateFolder, report))
    : null;
  if (saved !== null) {
    const { state } = saved;
    // When each endpoint will leave service by its schedule.
    const ends = listPlannedEnds(state, Date.now(), now());
    loop.feed({
      ...restored(),
      kind: "wanted",
      now: now(),
      state,
      ends,
      change: "structure",
      saved,
    });
    // The loop has the restored state now, so the first configuration has nothing to add.
    return () => ({});
  }

  // No saved rules fit. Try the states that the first configuration offers, to take over the plans
  // of the saved table.
  return () => {
    const states = servesSaved
      ? listCandidateStates(configuration.desired(), stateFolder, data.configFile)
      : [];
    return { ...restored(), saved: adoptSteering(publisher, states) };
  };
}

/**
 * Returns the function that brings a configuration into force. Its argument `keep` saves the
 * configuration, and returns it packed for a restart of this thread, or null if it is unchanged.
 */
function createApply(
  host: ControlHost,
  rules: RulesKeeper,
  restored: () => Restored,
): ConfigurationOptions["onApply"] {
  const { catalogs, configuration, data, files, log, loop, memory, post, services, transfer } =
    host;
  const { publisher } = loop;
  const settings = createNodeSettings(memory.settings, data.cookieSecret);
  const findZoneKinds = createZoneKinds();

  return (loaded, keep) => {
    const root = currentRoot(memory.control);
    // The catalogs of a saved table are read first, or their members would count as removed.
    checkCatalogMembers(host);
    const state = configuration.desired();
    const refusal = settings.apply(loaded.node, findZoneKinds(state.zones));
    if (refusal !== null) log.error(refusal);

    const { image } = publisher;
    const { desired, zones } = loop.core;
    removeFormerCopies(desired, state, (apex) => zones.get(apex)?.phase === "loaded");
    host.review.configured(loaded, state, host.configuration.state.faults);

    // The fields named `...InForce` describe the table that is served now. Only the first
    // configuration carries the restored state.
    loop.feed({
      kind: "configured",
      now: now(),
      state,
      ends: listPlannedEnds(state, Date.now(), now()),
      tableInForce: root !== 0,
      zonesInForce: { get: (apex: string) => findServedSerial(image, apex) },
      apexesInForce: {
        size: image.zoneCount,
        has: (apex) => findHeaderRef(image, nameFromText(apex)!) !== 0,
      },
      findOtherAccess: () => findOtherAccess(image, state),
      policiesInForce: image.steering?.policyIndex.keys() ?? [],
      revisionInForce: image.revision,
      ...(!loop.core.isConfigured && restored()),
    });

    // Changed probes do not change the table, but the rules that are saved with it must follow.
    if (rules.isOutdated()) host.saver.soon();
    // Saving the configuration must not delay a small zone, which is compiled at once.
    setImmediate(() => post({ kind: "configured", lastGood: keep() }));

    transfer.configured();
    services.configured(loaded, state);
    // The saved files of secondary zones that were removed or reset. The transfer thread must
    // forget them.
    const forgotten = [...catalogs.handedOn(), ...host.storedZones.handedOn()];
    if (forgotten.length > 0) transfer.forget(forgotten);
    files.configured();
  };
}

/** The serial of a zone that has data in the table. */
function findServedSerial(image: TableImage, apex: string): number | undefined {
  const name = image.zoneCount === 0 ? null : nameFromText(apex);
  // A reference to the zone's header in the table; 0 if the zone is not there.
  const zone = name === null ? 0 : findHeaderRef(image, name);
  const { views } = image;
  return zone !== 0 && hasData(views, zone) ? headerWord(views, zone, ZONE_SERIAL) : undefined;
}

/**
 * Reloads at an operator's request. This also confirms catalog changes that remove most zones, even
 * those just read.
 */
async function reloadAndConfirm(host: ControlHost): Promise<ReloadResult> {
  retrySetbacks(host);
  host.post({ kind: "reload" });
  const result = await host.reloadFiles();

  // Read the catalogs, so that the confirmation covers their latest changes. The second check
  // applies what was confirmed.
  host.checkCatalogs();
  host.catalogs.confirm();
  if (result.ok) host.services.confirmed();
  host.checkCatalogs();
  return result;
}

function reportProbes({ services, loop }: Host, report: ProberReport): void {
  services.onProbes(report);
  const event = eventOfReport(report, now());
  if (event !== null) loop.feed(event);
}
