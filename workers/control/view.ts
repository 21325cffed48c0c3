// SPDX-License-Identifier: Apache-2.0
/** The documents of the API, from the core, the publisher and the shared memories. */

import { errorsFirst, type Fault, severityOf } from "../../src/base/faults.ts";
import type { DatabaseOffer, DatabaseRequest } from "../../src/control/databases.ts";
import type {
  AnycastOrder,
  AnycastReport,
  ChangeResult,
  Condition,
  EndpointCounts,
  EndpointStatus,
  ExplainDocument,
  ExplainQuery,
  ForcedReply,
  ForcedRequest,
  ForcedStatus,
  HistoryPoints,
  RecordPart,
  RecordsQuery,
  ReloadResult,
  SelectDocument,
  Status,
  ThreadStatus,
  TransitionDocument,
  UpgradeRequest,
  UpgradeStatus,
  ZoneAction,
  ZoneStatus,
} from "../../src/control/documents.ts";
import { subjectText } from "../../src/control/forced.ts";
import { loadOf } from "../../src/control/loads.ts";
import { downForOf, placeWarnings } from "../../src/control/places.ts";
import type { PopShare } from "../../src/control/shares.ts";
import { type ControlCore, served, type ZoneRecord } from "../../src/control/state.ts";
import type { UpstreamStatus } from "../../src/control/upstreams.ts";
import { counterBlock, type Memory } from "../../src/dataplane/memory.ts";
import { tableUse } from "../../src/dataplane/publisher.ts";
import { answersByPop } from "../../src/dataplane/tallies.ts";
import type {
  DataPlane,
  ReaderInfo,
  ThreadReport,
  XdpStatus,
} from "../../src/dataplane/threads.ts";
import type { SecondaryStatus, ZoneChange } from "../../src/dataplane/transfer-link.ts";
import { answersByZone } from "../../src/dataplane/zone-tallies.ts";
import { nameToText } from "../../src/dns/names.ts";
import type { ChallengeService } from "../../src/features/acme/service.ts";
import type { AnycastService } from "../../src/features/anycast/service.ts";
import type { Databases } from "../../src/features/databases/service.ts";
import { forcedStatuses } from "../../src/features/drain/service.ts";
import type { ResolverService } from "../../src/features/latency/resolvers.ts";
import type { LatencyService, Measurement } from "../../src/features/latency/service.ts";
import { createOverview } from "../../src/features/overview/overview.ts";
import type { ProbeWatch } from "../../src/features/probes/watch.ts";
import { rememberSelections } from "../../src/features/redirect/selections.ts";
import { readRecords, zoneFile } from "../../src/features/zones/records.ts";
import { delayOf } from "../../src/health/delay.ts";
import { addressWithPort } from "../../src/health/targets.ts";
import type { LoadFigures } from "../../src/health/types.ts";
import {
  CONTROL_BLOCK_SIZE,
  CONTROL_BLOCK_STALE_SINCE_SECS,
  READER_SIZE,
  READER_STATE,
} from "../../src/layout/gen/control.ts";
import {
  COUNTER_DROPPED_LATE,
  COUNTER_QUERIES_TCP,
  COUNTER_QUERIES_UDP,
} from "../../src/layout/gen/counters.ts";
import { READER_STATE_SERVING } from "../../src/layout/gen/enums.ts";
import { EPOCH_MAX } from "../../src/layout/limits.ts";
import type { CatalogStatus, Catalogs } from "../../src/reload/catalogs.ts";
import type { Explainer } from "../../src/reload/explainer.ts";
import type { Loop } from "../../src/reload/loop.ts";
import { type RefusedFiles, refusedFileWarnings } from "../../src/reload/refused-files.ts";
import type { ControlTransfer } from "../../src/reload/transfer.ts";
import { faultLine, ONLY_SAVED, refusedText } from "../../src/reload/unserved-text.ts";
import { createZoneReadiness } from "../../src/reload/zone-readiness.ts";
import type { Zone } from "../../src/resource/types.ts";
import type { ClusterQuestion, ClusterReply } from "../../src/revision/documents.ts";
import { socketDrops } from "../../src/system/socket-drops.ts";
import { digestText } from "../../src/table/digest.ts";
import { currentEpoch, currentRoot, observedBy } from "../../src/table/publish.ts";
import { exposition, type Family } from "../../src/telemetry/metrics.ts";
import type { TransitionRing } from "../../src/telemetry/transitions.ts";
import type { ApiService } from "./api.ts";
import {
  allAnswerTimes,
  countingReaders,
  metrics,
  readersEnd,
  type ServedFacts,
} from "./metrics.ts";
import { xdpDocument, xdpWarnings } from "./xdp-status.ts";

