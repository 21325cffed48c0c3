// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the sources of the desired state: the files, the store, catalog zones and the channel to
 * the transfer thread. host.ts calls it before the loop exists, and explains the words.
 */
import { join } from "node:path";
import { nowMs } from "../../src/base/system/clock.ts";
import { nameFromText, nameToText } from "../../src/dns/protocol/names.ts";
import { retrySetbacks } from "../../src/features/memory/retry.ts";
import { service as telemetryService } from "../../src/features/opentelemetry/service.ts";
import { createCatalogs } from "../../src/reconciler/desired/catalogs.ts";
import { createComposer } from "../../src/reconciler/desired/compose.ts";
import { createJoining } from "../../src/reconciler/desired/joining.ts";
import {
  type ControlStore,
  createControlStore,
  delayShortLivedLags,
  delayUntilSaved,
} from "../../src/reconciler/desired/store.ts";
import { withStoredKeys } from "../../src/reconciler/desired/stored-keys.ts";
import { createStoredZones, type StoredZones } from "../../src/reconciler/desired/stored-zones.ts";
import {
  createControlTransfer,
  type TransferHandlers,
} from "../../src/reconciler/desired/transfer.ts";
import { createTransferWantedCache } from "../../src/reconciler/desired/wanted-transfers.ts";
import type { Loop } from "../../src/reconciler/jobs/loop.ts";
import { awaitsConfirmation } from "../../src/reconciler/jobs/lost-names.ts";
import { createEditReview } from "../../src/reconciler/live-review/edits.ts";
import { createRolloutReview } from "../../src/reconciler/live-review/rollout.ts";
import { createChangedFiles } from "../../src/reconciler/reload/changed-files.ts";
import { type ConfigurationOptions } from "../../src/reconciler/reload/config-state.ts";
import {
  type Configuration,
  openConfiguration,
} from "../../src/reconciler/reload/configuration.ts";
import { createKeyring } from "../../src/reconciler/reload/keyring.ts";
import { createReloads } from "../../src/reconciler/reload/reloads.ts";
import { listUnappliedEdits } from "../../src/reconciler/reload/unapplied.ts";
import type { Host, Thread } from "../../src/reconciler/service-host/service.ts";
import { reloadAll } from "../../src/reconciler/service-host/settled.ts";
import { createTransferHandlers } from "../../src/reconciler/service-host/transfer-reports.ts";
import type { Log } from "../../src/runtime/telemetry/log.ts";
import { apexAt } from "../../src/serving/table/find-zone.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { allHeaders, findHeaderRef } from "../../src/serving/table/table-image.ts";
import { decodeAccess } from "../../src/serving/table/zone-access.ts";
import { SAVED_ZONES_FOLDER } from "../../src/state/config/load-sections.ts";
import type { ReloadResult } from "../../src/state/documents/documents.ts";
import type { Progress } from "../../src/state/store/progress.ts";
import { listOrders } from "../../src/steering/rules/orders.ts";
import type { Basics, ControlHost, WithSources } from "./control-host.ts";

/** Opens the files, the store, catalogs and transfers. They may call `host` only after `openHost` has created it. */
export function openSources(
  basics: Basics,
  host: () => ControlHost,
  onApply: ConfigurationOptions["onApply"],
): WithSources {
  const { data, stateFolder, log, memory, post } = basics;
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
  const joining = createJoining({ stateFolder, now: nowMs, canHold });
  const review = createEditReview(
    { ...basics, catalogs },
    () => host().loop,
    () => host().store.reader,
    storedZones,
  );
  const configuration = traceReloads(
    openConfiguration({ ...basics, composer, joining, onApply }),
    basics,
  );

  const handlers = createTransferHandlers(host, nowMs, () => post({ kind: "transfers" }));
  const transfer = openTransfer(configuration, log, () => host().loop, handlers);
  const sources = { ...basics, catalogs, storedZones, composer, joining, configuration, transfer };
  return {
    ...sources,
    review,
    rollout: createRolloutReview(host),
    forcedReloads: { running: 0 },
    reloadFiles: createReloads(() => reloadAndSave(host())),
    reload: (force) => reloadOnRequest(host(), force),
    checkCatalogs() {
      if (configuration.state.isConfigured && checkCatalogMembers(host())) configuration.apply();
    },
    files: createChangedFiles({
      configFile: data.configFile,
      active: data.node.watch,
      savedZonesFolder,
      now: nowMs,
      configuration: () => configuration,
      loop: () => host().loop,
    }),
    store: openStore(sources, host),
  };
}

