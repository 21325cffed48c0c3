// SPDX-License-Identifier: Apache-2.0
/**
 * The status service. It reports the health, readiness, status and metrics of the whole server,
 * including the parts that other services contribute.
 */

import { errorsOf, type Fault } from "../../base/common/faults.ts";
import { COUNTER_DROPPED_LATE } from "../../base/layout/gen/counters.ts";
import { version } from "../../base/system/version.ts";
import { getCluster } from "../../cluster/access.ts";
import { getShownPhase } from "../../reconciler/core/serving.ts";
import { faultLine } from "../../reconciler/desired/unserved-text.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { watchCertificates } from "../../reconciler/reload/expiries.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { createZoneReadiness } from "../../reconciler/service-host/zone-readiness.ts";
import { counterBlock } from "../../runtime/dataplane/memory.ts";
import { tableUse } from "../../runtime/dataplane/publisher.ts";
import { countReaderQueries, listCountingReaders } from "../../runtime/dataplane/reader-counts.ts";
import type { ThreadReport, XdpStatus } from "../../runtime/dataplane/threads.ts";
import type { AnyFamily } from "../../runtime/telemetry/metrics.ts";
import { digestText } from "../../serving/table/digest.ts";
import { currentEpoch, OFFLINE, observedBy } from "../../serving/table/publish.ts";
import type { Condition, Status, ThreadStatus } from "../../state/documents/documents.ts";
import type { EndpointCounts } from "../../steering/planning/report-shapes.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { listVisibleEndpoints } from "../../steering/rules/endpoints.ts";
import {
  countServedZones,
  listServerMetrics,
  type Reported,
  readSavedTableTime,
} from "./metrics.ts";
import { hidePrivateLabels } from "./private-labels.ts";
import {
  checkLiveness,
  checkReadiness,
  listDataWarnings,
  listReasonsNotReady,
} from "./readiness.ts";
import { readSocketDrops } from "./socket-drops.ts";
import { buildXdpDocument, listXdpWarnings, readXdpCounts } from "./xdp.ts";
import { RecentXdp } from "./xdp-part.ts";

export interface StatusService extends Service {
  /** The metrics of all services. */
  allMetrics(hidesPrivate: boolean): readonly AnyFamily[];
  /** The process works: threads run, sockets are bound. */
  live(): Condition;
  /**
   * The server may take traffic: a table is in force, its data is recent, and the answering threads
   * (readers) keep up.
   */
  ready(): Condition;
  status(): Status;
}