export interface ViewInput {
  readonly name: string;
  readonly version: string;
  readonly startedAtMs: number;
  readonly listen: readonly string[];
  readonly readers: readonly ReaderInfo[];
  readonly transferReader: number;
  /** Null without the program at XDP. */
  readonly xdpReader: number | null;
  readonly xdp: () => XdpStatus | null;
  readonly secondaries: ReadonlyMap<string, SecondaryStatus>;
  readonly upstreams: () => readonly UpstreamStatus[];
  readonly catalogs: Pick<Catalogs, "memberOf" | "statusOf" | "warnings">;
  readonly dataPlane: DataPlane;
  readonly memory: Memory;
  readonly loop: Loop;
  readonly transitions: TransitionRing;
  readonly probeWatch: ProbeWatch;
  readonly explainer: Explainer;
  /** Rates and times of an earlier run. */
  readonly points?: HistoryPoints | null;
  readonly reportLoad: (endpoint: string, figures: LoadFigures) => boolean;
  readonly threads: () => readonly ThreadReport[];
  /** Faults of the last configuration that was read. */
  readonly configFaults: () => readonly Fault[];
  /** What is wrong with certificates, secrets and databases, by file; empty for a sound one. */
  readonly refusedFiles: () => RefusedFiles;
  readonly databases: Pick<Databases, "list" | "put" | "change" | "warnings">;
  readonly strategies: { warnings(): readonly string[] };
  /** The last configuration that was read is not in force. */
  readonly configRefused: () => boolean;
  /** False while the saved table serves without any good configuration. */
  readonly isConfigured: () => boolean;
  readonly awaitsRevision: () => boolean;
  readonly certificates: { warnings(): readonly string[] };
  /** Why a listener could not be opened. */
  readonly missing: readonly string[];
  /** Why the state folder cannot be written; null if it can. */
  readonly unsaved: () => string | null;
  readonly api: Pick<ApiService, "status" | "families">;
  readonly anycast: Pick<AnycastService, "report" | "status">;
  /** Shares of POPs that are not as wanted. */
  readonly differences: () => readonly PopShare[];
  /** Of the parts of this thread that count by themselves. */
  readonly families: () => readonly Family[];
  readonly latencies: Pick<LatencyService, "latencies" | "measured">;
  readonly resolvers: Pick<ResolverService, "reported">;
  readonly reload: () => Promise<ReloadResult>;
  readonly stop: () => void;
  readonly upgrade: () => UpgradeStatus;
  readonly beginUpgrade: (wish: UpgradeRequest) => UpgradeStatus | null;
  readonly zoneAction: (zone: string, action: ZoneAction) => Promise<Condition | null>;
  readonly force: (wish: ForcedRequest) => ForcedReply | Promise<ForcedReply>;
  readonly acme: Omit<ChallengeService, "tick">;
  readonly changeZone: ControlTransfer["change"];
  /** Asks the thread of the cluster. */
  readonly fleet: (question: ClusterQuestion) => Promise<ClusterReply>;
  /** UNIX time of a moment on the loop's clock. */
  readonly wallTime: (instant: number) => string;
}

/** What a browser reports goes to those who learn from it. */
function measuredBy({ latencies, resolvers }: Pick<ViewInput, "latencies" | "resolvers">) {
  return (client: string, list: readonly Measurement[], name?: string) => {
    if (name !== undefined) resolvers.reported(name, client);
    return name !== undefined && list.length === 0 ? "taken" : latencies.measured(client, list);
  };
}

