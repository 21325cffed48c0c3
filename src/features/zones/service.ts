// SPDX-License-Identifier: Apache-2.0
/**
 * The service for zones in the control thread. Routes and other features use it to list zones, to read and
 * change their settings and records, and to start an action such as a reload. The work is done in the files
 * beside this one. Those that only a request needs are imported on first use.
 */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import { rowsAfter } from "../../base/common/sorted-list.ts";
import { serialAdd } from "../../dns/zone/serial.ts";
import { listChangedTypes } from "../../reconciler/live-review/rollout.ts";
import { describeServed } from "../../reconciler/live-review/served.ts";
import { listAliasTargets } from "../../reconciler/review/aliases.ts";
import { review } from "../../reconciler/review/review.ts";
import { concernsSigning } from "../../reconciler/review/signed-zones.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus, SecondarySummary } from "../../runtime/dataplane/transfer-link.ts";
import type { ZoneChange } from "../../runtime/dataplane/zone-change.ts";
import { createReadTest } from "../../runtime/http/rights.ts";
import type { RouteRequest } from "../../runtime/http/route.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import type {
  ChangeResult,
  Condition,
  RecordPart,
  RecordsQuery,
  ZoneAction,
  ZoneStatus,
} from "../../state/documents/documents.ts";
import type { Lag } from "../../state/store/progress.ts";
import { zoneScope } from "../../state/store/zone-rows.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { Rights, SteeredName } from "../../steering/resource/types.ts";
import { TEMPLATE_TTL_SECS } from "../../steering/resource/zone-settings.ts";
import { createZoneActions } from "./actions.ts";
import { createClusterSecondaries } from "./cluster-secondaries.ts";
import { createExchanges, type SecondarySerials } from "./exchange.ts";
import { watchForeignSignatures } from "./foreign-signatures.ts";
import { limitStatusToRights } from "./foreign-zones.ts";
import { createHandover } from "./handover.ts";
import type { ImportPlan, ImportRequest } from "./import-plan.ts";
import { answerLacksSurvey } from "./lacks.ts";
import { collectCatalogMetrics, collectSerialMetrics, collectZoneMetrics } from "./metrics.ts";
import { createRebases } from "./rebases.ts";
import { dumpExpiredZone } from "./records/expired-zone.ts";
import type { Found, Search } from "./records/record-search.ts";
import { dumpZoneFile, readRecordState, readRecords } from "./records/records.ts";
import { reserveZoneCopy } from "./records/zone-copy.ts";
import { logRepointed, submitReviewedChange } from "./repointed.ts";
import {
  describeZone,
  type NewZone,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneOutcome,
  type ZoneProperties,
  type ZoneResource,
} from "./resource.ts";
import type { RecordState, TransfersDocument } from "./schemas.ts";
import { listSecondarySymptoms, listSerialSymptoms } from "./secondary-symptoms.ts";
import { findFailingAliases, logServedFindings, watchSigningWarnings } from "./served-findings.ts";
import { createSettingsLags } from "./settings-lags.ts";
import { createStatuses } from "./statuses.ts";
import { listZoneSymptoms } from "./symptoms.ts";
import type { FoundZones, SearchQuery } from "./zone-search-shapes.ts";

export type RecordsChange = Omit<ZoneChange, "records"> & Partial<Pick<ZoneChange, "records">>;

/** Names of zones are absolute, and in lower case. */
export interface ZoneService extends Service {
  /** Lists the zones by name, beginning after `after`. Each status is computed when it is read. */
  zones(after?: string, steeredMax?: number): Iterable<ZoneStatus>;
  zoneStatus(zone: string, steeredMax?: number): ZoneStatus | null;
  /** Searches the zones that pass `isShown`. It works in slices, so that it does not block the thread. */
  search(query: SearchQuery, isShown: (zone: string) => boolean): Promise<FoundZones>;
  /** Null if there is no such zone. */
  steeredIn(zone: string): Iterable<SteeredName> | null;
  /** Null if there is no such zone. */
  transfers(zone: string): Promise<TransfersDocument | null>;
  /** The serials of the secondaries that a zone notifies. */
  secondarySerials(zone: string): Promise<SecondarySerials>;

