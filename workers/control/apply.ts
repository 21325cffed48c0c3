// SPDX-License-Identifier: Apache-2.0
/**
 * Brings each desired state into force by passing it to the loop and the services. Before the first
 * one, it resumes the steering of the saved table. host.ts explains the words.
 */
import { ZONE_OWNER_COUNT, ZONE_SERIAL } from "../../src/base/layout/gen/table.ts";
import { nowMs } from "../../src/base/system/clock.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { service as probeService } from "../../src/features/probes/service.ts";
import type { ServedZone } from "../../src/reconciler/core/event.ts";
import { removeFormerCopies } from "../../src/reconciler/desired/former-copies.ts";
import { findOtherAccess } from "../../src/reconciler/jobs/publish.ts";
import type { ConfigurationOptions } from "../../src/reconciler/reload/config-state.ts";
import {
  createNodeSettings,
  createZoneKinds,
} from "../../src/reconciler/service-host/node-settings.ts";
import {
  adoptSteering,
  listCandidateStates,
  type RulesKeeper,
  readSavedSteeringRules,
} from "../../src/reconciler/service-host/saved-steering.ts";
import type { KnownHealth } from "../../src/runtime/threads/messages.ts";
import { hasData, headerWord } from "../../src/serving/table/find-zone.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { findHeaderRef, type TableImage } from "../../src/serving/table/table-image.ts";
import type { Restored } from "../../src/steering/planning/event.ts";
import { listPlannedEnds } from "../../src/steering/resource/periods.ts";
import type { ControlHost } from "./control-host.ts";
import { checkCatalogMembers } from "./sources.ts";

/**
 * Returns the function that brings a configuration into force. Its argument `keep` saves the
 * configuration, and returns it packed for a restart of this thread, or null if it is unchanged.
 */
export function createApply(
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
      now: nowMs(),
      state,
      ends: listPlannedEnds(state, Date.now(), nowMs()),
      tableInForce: root !== 0,
      zonesInForce: { get: (apex: string) => findServedZone(image, apex) },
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
    if (host.voucher.configured(loaded, loop.core.accessChanges) && root !== 0) host.saver.soon();
    // Saving the configuration must not delay a small zone, which is compiled at once.
    setImmediate(() => post({ kind: "configured", lastGood: keep() }));

    transfer.configured();
    services.configured(loaded, state);
    // The saved versions of secondary zones that were removed or reset. The transfer thread must
    // forget them.
    const forgotten = [...catalogs.handedOn(), ...host.storedZones.handedOn()];
    if (forgotten.length > 0) transfer.forget(forgotten);
    files.configured();
  };
}

/** Finds a zone that has data in the table. */
function findServedZone(image: TableImage, apex: string): ServedZone | undefined {
  const name = image.zoneCount === 0 ? null : nameFromText(apex);
  // A reference to the zone's header in the table; 0 if the zone is not there.
  const zone = name === null ? 0 : findHeaderRef(image, name);
  const { views } = image;
  if (zone === 0 || !hasData(views, zone)) return undefined;
  return {
    serial: headerWord(views, zone, ZONE_SERIAL),
    owners: headerWord(views, zone, ZONE_OWNER_COUNT),
  };
}

/**
 * Lets the saved table fail over before anything is compiled, by the steering rules that were saved
 * with it. Without such rules this has to wait for the first configuration. The returned function
 * gives the restored state to add to the first "configured" event.
 */
export function resumeSteering(host: ControlHost, knownHealth: KnownHealth | null): () => Restored {
  const { configuration, data, loop, services, servesSaved, stateFolder } = host;
  const { publisher } = loop;
  if (knownHealth !== null) loop.feed({ kind: "delays", now: nowMs(), delays: knownHealth.delays });

  const restored = (): Restored => ({ ...services.get(probeService).restored(), ...knownHealth });
  const report = (problem: string): void => host.log.warn(problem);
  const saved = servesSaved
    ? adoptSteering(publisher, readSavedSteeringRules(stateFolder, report))
    : null;
  if (saved !== null) {
    const { state } = saved;
    // When each endpoint will leave service by its schedule.
    const ends = listPlannedEnds(state, Date.now(), nowMs());
    loop.feed({
      ...restored(),
      kind: "wanted",
      now: nowMs(),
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