export const service = defineService("status", (host): StatusService => {
  const { data, memory, loop, services } = host;
  const { state } = host.configuration;
  // The main thread's last reports. `missing` has a warning for each address that is not bound.
  let reported: Reported = { listen: data.listen, missing: data.missing, threads: [], xdp: null };
  const readerProgress: ReaderProgress = { epochs: new Map(), queries: new Map(), epochAtPoll: 0 };
  // Counts how many of the recent queries XDP has answered. Null while no interface has the
  // program.
  let recentXdp: RecentXdp | null = null;
  const restartedAt = new Map<string, number>();

  const certificates = [
    watchCertificates("dns", () => data.node, state, host.log),
    // A reload changes `apiAccess` at once; `tls` waits for a restart.
    watchCertificates("api", () => state.loaded.node, state, host.log),
  ];
  const listExpiryWarnings = () => certificates.flatMap((watch) => watch.warnings());

  const failedTransfers = new Set<string>();
  const transfers = {
    failed: failedTransfers,
    listUnreadCatalogs: host.catalogs.listUnread,
  };
  const whyUnserved = createZoneReadiness({
    memory,
    loop,
    now: host.now,
    isConfigured: () => state.isConfigured,
    awaitsRevision: () => state.loaded.awaitsRevision === true,
    awaitsStore: () => Boolean(data.node.cluster) && host.store.trouble() !== "",
    awaitsFirstRows: () => getCluster(services).awaitsFirstRows(),
    transfers,
  });

  return {
    onCommand(command) {
      if (command.kind === "threads") {
        noteRestarts(restartedAt, reported.threads, command.threads);
        reported = { ...reported, threads: command.threads };
      } else if (command.kind === "xdp") {
        reported = { ...reported, xdp: command.status };
        recentXdp = watchXdp(host, command.status);
      } else if (command.kind === "listening") {
        reported = { ...reported, listen: command.listen, missing: command.missing };
      }
    },
    onTransfer(report) {
      if (report.kind !== "secondaries") return;
      for (const apex of report.removed) failedTransfers.delete(apex);
      for (const { apex, isUnavailable } of report.list) {
        if (isUnavailable) failedTransfers.add(apex);
        else failedTransfers.delete(apex);
      }
    },
    tick() {
      pollReaders(host, readerProgress);
      recentXdp?.tick(performance.now());
      // The check is run here so that the start-up phase ends even if no client requests /readyz.
      whyUnserved();
      // This logs the warnings even if no client requests them.
      listExpiryWarnings();
    },
    metrics: () => [
      ...listServerMetrics(host, reported),
      ...certificates.flatMap((watch) => watch.families()),
    ],
    warnings: () => [
      ...listDataWarnings(host),
      ...reported.missing,
      ...listXdpWarnings(reported.xdp),
      ...listExpiryWarnings(),
    ],
    reportPart: () => ({ warnings: listExpiryWarnings() }),
    async symptoms() {
      const { listServerSymptoms } = await import("./symptoms.ts");
      const reasons = listReasonsNotReady(host, reported.threads, whyUnserved());
      return [
        ...listServerSymptoms(host, { reported, reasons, restartedAt, recentXdp }),
        ...certificates.flatMap((watch) => watch.symptoms()),
      ];
    },
    allMetrics(hidesPrivate) {
      const families = services.metrics();
      const known = loop.core.isConfigured ? loop.core.desired : null;
      return hidesPrivate ? hidePrivateLabels(families, known) : families;
    },
    live: () => checkLiveness(host),
    ready: () => checkReadiness(host, reported.threads, whyUnserved()),
    status() {
      pollReaders(host, readerProgress);
      return buildStatus(host, reported, readerProgress, recentXdp);
    },
  };
});

/**
 * Starts counting again with each XDP report, because earlier queries do not reflect the attached
 * program. Returns null if XDP is off, or every interface has refused it.
 */
function watchXdp({ memory, data }: Host, { interfaces }: XdpStatus): RecentXdp | null {
  if (data.xdpReader === null || interfaces.every(({ refusal }) => refusal !== null)) return null;
  const recent = new RecentXdp(() => readXdpCounts(memory, data));
  recent.tick(performance.now());
  return recent;
}

/**
 * Updates `times` for the threads that have restarted between two reports. It holds the UNIX time
 * in milliseconds of the last restart, by thread.
 */
function noteRestarts(
  times: Map<string, number>,
  before: readonly ThreadReport[],
  after: readonly ThreadReport[],
): void {
  for (const { name, state, restarts } of after) {
    // A new control thread has no earlier report. It takes the restarts of other threads to be old,
    // and its own to have happened just now.
    const knownRestarts =
      before.find((thread) => thread.name === name)?.restarts ??
      (name === "control" ? 0 : restarts);
    if (state === "restarting" || restarts > knownRestarts) times.set(name, Date.now());
  }
}

/** The last known epoch and number of queries of each reader, by its number. */
interface ReaderProgress {
  readonly epochs: Map<number, number>;
  readonly queries: Map<number, number>;
  /** The epoch of the table at the last poll; 0 before the first. */
  epochAtPoll: number;
}

/**
 * Records the epoch (table version) of each reader thread. A reader shows its epoch only while it
 * is awake, and a poll rarely catches that. But a reader that has answered since the last poll has
 * reached at least the epoch of that poll.
 */
function pollReaders({ memory, data }: Host, progress: ReaderProgress): void {
  for (const { reader } of data.readers) {
    const observed = observedBy(memory.control, reader);
    const queries = countReaderQueries(memory, reader);
    const queriesBefore = progress.queries.get(reader);
    progress.queries.set(reader, queries);

    // OFFLINE means that the reader sleeps.
    if (observed !== OFFLINE) progress.epochs.set(reader, observed);
    else if (queriesBefore !== undefined && queries > queriesBefore && progress.epochAtPoll > 0) {
      progress.epochs.set(reader, Math.max(progress.epochs.get(reader) ?? 0, progress.epochAtPoll));
    }
  }
  progress.epochAtPoll = currentEpoch(memory.control);
}

