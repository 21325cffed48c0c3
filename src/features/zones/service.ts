// SPDX-License-Identifier: Apache-2.0
/** Zones in the control thread: their list, their records, actions on one zone, and catalogs. */

import { errorsFirst } from "../../base/faults.ts";
import type {
  ChangeResult,
  Condition,
  RecordPart,
  RecordsQuery,
  ZoneAction,
  ZoneStatus,
} from "../../control/documents.ts";
import { readersEnd } from "../../dataplane/reader-counts.ts";
import type { SecondaryStatus } from "../../dataplane/transfer-link.ts";
import { answersByZone } from "../../dataplane/zone-tallies.ts";
import { nameToText } from "../../dns/names.ts";
import type { CatalogStatus } from "../../reload/catalogs.ts";
import { defineService, type Host, type Service } from "../../reload/service.ts";
import { faultLine } from "../../reload/unserved-text.ts";
import { phaseOf } from "../../reload/zone-counts.ts";
import type { Zone } from "../../resource/types.ts";
import type { Family } from "../../telemetry/metrics.ts";
import type { RRset } from "../../zone/records.ts";
import { createZoneActions } from "./actions.ts";
import { createRebases } from "./rebases.ts";
import { readRecords, zoneFile } from "./records.ts";

/** RRsets of a zone as they are to be. */
export interface RecordsChange {
  /** The serial that the zone must have; null for any. */
  readonly serial: number | null;
  readonly sets: readonly RRset[];
  /** None of the sets may exist yet. */
  readonly onlyNew: boolean;
  readonly by: string;
}

export interface ZoneService extends Service {
  zones(): readonly ZoneStatus[];
  /**
   * Does something with one zone; resolves when it is done (reload) or begun (the others). Null if
   * there is no such zone. `zone` is its name, absolute, in lower case.
   */
  zoneAction(zone: string, action: ZoneAction): Promise<Condition | null>;
  /** A part of the records that a zone serves; null if it has no data. */
  records(zone: string, query: RecordsQuery): RecordPart | null;
  /** Resolves when the change is served, or refused; null if there is no such zone. */
  changeRecords(zone: string, change: RecordsChange): Promise<ChangeResult | null>;
  /** The zone in force as a master file, in pieces that are made as they are read; null without data. */
  zoneFile(zone: string): Iterable<string> | null;
}

type Secondaries = ReadonlyMap<string, SecondaryStatus>;

export const service = defineService("zones", (host): ZoneService => {
  const { data, configuration, catalogs, loop, memory, transfer, now } = host;
  const { desired } = configuration;
  const hasCluster = Boolean(data.node.cluster);
  const actions = createZoneActions({ desired, loop, transfer, now, hasCluster });
  /** By apex. */
  const secondaries = new Map<string, SecondaryStatus>();
  const rebase = createRebases(host);
  return {
    onStore: loop.rows.changed,
    storeLags: loop.rows.lags,
    tick() {
      loop.rows.tick();
      rebase();
    },
    onTransfer(report) {
      if (report.kind === "flushed") actions.flushed(report.apex, report.reason);
      if (report.kind !== "secondaries") return;
      for (const apex of report.removed) secondaries.delete(apex);
      for (const one of report.list) secondaries.set(one.apex, one);
    },
    metrics: () => catalogFamilies(host),
    warnings: catalogs.warnings,
    zones: () => zones(host, secondaries),
    zoneAction: actions.order,
    records: (zone, query) => readRecords(memory, zone, query),
    changeRecords: async (zone, change) =>
      loop.core.zones.has(zone) ? transfer.change(zone, { ...change, records: [] }) : null,
    zoneFile: (zone) => zoneFile(memory, zone, loop.core.zones.get(zone)?.zone.steered),
  };
});

function zones(host: Host, secondaries: Secondaries): readonly ZoneStatus[] {
  const counted = answersByZone(host.loop.publisher.zoneTallies, readersEnd(host.data)).zones;
  const answers = new Map(counted.map((one) => [nameToText(one.apex), one.answers]));
  return [...host.loop.core.zones.values()].map((record) => ({
    zone: record.zone.apex,
    source: sourceOf(record.zone),
    secondary: secondaryOf(record.zone, secondaries),
    member: host.catalogs.memberOf(record.zone.apex),
    catalog: catalogOf(host.catalogs.statusOf(record.zone.apex)),
    serial: record.serial,
    owners: record.owners,
    file: record.zone.file,
    state: phaseOf(host.loop, record),
    faults: errorsFirst(record.faults).map(faultLine),
    loadedAt: record.loadedAt === null ? null : host.timeText(record.loadedAt),
    answers: answers.get(record.zone.apex) ?? null,
    steered: record.zone.steered.map(({ owner, types, policy }) => ({ owner, types, policy })),
  }));
}

function sourceOf({ transfer, forward }: Zone): ZoneStatus["source"] {
  if (forward !== undefined) return "forward";
  if (transfer.primaries.length > 0) return "secondary";
  return transfer.allowUpdate.length > 0 ? "dynamic" : "file";
}

function secondaryOf(zone: Zone, secondaries: Secondaries): ZoneStatus["secondary"] {
  const status = secondaries.get(zone.apex);
  if (status === undefined || sourceOf(zone) !== "secondary") return null;
  const time = (ms: number | null): string | null => (ms ? new Date(ms).toISOString() : null);
  return {
    primary: status.primary,
    busy: status.busy,
    error: status.lastError,
    confirmedAt: time(status.confirmedAt),
    nextAt: time(status.nextAt),
    expiresAt: time(status.expiresAt),
  };
}

function catalogOf(status: CatalogStatus | null): ZoneStatus["catalog"] {
  if (status === null) return null;
  const clashes = status.clashes.map(({ zone, owner }) => ({ zone, owner }));
  return { ...status, clashes };
}

/** One gauge of each for a catalog; nothing on servers without. */
function catalogFamilies({ catalogs, loop }: Host): readonly Family[] {
  const rows = [...loop.core.zones.keys()].flatMap((apex) => {
    const status = catalogs.statusOf(apex);
    return status === null ? [] : [{ labels: { catalog: apex }, status }];
  });
  const family = (name: string, help: string, of: (status: CatalogStatus) => number): Family => {
    const samples = rows.map(({ labels, status }) => ({ labels, value: of(status) }));
    return { name: `azimuth_catalog_${name}`, help, type: "gauge", samples };
  };
  if (rows.length === 0) return [];
  return [
    family("members", "Zones that are served because a catalog lists them.", (s) => s.members),
    family("clashes", "Listed zones that already exist elsewhere.", (s) => s.clashes.length),
    family("broken", "1 if the catalog cannot be used.", (s) => (s.broken === null ? 0 : 1)),
  ];
}