/** The interface that src/api serves (its ControlView has this shape). */
export function createView(input: ViewInput) {
  const { loop, memory, explainer } = input;
  const seen: Seen = { epochs: new Map(), queries: new Map(), epochAtLook: 0 };
  const whyUnserved = createZoneReadiness(input);
  const ready = (): Condition => readiness(input, whyUnserved());
  const overview = overviewOf(input);
  return {
    ...overview,
    metrics: (): string => exposition(metrics(input, servedFacts(input))),
    families: (): readonly Family[] => metrics(input, servedFacts(input)),
    live: (): Condition => live(input),
    ready,
    status: (): Status => {
      look(input, seen);
      return status(input, seen);
    },
    /** Looks where the readers are; to be called now and then, since a sleeping one does not say. */
    look: (): void => {
      look(input, seen);
      overview.sample(Date.now());
      // The start ends also if nobody asks.
      whyUnserved();
    },
    zones: (): readonly ZoneStatus[] => zones(input),
    endpoints: (): readonly EndpointStatus[] => endpoints(input),
    ...changesOf(input),
    ...databasesOf(input),
    explain: (query: ExplainQuery): ExplainDocument | { readonly error: string } =>
      currentRoot(memory.control) === 0
        ? { error: "no table is in force yet" }
        : explainer.explain(query),
    select: rememberSelections({
      select: (name, client, type): SelectDocument | null =>
        currentRoot(memory.control) === 0 ? null : explainer.select(name, client, type),
      // Both only grow, so the sum is another one whenever either is.
      version: () => currentEpoch(memory.control) + loop.last.wordsWritten,
      now: () => performance.now(),
    }),
    reportLoad: input.reportLoad,
    reportAnycast(report: AnycastReport): AnycastOrder | null {
      const order = input.anycast.report(report);
      return order === null ? null : { ...order, ready: ready() };
    },
    latencies: () => input.latencies.latencies(),
    measured: measuredBy(input),
    reload: input.reload,
    stop: input.stop,
    upgrade: input.upgrade,
    beginUpgrade: input.beginUpgrade,
    zoneAction: input.zoneAction,
    forced: (): readonly ForcedStatus[] => forcedStatuses(loop.core),
    force: input.force,
    records: (zone: string, query: RecordsQuery): RecordPart | null =>
      readRecords(memory, zone, query),
    changeRecords: async (
      zone: string,
      change: Omit<ZoneChange, "records">,
    ): Promise<ChangeResult | null> =>
      loop.core.zones.has(zone) ? input.changeZone(zone, { ...change, records: [] }) : null,
    challenges: input.acme.list,
    addChallenge: input.acme.add,
    removeChallenge: input.acme.remove,
    zoneFile: (zone: string) => zoneFile(memory, zone, loop.core.zones.get(zone)?.zone.steered),
    fleet: input.fleet,
    core: loop.core,
  };
}

function overviewOf(input: ViewInput) {
  const { loop, memory } = input;
  const counting = countingReaders(input).map(({ reader }) => reader);
  return createOverview({
    core: loop.core,
    queries: () => counting.reduce((sum, reader) => sum + queriesOf(memory, reader), 0),
    durations: () => allAnswerTimes(input),
    answers: () => answersByPop(loop.publisher.tallies, readersEnd(input)),
    points: input.points ?? null,
  });
}

function databasesOf({ databases }: Pick<ViewInput, "databases">) {
  return {
    databases: () => databases.list(),
    putDatabase: (offer: DatabaseOffer) => databases.put(offer),
    changeDatabase: (wish: DatabaseRequest) => databases.change(wish),
  };
}

function changesOf(input: ViewInput) {
  return {
    transitions: (limit: number, after = 0): readonly TransitionDocument[] =>
      input.transitions.list({ limit, after }),
    onTransition: (listener: () => void) => input.transitions.listen(listener),
  };
}

function condition(reasons: readonly string[]): Condition {
  return { ok: reasons.length === 0, reasons };
}

function readerState(memory: Memory, reader: number): number {
  return Atomics.load(
    memory.control,
    (CONTROL_BLOCK_SIZE + reader * READER_SIZE + READER_STATE) >> 2,
  );
}

/** Every reader has its sockets. A thread that is being restarted makes this node limp, not dead. */
function live(input: ViewInput): Condition {
  const serving = input.readers.filter(
    ({ reader }) => readerState(input.memory, reader) === READER_STATE_SERVING,
  );
  return condition(serving.length > 0 ? [] : ["no thread has opened its sockets"]);
}