function openStore(
  sources: Basics & Pick<Host, "composer" | "configuration" | "joining" | "transfer">,
  host: () => ControlHost,
): ControlStore {
  const { data, services, post, composer, configuration, transfer } = sources;
  const store = createControlStore({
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
    onProgress: delayShortLivedLags((progress) => sendWhenSaved(progress)),
  });

  const send = (progress: Progress): void => {
    transfer.progressed(progress);
    if (data.node.cluster) post({ kind: "store-progress", progress });
  };
  const awaitSaved = (): Promise<void> => {
    // After a power failure, a server of a cluster may need the others to catch up.
    if (!data.node.cluster) host().voucher.bind();
    return host().awaitSaved();
  };
  const sendWhenSaved = delayUntilSaved(send, awaitSaved, store.head().version);
  return store;
}

/** Reads the catalogs in the table, and returns whether their members have changed. */
export function checkCatalogMembers({
  catalogs,
  storedZones,
  configuration,
  memory,
}: Host): boolean {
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

/** Adds a span of OpenTelemetry to each reload. */
function traceReloads(configuration: Configuration, { services }: Thread): Configuration {
  return {
    ...configuration,
    reload(isConfirmed, members) {
      const work = (): boolean => configuration.reload(isConfirmed, members);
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

/**
 * Reloads at an operator's request. If it confirms removals, that includes those of catalogs that
 * were just read.
 */
async function reloadOnRequest(host: ControlHost, force: boolean): Promise<ReloadResult> {
  retrySetbacks(host);
  host.post({ kind: "reload" });
  const result = await (force ? reloadByForce(host) : host.reloadFiles());

  // Read the catalogs, so that the confirmation covers their latest changes. The second check
  // applies what was confirmed.
  host.checkCatalogs();
  const isConfirmed = force || !host.configuration.state.loaded.node.requireForce;
  host.catalogs.retryHeld(isConfirmed);
  if (isConfirmed && result.ok) host.services.confirmed();
  host.checkCatalogs();

  const server = { configFile: host.data.configFile, stateFolder: host.stateFolder };
  const edits = await listUnappliedEdits(server, host.configuration.state);
  if (edits.length === 0) return result;
  // SIGHUP gets no reply.
  host.log.warn({ edits }, "the reload has not brought all edits into force");
  const reasons = [...result.reasons, ...edits];
  return { ...result, ok: false, reasons, ...(result.ok && { isPartial: true }) };
}

async function reloadAndSave(host: ControlHost, isForced = false): Promise<ReloadResult> {
  const result = await reloadAll(host, isForced);
  await host.awaitSaved();
  return result;
}

/** It is not combined with other reloads, because they confirm nothing. */
async function reloadByForce(host: ControlHost): Promise<ReloadResult> {
  const { loop, forcedReloads } = host;
  forcedReloads.running += 1;
  try {
    // Their files have not changed, so the reload itself would skip them.
    const refused = [...loop.core.zones.faulty.values()].filter(awaitsConfirmation);
    const zones = refused.map(({ zone }) => zone.apex);
    if (zones.length > 0) loop.feed({ kind: "files-changed", now: nowMs(), zones, maps: [] });
    return await reloadAndSave(host, true);
  } finally {
    forcedReloads.running -= 1;
  }
}
