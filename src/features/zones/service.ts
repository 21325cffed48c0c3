// SPDX-License-Identifier: Apache-2.0
/** Zones in the control thread: their list, their settings, their records, actions on one zone, and catalogs. */

import type { AliasEffects } from "../../base/alias-id.ts";
import { rowsAfter } from "../../base/sorted-list.ts";
import type { SecondaryStatus, ZoneChange } from "../../dataplane/transfer-link.ts";
import type {
  ChangeResult,
  Condition,
  RecordPart,
  RecordsQuery,
  ZoneAction,
  ZoneStatus,
} from "../../documents/documents.ts";
import { finishInSlices } from "../../http/work-queue.ts";
import { reviewAliases } from "../../live-review/aliases.ts";
import { changedTypes } from "../../live-review/rollout.ts";
import { apexOf } from "../../resource/changes.ts";
import { namesIn } from "../../resource/steered-names.ts";
import type { SteeredName } from "../../resource/types.ts";
import { TEMPLATE_TTL_SECS } from "../../resource/zone-settings.ts";
import { listAliasTargets } from "../../review/aliases.ts";
import { DANGLING } from "../../review/records.ts";
import { concernsSigning } from "../../review/signed-zones.ts";
import { defineService, type Host, type Service } from "../../service-host/service.ts";
import type { Lag } from "../../store/progress.ts";
import { zoneScope } from "../../store/zone-rows.ts";
import { serialAdd } from "../../zone/serial.ts";
import { createZoneActions } from "./actions.ts";
import { createExchanges } from "./exchange.ts";
import { watchForeignSignatures } from "./foreign-signatures.ts";
import { createHandover } from "./handover.ts";
import type { ImportPlan, ImportRequest } from "./import-plan.ts";
import { lacksPart } from "./lacks.ts";
import { catalogFamilies, zoneFamilies } from "./metrics.ts";
import { createRebases } from "./rebases.ts";
import type { Found, Search } from "./records/record-search.ts";
import { readRecords, recordState, zoneFile } from "./records/records.ts";
import { changeReviewed, logRepointed } from "./repointed.ts";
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
import { findFailingAliases, logServedFindings, watchSigningWarnings } from "./served-findings.ts";
import { createSettingsLags } from "./settings-lags.ts";
import { createStatuses } from "./statuses.ts";
import { zoneSymptoms } from "./symptoms.ts";
import type { FoundZones, SearchQuery } from "./zone-search-shapes.ts";

export type RecordsChange = Omit<ZoneChange, "records"> & Partial<Pick<ZoneChange, "records">>;

/** Names of zones are absolute, and in lower case. */
export interface ZoneService extends Service {
  /** By name, from the one after `after`. Each is made when it is read. */
  zones(after?: string, steeredMax?: number): Iterable<ZoneStatus>;
  zoneStatus(zone: string, steeredMax?: number): ZoneStatus | null;
  /** The zones that match, of those that pass `isShown`. It is made in slices. */
  search(query: SearchQuery, isShown: (zone: string) => boolean): Promise<FoundZones>;
  /** These two give null if there is no such zone. */
  steeredIn(zone: string): Iterable<SteeredName> | null;
  transfers(zone: string): Promise<TransfersDocument | null>;
  /** The same as `zones` for their settings. */
  resources(after?: string): Iterable<ZoneResource>;
  resource(zone: string): ZoneResource | null;
  /** These three resolve when the change is served, or refused. */
  createZone(zone: string, request: NewZone, options?: ZoneOptions): Promise<ZoneOutcome>;
  /** `edit` is called again after a conflict. */
  changeZone(
    zone: string,
    edit: (now: ZoneProperties) => ZoneProperties,
    options?: ZoneOptions,
  ): Promise<ZoneOutcome>;
  deleteZone(zone: string, options?: ZoneOptions): Promise<ZoneOutcome>;
  /** For a caller that can give `force`. `prefer`: that header, by which the console wants to be asked. */
  refusesHarm(force: boolean, prefer?: string): boolean;
  /** Of records that are given none. Seconds. */
  defaultTtl(): number;
  /**
   * Does something with one zone; resolves when it is done (reload) or begun (the others). Null if
   * there is no such zone.
   */
  zoneAction(zone: string, action: ZoneAction): Promise<Condition | null>;
  /** A part of the records that a zone serves; null if it has no data. */
  records(zone: string, query: RecordsQuery): RecordPart | null;
  /** Work for `finishInSlices`; its result is null if the zone has no data. */
  searchRecords(search: Search): Promise<Generator<void, Found | null>>;
  recordState(zone: string): RecordState | null;
  /** Resolves when the change is served, or refused; null if there is no such zone. Warnings name only zones that pass `isShown`. */
  changeRecords(
    zone: string,
    change: RecordsChange,
    isShown?: (zone: string) => boolean,
  ): Promise<ChangeResult | null>;
  /** Reads an export. The function that it gives compares that with the zone as it is served then. */
  readImport(
    zone: string,
    request: ImportRequest,
  ): Promise<(() => Promise<ImportPlan | ZoneFailure>) | ZoneFailure>;
  /** What a signed zone serves for this serial of its records; undefined for other zones. */
  servedSerial(zone: string, serial: number): number | undefined;
  /** The zone in force as a master file, in pieces that are made as they are read; null without data. */
  zoneFile(zone: string): Iterable<string> | null;
}