  /** Lists the settings of the zones by name, beginning after `after`. */
  resources(after?: string): Iterable<ZoneResource>;
  resource(zone: string): ZoneResource | null;
  /** Resolves when the change is served or refused, as do `changeZone` and `deleteZone`. */
  createZone(zone: string, request: NewZone, options?: ZoneOptions): Promise<ZoneOutcome>;
  /** `edit` is called again after a conflict. */
  changeZone(
    zone: string,
    edit: (current: ZoneProperties) => ZoneProperties,
    options?: ZoneOptions,
  ): Promise<ZoneOutcome>;
  deleteZone(zone: string, options?: ZoneOptions): Promise<ZoneOutcome>;
  /** Whether a harmful change is refused. */
  refusesHarm(force: boolean): boolean;
  /** Resolves when a reload is done, or another action has begun. Null if there is no such zone. */
  zoneAction(zone: string, action: ZoneAction): Promise<Condition | null>;

  /** The TTL of records that are given without one. Seconds. */
  defaultTtl(): number;
  /** One page of the records that a zone serves; null if it has no data. */
  records(zone: string, query: RecordsQuery): RecordPart | null;
  /** Returns work for `finishInSlices`, whose result is null if the zone has no data. */
  searchRecords(search: Search): Promise<Generator<void, Found | null>>;
  limitStatus(status: ZoneStatus, rights: Rights | undefined): ZoneStatus;
  recordState(zone: string): RecordState | null;
  /**
   * Resolves when the change is served or refused; null if there is no such zone. Warnings name only
   * zones that the `rights` of the change may read.
   */
  changeRecords(zone: string, change: RecordsChange): Promise<ChangeResult | null>;
  /** Parses a zone file or an export. The returned function compares it with the zone as it is served then. */
  readImport(
    zone: string,
    request: ImportRequest,
  ): Promise<(() => Promise<ImportPlan | ZoneFailure>) | ZoneFailure>;
  /** The serial that a signed zone serves when its records have `serial`; undefined for other zones. */
  servedSerial(zone: string, serial: number): number | undefined;
  /** The served or expired zone as a master file, in pieces that are made as they are read; null if it has no data. */
  zoneFile(zone: string, request: Pick<RouteRequest, "memory">): Promise<Iterable<string> | null>;
}

const loadZoneChanges = () => import("./resource-changes.ts");