/** How many epochs an awake reader may be behind before the node takes no more traffic. */
const EPOCH_LAG_MAX = 8;

function readiness(input: ViewInput, unserved: string | null): Condition {
  const { memory, readers } = input;
  const reasons = unserved === null ? [] : [unserved];
  const epoch = currentEpoch(memory.control);
  for (const { name, reader } of readers) {
    if (readerState(memory, reader) !== READER_STATE_SERVING)
      reasons.push(`${name} is not serving`);
    const observed = observedBy(memory.control, reader);
    if (observed !== EPOCH_MAX && epoch - observed > EPOCH_LAG_MAX) {
      reasons.push(`${name} is ${epoch - observed} epochs behind`);
    }
  }
  const lesser = [...warnings(input)];
  for (const { name, state } of input.threads()) {
    if (state !== "restarting") continue;
    // Answers do not need the cluster, and its failure may be the same on all servers.
    if (name === "raft") lesser.push("raft is being restarted: see azimuth fleet");
    else reasons.push(`${name} is being restarted`);
  }
  return { ...condition(reasons), warnings: lesser };
}

/** What it serves is less or older than what was wanted, or would be lost: no reason to send clients away. */
function warnings(input: ViewInput): readonly string[] {
  const unsaved = input.unsaved();
  const { failed, stale, saved } = zoneCounts(input.loop);
  return [
    ...(input.configRefused() ? [refusedText(input.isConfigured())] : []),
    ...(failed > 0 ? [`zones without data, which get SERVFAIL: ${failed}`] : []),
    ...(stale > 0 ? [`zones that are served in an older version: ${stale}`] : []),
    ...(saved > 0 ? [`zones of the saved table that are still being compiled: ${saved}`] : []),
    ...(input.loop.core.refusal.length > 0 ? ["the last table could not be published"] : []),
    ...(unsaved === null ? [] : [`the table could not be saved: ${unsaved}`]),
    ...refusedFileWarnings(input.refusedFiles()),
    ...(input.isConfigured() || input.configRefused() ? [] : [ONLY_SAVED]),
    ...placeWarnings(input.loop.core),
    ...[input.probeWatch, input.databases, input.strategies].flatMap((one) => one.warnings()),
    ...input.certificates.warnings(),
    ...input.catalogs.warnings(),
    ...input.missing,
    ...xdpWarnings(input.xdp()),
  ];
}

/** Where the readers were when they last spoke, by number. */
interface Seen {
  readonly epochs: Map<number, number>;
  readonly queries: Map<number, number>;
  epochAtLook: number;
}

/**
 * A reader says which epoch it is in only while it is awake, which is never when one looks. But who
 * has answered since the last look has been in the epoch of that look, or in a later one.
 */
function look({ memory, readers }: ViewInput, seen: Seen): void {
  for (const { reader } of readers) {
    const observed = observedBy(memory.control, reader);
    const queries = queriesOf(memory, reader);
    const before = seen.queries.get(reader);
    seen.queries.set(reader, queries);
    if (observed !== EPOCH_MAX) seen.epochs.set(reader, observed);
    else if (before !== undefined && queries > before && seen.epochAtLook > 0) {
      seen.epochs.set(reader, Math.max(seen.epochs.get(reader) ?? 0, seen.epochAtLook));
    }
  }
  seen.epochAtLook = currentEpoch(memory.control);
}

function queriesOf(memory: Memory, reader: number): number {
  const words = counterBlock(memory.shared, reader);
  return words[COUNTER_QUERIES_UDP]! + words[COUNTER_QUERIES_TCP]!;
}

function threadStatuses(input: ViewInput, seen: Seen): readonly ThreadStatus[] {
  const { memory } = input;
  const byName = new Map(countingReaders(input).map((one) => [one.name, one.reader]));
  return input.threads().map(({ name, state, restarts }) => {
    const reader = byName.get(name);
    if (reader === undefined) return { name, state, restarts, observedEpoch: null, queries: 0 };
    const observedEpoch = seen.epochs.get(reader) ?? null;
    const dropped = counterBlock(memory.shared, reader)[COUNTER_DROPPED_LATE]!;
    return { name, state, restarts, observedEpoch, queries: queriesOf(memory, reader), dropped };
  });
}