const REFUSE = /(?:^|,)\s*harm\s*=\s*"?refuse\b/i;

const changes = () => import("./resource-changes.ts");

export const service = defineService("zones", (host): ZoneService => {
  const { data, configuration, catalogs, loop, memory, transfer, now } = host;
  const { desired } = configuration;
  const hasCluster = Boolean(data.node.cluster);
  const actions = createZoneActions({
    desired,
    loop,
    transfer,
    review: host.review,
    now,
    hasCluster,
    configFile: data.configFile,
    stateFolder: host.stateFolder,
  });
  /** By apex. */
  const secondaries = new Map<string, SecondaryStatus>();
  const exchanges = createExchanges(host);
  const zoneAt = (apex: string) => loop.core.zones.get(apex)?.zone;
  const rebase = createRebases(host);
  const settingsLags = createSettingsLags(host);
  const handOver = createHandover(host);
  const foreignSignatures = watchForeignSignatures(memory);
  const wantedAfter = (after: string) => rowsAfter(loop.core.desired.zones, after, apexOf);
  return {
    onStore(changes) {
      loop.rows.changed(changes);
      settingsLags.note(changes);
    },
    storeLags: () => [...loop.rows.lags(), ...settingsLags.list(), ...unpublished(host)],
    tick() {
      rebase();
      // A failed reading is repeated.
      if (host.storedZones.take([])) configuration.apply();
      handOver();
    },
    onTransfer(report) {
      if (report.kind === "flushed") actions.flushed(report.apex, report.reason);
      if (report.kind === "exchange") exchanges.reported(report.apex, report.exchange);
      if (report.kind === "names-ended") logStranded(host, report.apex, report.aliases);
      if (report.kind === "repointed") logRepointed(host, report.apex, report.names);
      if (report.kind === "updated") logServedFindings(host, report.apex, report.targets);
      if (report.kind !== "secondaries") return;
      for (const apex of report.removed) secondaries.delete(apex);
      for (const one of report.list) secondaries.set(one.apex, one);
    },
    previewRevision: ({ state }) => ({
      overridden: host.storedZones.preview(state).overridden,
      broken: host.storedZones.brokenBy(state),
    }),
    surveyPart: (question) => lacksPart(host, question),
    metrics: () => [...catalogFamilies(host), ...zoneFamilies(host, secondaries)],
    warnings: () => [...catalogs.warnings(), ...host.storedZones.warnings()],
    symptoms: () => zoneSymptoms(host, secondaries, foreignSignatures(Date.now())),
    *zones(after = "", steeredMax = undefined) {
      const describe = createStatuses(host, secondaries, steeredMax);
      for (const { apex } of wantedAfter(after)) {
        const status = describe(apex);
        if (status !== null) yield status;
      }
    },
    zoneStatus: (zone, steeredMax) => createStatuses(host, secondaries, steeredMax)(zone),
    search: async (...given) =>
      finishInSlices((await import("./zone-search.ts")).searchZones(host, secondaries, ...given)),
    steeredIn: (apex) => (zoneAt(apex) ? namesIn(zoneAt(apex)!.steered) : null),
    transfers: async (apex) => (zoneAt(apex) ? exchanges.describe(zoneAt(apex)!) : null),
    *resources(after = "") {
      for (const zone of wantedAfter(after)) yield describeZone(host, zone);
    },
    resource(apex) {
      const zone = zoneAt(apex);
      return zone === undefined ? null : describeZone(host, zone);
    },
    createZone: async (...given) => (await changes()).createZone(host, ...given),
    changeZone: async (...given) => (await changes()).changeZone(host, ...given),
    deleteZone: async (...given) => (await changes()).deleteZone(host, ...given),
    readImport: async (...given) => (await import("./import-plan.ts")).readImport(host, ...given),
    refusesHarm: (force, prefer = "") =>
      !force && (configuration.state.loaded.node.requireForce === true || REFUSE.test(prefer)),
    zoneAction: actions.order,
    ...recordReaders(host),
    async changeRecords(zone, change, isShown) {
      if (!loop.core.zones.has(zone)) return null;
      const whole = { records: [], author: { by: change.by }, ...change };
      const readsZone = [...whole.sets, ...whole.records].some(concernsSigning);
      const listSigningWarnings = watchSigningWarnings(host, zone, { readsZone, isShown });
      const done = await changeReviewed(host, zone, whole, isShown);
      const more = [
        ...(done.aliases ? reviewAliases(host, done.aliases, isShown) : []),
        ...failingTargets(host, zone, change, done),
        ...(done.outcome === "done" ? listSigningWarnings() : []),
        ...(await host.rollout.losses(zone, () => changedTypes(done), !change.dryRun)),
      ];
      return more.length === 0 ? done : { ...done, warnings: [...(done.warnings ?? []), ...more] };
    },
    servedSerial(zone, serial) {
      const offset = loop.signing.factsOf(zone)?.serialOffset;
      return offset ? serialAdd(serial, offset) : undefined;
    },
    zoneFile: (zone) => zoneFile(memory, zone, zoneAt(zone)?.steered),
  };
});