export const service = defineService("zones", (host): ZoneService => {
  const { data, configuration, catalogs, loop, memory, transfer, now } = host;
  const { desired } = configuration;
  const hasCluster = Boolean(data.node.cluster);
  const actions = createZoneActions({
    desired,
    loop,
    transfer,
    review: host.review,
    awaitSaved: host.awaitSaved,
    now,
    hasCluster,
    configFile: data.configFile,
    stateFolder: host.stateFolder,
  });
  /** The last report of the transfer thread on each secondary zone, by apex. */
  const secondaries = new Map<string, SecondaryStatus>();
  // By apex: the last client that was refused a transfer because the zone has steered names.
  const refusedSecondaries = new Map<string, string>();
  let notifiedSecondaries: readonly SecondarySummary[] = [];
  const clusterSecondaries = hasCluster ? createClusterSecondaries(host, secondaries) : null;
  const exchanges = createExchanges(host);
  const startDueRebases = createRebases(host);
  const settingsLags = createSettingsLags(host);
  const handOver = createHandover(host);
  const foreignSignatures = watchForeignSignatures(memory);

  const zoneAt = (apex: string) => loop.core.zones.get(apex)?.zone;
  const listZonesAfter = (after: string) => rowsAfter(loop.core.desired.zones, after, apexOf);

  return {
    onStore(changes) {
      loop.rows.changed(changes);
      settingsLags.note(changes);
    },
    /**
     * The stored changes that this server does not serve yet. The reply to a change waits until it
     * is no longer listed.
     */
    storeLags: () => [...loop.rows.lags(), ...settingsLags.list(), ...listUnpublishedZones(host)],
    tick() {
      startDueRebases();
      // If the zones could not be read from the store, this tries again. `take` with no changes
      // only repeats that read, and returns true if a row has changed.
      if (host.storedZones.take([])) configuration.apply();
      handOver();
      clusterSecondaries?.tick();
    },
    onTransfer(report) {
      clusterSecondaries?.onTransfer(report);
      if (report.kind === "flushed") actions.flushed(report.apex, report.reason);
      if (report.kind === "exchange") exchanges.reported(report.apex, report.exchange);
      if (report.kind === "names-ended") logLostAliasTargets(host, report.apex, report.aliases);
      if (report.kind === "repointed") logRepointed(host, report.apex, report.names);
      if (report.kind === "updated") logServedFindings(host, report.apex, report.targets);
      if (report.kind === "steered-refused") refusedSecondaries.set(report.apex, report.client);
      if (report.kind === "serials-checked") notifiedSecondaries = report.list;
      if (report.kind === "secondaries") {
        for (const apex of report.removed) secondaries.delete(apex);
        for (const status of report.list) secondaries.set(status.apex, status);
      }
    },
    /**
     * Lists what a new revision of the configuration would override or break in the zones of the
     * API.
     */
    previewRevision: ({ state }) => ({
      overridden: host.storedZones.preview(state).overridden,
      broken: host.storedZones.brokenBy(state),
    }),
    surveyPart: (question) =>
      clusterSecondaries?.surveyPart(question) ?? answerLacksSurvey(host, question),
    close: () => clusterSecondaries?.close(),
    reportPart: () => clusterSecondaries?.reportPart() ?? {},
    metrics: () => [
      ...collectCatalogMetrics(host),
      ...collectZoneMetrics(host, secondaries),
      collectSerialMetrics(notifiedSecondaries),
    ],
    warnings: () => [...catalogs.warnings(), ...host.storedZones.warnings()],
    *symptoms() {
      yield* listZoneSymptoms(host, secondaries, foreignSignatures(Date.now()));
      yield* listSecondarySymptoms(host, refusedSecondaries);
      yield* listSerialSymptoms(host, notifiedSecondaries);
      yield* clusterSecondaries?.listSymptoms() ?? [];
    },

    *zones(after = "", steeredMax = undefined) {
      const describe = createStatuses(host, secondaries, steeredMax);
      for (const { apex } of listZonesAfter(after)) {
        const status = describe(apex);
        if (status !== null) yield status;
      }
    },
    zoneStatus: (zone, steeredMax) => createStatuses(host, secondaries, steeredMax)(zone),
    search: async (...args) =>
      finishInSlices((await import("./zone-search.ts")).searchZones(host, secondaries, ...args)),
    steeredIn: (apex) => (zoneAt(apex) ? iterateSteeredNames(zoneAt(apex)!.steered) : null),
    transfers: async (apex) => (zoneAt(apex) ? exchanges.describe(zoneAt(apex)!) : null),
    secondarySerials: async (apex) => (zoneAt(apex) ? exchanges.listSerials(zoneAt(apex)!) : []),

    *resources(after = "") {
      for (const zone of listZonesAfter(after)) yield describeZone(host, zone);
    },
    resource(apex) {
      const zone = zoneAt(apex);
      return zone === undefined ? null : describeZone(host, zone);
    },
    createZone: async (...args) => (await loadZoneChanges()).createZone(host, ...args),
    changeZone: async (...args) => (await loadZoneChanges()).changeZone(host, ...args),
    deleteZone: async (...args) => (await loadZoneChanges()).deleteZone(host, ...args),
    readImport: async (...args) => (await import("./import-plan.ts")).readImport(host, ...args),
    refusesHarm: (force) => !force && configuration.state.loaded.node.requireForce,
    zoneAction: actions.order,

    ...createRecordReaders(host),
    limitStatus: (status, rights) => limitStatusToRights(host, status, rights),
    changeRecords: (...args) => changeRecords(host, ...args),
    servedSerial(zone, serial) {
      const offset = loop.signing.factsOf(zone)?.serialOffset;
      return offset ? serialAdd(serial, offset) : undefined;
    },
    async zoneFile(zone, request) {
      const record = loop.core.zones.get(zone);
      if (record?.expired) return dumpExpiredZone(record.zone, request);

      await reserveZoneCopy(memory, zone, request);
      return dumpZoneFile(memory, zone, zoneAt(zone)?.steered);
    },
  };
});