function status(input: ViewInput, seen: Seen): Status {
  const { memory, loop } = input;
  const use = tableUse(loop.publisher);
  const stale = staleSince(memory);
  const digest = loop.publisher.image.directory?.digest;
  return {
    name: input.name,
    version: input.version,
    pid: process.pid,
    startedAt: new Date(input.startedAtMs).toISOString(),
    revision: loop.publisher.image.revision,
    epoch: currentEpoch(memory.control),
    digest: digest === undefined ? "" : digestText(digest),
    source: stale === 0 ? "live" : `saved table of ${new Date(stale * 1000).toISOString()}`,
    ...input.dataPlane,
    listen: input.listen,
    zones: servedZones(input),
    staleZones: [...loop.core.zones].flatMap(([apex, zone]) =>
      phaseOf(loop, zone) === "stale" ? [apex] : [],
    ),
    endpoints: endpointCounts(loop),
    tableOctetsUsed: use.total - use.free,
    tableOctetsMax: use.total,
    threads: threadStatuses(input, seen),
    socketDrops: [...socketDrops(input.listen).values()].reduce((sum, one) => sum + one, 0),
    xdp: xdpDocument(memory, input.xdpReader, input.xdp()),
    faults: [
      ...input.configFaults(),
      ...[...loop.core.maps.values()].flatMap((map) => map.faults),
      ...failedZoneFaults(loop),
      ...loop.core.refusal,
    ].map(faultLine),
    forced: forcedStatuses(loop.core),
    shares: input.differences().map(({ differs: _differs, ...share }) => share),
    anycast: input.anycast.status(),
    upstreams: input.upstreams(),
    api: input.api.status(),
  };
}

function endpointCounts({ core }: Loop): EndpointCounts {
  const { verdicts, endpoints } = served(core);
  const counts = { up: 0, degraded: 0, down: 0, unknown: 0, draining: 0 };
  let forced = 0;
  let waiting = 0;
  endpoints.endpoints.forEach((_, i) => {
    const status = verdicts[i]?.status ?? "unknown";
    counts[status] += 1;
    if ((verdicts[i]?.forced ?? null) !== null) forced += 1;
    else if (status === "draining") waiting += 1;
  });
  return { total: endpoints.endpoints.length, ...counts, forced, waiting };
}

function staleSince(memory: Memory): number {
  return Atomics.load(memory.control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2) >>> 0;
}

/** Failed zones whose fault the status names; all are in the list of zones. */
const FAILED_ZONES_MAX = 20;

/** The first fault of zones that are answered with SERVFAIL, or from an older version. */
function failedZoneFaults(loop: Loop): readonly Fault[] {
  const faults: Fault[] = [];
  for (const zone of loop.core.zones.values()) {
    if (zone.phase !== "failed" && zone.phase !== "stale") continue;
    faults.push(...zone.faults.filter((one) => severityOf(one) === "error").slice(0, 1));
    if (faults.length === FAILED_ZONES_MAX) break;
  }
  return faults;
}

/** A version that the table refuses, as for want of room, leaves an older one in force, or none. */
function phaseOf({ core }: Loop, { phase, waiting, inForce }: ZoneRecord): ZoneRecord["phase"] {
  if (phase !== "loaded" || waiting === null || core.refusal.length === 0) return phase;
  return inForce ? "stale" : "failed";
}

/** Without a configuration those of the saved table, placeholders included. */
function servedZones({ loop, isConfigured }: ViewInput): number {
  return isConfigured() ? zoneCounts(loop).served : loop.publisher.image.zoneCount;
}

/**
 * Zones with data in the table, and those that are configured and have none there. `saved`: those
 * whose files nobody has looked at since the start.
 */
function zoneCounts(loop: Loop) {
  let served = 0;
  let stale = 0;
  let failed = 0;
  let saved = 0;
  for (const zone of loop.core.zones.values()) {
    const phase = phaseOf(loop, zone);
    if (zone.inForce) served += 1;
    if (phase === "failed" || phase === "expired") failed += 1;
    if (phase === "stale") stale += 1;
    if (phase === "loading" && zone.inForce) saved += 1;
  }
  return { served, failed, stale, saved };
}