function failingTargets(
  host: Host,
  zone: string,
  { sets }: RecordsChange,
  { outcome, warnings, diff }: ChangeResult,
): string[] {
  if (outcome !== "done" || warnings?.some((one) => one.endsWith(DANGLING))) return [];
  // A change that adds single records has no sets.
  return findFailingAliases(
    host,
    zone,
    listAliasTargets(sets.length > 0 ? sets : (diff?.added ?? [])),
  );
}

function logStranded(host: Host, zone: string, effects: AliasEffects): void {
  for (const harm of reviewAliases(host, effects))
    host.log.warn({ zone, harm }, "a change has removed the target of an ALIAS");
}

function recordReaders({ memory, loop, configuration, data }: Host) {
  const isFollower = "follow" in (data.node.cluster ?? {});
  const defaultTtl = () => configuration.desired().zoneTemplate?.ttlSecs ?? TEMPLATE_TTL_SECS;
  return {
    defaultTtl,
    records: (zone, query) => readRecords(memory, zone, query),
    searchRecords: async (search) =>
      (await import("./records/record-search.ts")).searchRecords(memory, search),
    recordState(apex) {
      const zone = loop.core.zones.get(apex)?.zone;
      const state = zone && recordState(memory, zone);
      if (!state) return null;
      return { ...(isFollower && { readOnly: "follower" }), ...state, defaultTtl: defaultTtl() };
    },
  } satisfies Partial<ZoneService>;
}

/** At a start without a table all zones wait, and no request does. */
const UNPUBLISHED_MAX = 1000;

/** Zones that came or went and that the table does not show yet. A secondary has no rows to wait for. */
function unpublished({ loop: { serving } }: Host): readonly Lag[] {
  const apexes = serving.listAddedOrLeaving(UNPUBLISHED_MAX);
  return apexes.map((apex) => ({ scope: zoneScope(apex), since: 1 }));
}