/** Makes the change in the transfer thread, and adds the warnings that only the control thread can find. */
async function changeRecords(
  host: Host,
  zone: string,
  request: RecordsChange,
): Promise<ChangeResult | null> {
  if (!host.loop.core.zones.has(zone)) return null;

  const change = { records: [], author: { by: request.by }, ...request };
  const isShown = createReadTest(request);
  // Only a change of records that matter to signing needs the check that reads the zone.
  const readsZone = [...change.sets, ...change.records].some(concernsSigning);
  const listSigningWarnings = watchSigningWarnings(host, zone, { readsZone, isShown });
  const { hasDanglingTarget, ...result } = await submitReviewedChange(host, zone, change);

  const isDone = result.outcome === "done";
  // The sources, in order: ALIAS records that lose their target, new ALIAS records, signing, and
  // the parts of the change that a running rollout would undo.
  const warnings = [
    ...(result.aliases
      ? review(describeServed(host, host.loop.core), { isShown }, { aliases: result.aliases })
          .warnings
      : []),
    // A dangling target has a warning already, which this one would repeat.
    ...(isDone && !hasDanglingTarget ? checkNewAliases(host, zone, request, result) : []),
    ...(isDone ? listSigningWarnings() : []),
    ...(await host.rollout.losses(zone, () => listChangedTypes(result), !request.dryRun)),
  ];
  if (warnings.length === 0) return result;
  return { ...result, warnings: [...(result.warnings ?? []), ...warnings] };
}

function checkNewAliases(
  host: Host,
  zone: string,
  { sets, rights }: RecordsChange,
  { diff }: ChangeResult,
): string[] {
  // A change that adds single records has no sets.
  const changedSets = sets.length > 0 ? sets : (diff?.added ?? []);
  return findFailingAliases(host, zone, listAliasTargets(changedSets), rights);
}

function logLostAliasTargets(host: Host, zone: string, effects: AliasEffects): void {
  for (const harm of review(describeServed(host, host.loop.core), {}, { aliases: effects })
    .warnings)
    host.log.warn({ zone, harm }, "a change has removed the target of an ALIAS");
}

function createRecordReaders({ memory, loop, configuration, data }: Host) {
  const isFollower = "follow" in (data.node.cluster ?? {});
  const defaultTtl = () => configuration.desired().zoneTemplate?.ttlSecs ?? TEMPLATE_TTL_SECS;
  return {
    defaultTtl,
    records: (zone, query) => readRecords(memory, zone, query),
    searchRecords: async (search) =>
      (await import("./records/record-search.ts")).searchRecords(memory, search, loop.core.desired),
    recordState(apex) {
      const zone = loop.core.zones.get(apex)?.zone;
      const state = zone && readRecordState(memory, zone);
      if (!state) return null;
      // A reason in `state` replaces "follower".
      return { ...(isFollower && { readOnly: "follower" }), ...state, defaultTtl: defaultTtl() };
    },
  } satisfies Partial<ZoneService>;
}

/** More zones than this wait only at a start without a saved table, and then no request waits for them. */
const UNPUBLISHED_MAX = 1000;

/**
 * Lists the new secondaries and the deleted zones that the table does not reflect yet. A secondary has no rows
 * of records, so without this list the reply to its creation would not wait for the table.
 */
function listUnpublishedZones({ loop: { serving } }: Host): readonly Lag[] {
  const apexes = serving.listAddedOrLeaving(UNPUBLISHED_MAX);
  // `since` is the first store version that is not served. With 1, every change of the zone waits.
  return apexes.map((apex) => ({ scope: zoneScope(apex), since: 1 }));
}