function zones(input: ViewInput): readonly ZoneStatus[] {
  const counted = answersByZone(input.loop.publisher.zoneTallies, readersEnd(input)).zones;
  const answers = new Map(counted.map((one) => [nameToText(one.apex), one.answers]));
  return [...input.loop.core.zones.values()].map((record) => ({
    zone: record.zone.apex,
    source: sourceOf(record.zone),
    secondary: secondaryOf(record.zone, input),
    member: input.catalogs.memberOf(record.zone.apex),
    catalog: catalogOf(input.catalogs.statusOf(record.zone.apex)),
    serial: record.serial,
    owners: record.owners,
    file: record.zone.file,
    state: phaseOf(input.loop, record),
    faults: errorsFirst(record.faults).map(faultLine),
    loadedAt: record.loadedAt === null ? null : input.wallTime(record.loadedAt),
    answers: answers.get(record.zone.apex) ?? null,
    steered: record.zone.steered.map(({ owner, types, policy }) => ({ owner, types, policy })),
  }));
}

function sourceOf({ transfer, forward }: Zone): ZoneStatus["source"] {
  if (forward !== undefined) return "forward";
  if (transfer.primaries.length > 0) return "secondary";
  return transfer.allowUpdate.length > 0 ? "dynamic" : "file";
}

function secondaryOf(zone: Zone, { secondaries }: ViewInput): ZoneStatus["secondary"] {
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

function endpoints(input: ViewInput): readonly EndpointStatus[] {
  const { core } = input.loop;
  const { endpoints, targets, verdicts, byProbes } = served(core);
  const forced = new Map(forcedStatuses(core).map((one) => [one.subject, one]));
  return endpoints.endpoints.map(({ id, pool, pop }, i) => {
    const by = verdicts[i]?.forced ?? null;
    const wanted = targets.endpoints.get(id);
    const keys = [...(wanted?.v4 ?? []), ...(wanted?.v6 ?? []), ...(wanted?.whole ?? [])];
    return {
      endpoint: id,
      pool,
      pop: pop.id,
      status: verdicts[i]?.status ?? "unknown",
      probed: byProbes[i]?.status ?? "unknown",
      forced: by === null ? null : (forced.get(subjectText(by)) ?? null),
      downFor: downForOf(verdicts[i] ?? {}),
      delay: by === null ? delayStatus(input, id, pool) : null,
      load: loadStatus(core, id),
      addresses: keys.map((key) => {
        const target = core.probed.get(key);
        const track = core.tracks.get(key);
        return {
          address: target === undefined ? "" : addressWithPort(target),
          status: track?.status ?? "unknown",
          since: track === undefined ? null : input.wallTime(track.since),
          rttMs: track?.rttMs ?? null,
          reason: track?.reason ?? "",
          certificateExpiresAt: timeOf(track?.certificate?.toSecs),
        };
      }),
    };
  });
}

function delayStatus(input: ViewInput, id: string, pool: string): EndpointStatus["delay"] {
  const { endpoints, delays } = served(input.loop.core);
  const rule = endpoints.pools.get(pool)!.delay;
  const found = rule === null ? null : delayOf(delays.get(id) ?? {}, rule);
  if (found === null) return null;
  const { phase, endsAt } = found;
  return { phase, until: endsAt === null ? null : input.wallTime(endsAt) };
}

function loadStatus({ loadTable }: ControlCore, id: string): EndpointStatus["load"] {
  const found = loadOf(loadTable, id);
  if (found === null) return null;
  const { load = null, capacity = 0 } = found.fact ?? {};
  const reason = found.refusal?.reason ?? "";
  return { value: load, capacity: capacity === 0 ? null : capacity, reason };
}

function timeOf(secs: number | undefined): string | null {
  return secs === undefined ? null : new Date(secs * 1000).toISOString();
}

function servedFacts(input: ViewInput): ServedFacts {
  const { failed, stale } = zoneCounts(input.loop);
  return { served: servedZones(input), failed, stale, staleSinceSecs: staleSince(input.memory) };
}