function listThreadStatuses(
  { memory, data }: Host,
  threads: readonly ThreadReport[],
  progress: ReaderProgress,
): readonly ThreadStatus[] {
  const readerByName = new Map(
    listCountingReaders(data).map((thread) => [thread.name, thread.reader]),
  );
  return threads.map(({ name, state, restarts }) => {
    const reader = readerByName.get(name);
    if (reader === undefined) return { name, state, restarts, observedEpoch: null, queries: 0 };
    const observedEpoch = progress.epochs.get(reader) ?? null;
    const dropped = counterBlock(memory.shared, reader)[COUNTER_DROPPED_LATE]!;
    return {
      name,
      state,
      restarts,
      observedEpoch,
      queries: countReaderQueries(memory, reader),
      dropped,
    };
  });
}

function buildStatus(
  host: Host,
  { listen, threads, xdp }: Reported,
  progress: ReaderProgress,
  recentXdp: RecentXdp | null,
): Status {
  const { memory, loop, data } = host;
  const { state } = host.configuration;
  const use = tableUse(loop.publisher);
  const savedTableSecs = readSavedTableTime(memory);
  const digest = loop.publisher.image.directory?.digest;

  return {
    name: data.node.name,
    version,
    pid: process.pid,
    startedAt: new Date(data.startedAtMs).toISOString(),
    revision: loop.publisher.image.revision,
    epoch: currentEpoch(memory.control),
    digest: digest === undefined ? "" : digestText(digest),
    source:
      savedTableSecs === 0
        ? "live"
        : `saved table of ${new Date(savedTableSecs * 1000).toISOString()}`,
    ...data.dataPlane,
    listen,
    zones: countServedZones(host),
    staleZones: [...loop.core.zones.unsettled.values()].flatMap((zone) =>
      getShownPhase(loop.core, zone) === "stale" ? [zone.zone.apex] : [],
    ),
    endpoints: countEndpoints(loop),
    tableOctetsUsed: use.total - use.free,
    tableOctetsMax: use.total,
    threads: listThreadStatuses(host, threads, progress),
    socketDrops: [...readSocketDrops(listen).values()].reduce((sum, drops) => sum + drops, 0),
    xdp: buildXdpDocument(memory, data.xdpReader, xdp, recentXdp?.part()),
    faults: [
      ...state.faults,
      ...state.credentialFaults,
      ...[...loop.core.maps.values()].flatMap((map) => map.faults),
      ...listFailedZoneFaults(loop),
      ...loop.core.refusal,
    ].map(faultLine),
    /** A default, which the part of another service replaces. */
    forced: [],
    ...host.services.statusPart(),
  };
}

/**
 * Counts the endpoints by status. `forced` are those whose state an operator has set. `waiting` are
 * those that are draining without such an order.
 */
function countEndpoints({ core }: Loop): EndpointCounts {
  const { verdicts, endpoints } = servingConfiguration(core);
  const counts = { up: 0, degraded: 0, down: 0, unknown: 0, draining: 0 };
  let forced = 0;
  let waiting = 0;
  let total = 0;

  listVisibleEndpoints(endpoints).forEach(({ parent }, i) => {
    // An endpoint with a parent is one resolved address of a host name, which is counted itself.
    if (parent !== undefined) return;
    total += 1;
    const status = verdicts[i]?.status ?? "unknown";
    counts[status] += 1;
    if ((verdicts[i]?.forced ?? null) !== null) forced += 1;
    else if (status === "draining") waiting += 1;
  });

  return { total, ...counts, forced, waiting };
}

/** The status names the faults of at most this many zones. The list of zones has all. */
const FAILED_ZONES_MAX = 20;

/** The first fault of zones that are answered with SERVFAIL, or from an older version. */
function listFailedZoneFaults(loop: Loop): readonly Fault[] {
  const faults: Fault[] = [];
  for (const zone of loop.core.zones.unsettled.values()) {
    if (zone.phase !== "failed" && zone.phase !== "stale") continue;
    faults.push(...errorsOf(zone.faults).slice(0, 1));
    if (faults.length === FAILED_ZONES_MAX) break;
  }
  return faults;
}
