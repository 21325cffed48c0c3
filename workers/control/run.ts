// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the parts of the control thread: configuration, loop, watcher, saver, API.
 *
 * A restart of this thread costs no query: it finds the table in memory and continues from it. It
 * compiles the configuration again, and equal segments keep their places.
 */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { SAVED_ZONES_FOLDER } from "../../src/config/load.ts";
import {
  noUpgrade,
  type ReloadResult,
  type UpgradeRequest,
  type UpgradeStatus,
} from "../../src/control/documents.ts";
import { type UpstreamStatus, upstreamStatuses } from "../../src/control/upstreams.ts";
import { mapMemory } from "../../src/dataplane/memory.ts";
import { createPublisher, type Publisher } from "../../src/dataplane/publisher.ts";
import type { ThreadReport, XdpStatus } from "../../src/dataplane/threads.ts";
import type { SecondaryStatus } from "../../src/dataplane/transfer-link.ts";
import { nameFromText } from "../../src/dns/names.ts";
import { createChallengeService } from "../../src/features/acme/service.ts";
import { createAnycastService } from "../../src/features/anycast/service.ts";
import { watchClusterCertificates } from "../../src/features/cluster/control/certificates.ts";
import {
  type ClusterService,
  createClusterService,
} from "../../src/features/cluster/control/cluster.ts";
import { createRevisions } from "../../src/features/cluster/control/revisions.ts";
import { openWithStaged } from "../../src/features/cluster/control/staged-revision.ts";
import { createDatabases } from "../../src/features/databases/service.ts";
import { openForced } from "../../src/features/drain/saved-states.ts";
import type { ForcedServiceOptions } from "../../src/features/drain/service.ts";
import { createResolverService } from "../../src/features/latency/resolvers.ts";
import {
  createLatencyService,
  type LatencyServiceOptions,
} from "../../src/features/latency/service.ts";
import {
  type OtlpService,
  openOtlp,
  tracedReloads,
} from "../../src/features/opentelemetry/service.ts";
import {
  createSavedHistory,
  type EarlierHistory,
  pointsOf,
  readHistory,
  type SavedHistory,
} from "../../src/features/overview/saved-history.ts";
import { createSavedDelays } from "../../src/features/probes/saved-delays.ts";
import { createSavedHealth } from "../../src/features/probes/saved-health.ts";
import { createProbeWatch, type ProbeWatch } from "../../src/features/probes/watch.ts";
import { createStrategies, type StrategiesOptions } from "../../src/features/strategies/service.ts";
import { createWebhooks, type Webhooks } from "../../src/features/webhooks/service.ts";
import { createZoneActions } from "../../src/features/zones/actions.ts";
import type { LoadFigures } from "../../src/health/types.ts";
import { createCatalogs } from "../../src/reload/catalogs.ts";
import { createChangedFiles } from "../../src/reload/changed-files.ts";
import type { ConfigurationOptions } from "../../src/reload/configuration.ts";
import { createExplainer } from "../../src/reload/explainer.ts";
import { removeFormerCopies } from "../../src/reload/former-copies.ts";
import { createKeyring } from "../../src/reload/keyring.ts";
import { createKnownZones } from "../../src/reload/known-zones.ts";
import { createLoop, type Loop } from "../../src/reload/loop.ts";
import { createNodeSettings, createZoneKinds } from "../../src/reload/node-settings.ts";
import { refusedFiles } from "../../src/reload/refused-files.ts";
import { createReloads } from "../../src/reload/reloads.ts";
import { steeringOf } from "../../src/reload/saved-steering.ts";
import { createSaver } from "../../src/reload/saver.ts";
import { reloadAll } from "../../src/reload/settled.ts";
import { createControlTransfer } from "../../src/reload/transfer.ts";
import { createWants } from "../../src/reload/wanted-transfers.ts";
import { plannedEnds } from "../../src/resource/periods.ts";
import { makeFolder } from "../../src/system/folder.ts";
import { giveWay, NICE_CONTROL } from "../../src/system/priority.ts";
import { version } from "../../src/system/version.ts";
import { currentRoot } from "../../src/table/publish.ts";
import { findZone, readZoneHeader, type TableImage } from "../../src/table/table-image.ts";
import { createLog, type Log } from "../../src/telemetry/log.ts";
import type { Family } from "../../src/telemetry/metrics.ts";
import { createTransitionRing, type TransitionRing } from "../../src/telemetry/transitions.ts";
import type {
  ControlCommand,
  ControlData,
  ControlReport,
  LastGood,
  Packed,
} from "../../src/threads/messages.ts";
import { type AnswerCounter, createAnswerCounter } from "./answer-counter.ts";
import { createApiService } from "./api.ts";
import { createLifeSign } from "./life-sign.ts";
import { createListening } from "./listening.ts";
import { listenToProber } from "./probe-results.ts";
import { createTicks } from "./ticks.ts";
import { createTransferHandlers, type ReportTargets } from "./transfer-reports.ts";
import { createTransitionLog } from "./transition-log.ts";
import { createView } from "./view.ts";

export { readFirst } from "../../src/reload/config-reader.ts";

/** Also the longest that a verdict waits for its plan. Milliseconds. */
const TICK_MS = 250;
/**
 * The API's libraries take longer to load than a usual zone to compile, and meanwhile this thread
 * could not publish it: they wait for the first table, but no longer than this. Milliseconds.
 */
const API_AFTER_MS = 1000;
/** Between the reply to a stop and the end of the API. Milliseconds. */
const STOP_AFTER_MS = 50;

/** Threads that this one starts. */
export interface ThreadEntries {
  readonly compiler: URL;
  readonly strategy: URL;
  readonly database: URL;
}

type Post = (report: ControlReport) => void;
type Parts = ReturnType<typeof assemble>;

/** What others report about themselves, for status and metrics. */
interface Reported {
  /** By apex. */
  readonly secondaries: Map<string, SecondaryStatus>;
  upstreams: readonly UpstreamStatus[];
  threads: readonly ThreadReport[];
  xdp: XdpStatus | null;
  upgrade: UpgradeStatus;
}

const NOTHING_REPORTED: Omit<Reported, "secondaries"> = {
  ...{ upstreams: [], threads: [], xdp: null, upgrade: noUpgrade },
};

const now = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Runs until told to stop. `post` speaks to the supervisor. */
export async function runControl(
  data: ControlData,
  entries: ThreadEntries,
  post: Post,
  onCommand: (handle: (command: ControlCommand) => void) => void,
): Promise<void> {
  const parts = assemble(data, entries, post);
  const { configuration, files, loop, memory, reported, saver } = parts;
  // From here on no change is missed, though it takes a while until the API listens.
  files.configured();
  // The compilers begin now: the API, whose libraries take longest to load, is not needed for that.
  configuration.begin();
  // Until it succeeds status and metrics say what is wrong with the state folder.
  if (!data.isClaimed) saver.soon();

  const takeCommands = awaitCommands(onCommand, parts);
  const reloadFiles = createReloads(() => reloadAll(parts));
  const reload = confirming(parts, reloadFiles);
  const revisions = createRevisions(parts, reloadFiles);
  const { cluster, otlp, transitions } = parts;
  const probeWatch = createProbeWatch({ core: loop.core, transitions, wallTime: Date.now });
  await Promise.race([parts.firstTable, pause(API_AFTER_MS)]);
  const showLife = createLifeSign(memory.control, post);
  showLife();
  const { lists, update, noteMissing } = createListening(data, parts.log);
  const ticks = createTicks();
  const tally = createAnswerCounter(data, loop);
  const families = () => familiesOf([ticks, tally, ...countingOf(parts)]);
  const view = createView({
    ...viewOf(data, parts, probeWatch, tally),
    ...lists,
    reload,
    families,
  });
  const history = keepHistory(data, parts, view.history);
  const api = await parts.api.open(view, parts.servesSaved ? noteMissing : null);
  let prober = data.prober;
  listenToProber({ ...parts, now }, prober, probeWatch);
  ticks.start(TICK_MS, () => {
    tick(parts);
    revisions.tick();
    tally.look(now());
    view.look();
    history.tick();
    showLife();
  });
  otlp?.start(view.families);
  post({ kind: "ready", api: api.addresses });

  await new Promise<void>((resolve) => {
    takeCommands((command) => {
      if (command.kind === "reload") void reload();
      else if (command.kind === "revision") void revisions.load(command.revision);
      else if (command.kind === "listening") update(command);
      else if (command.kind === "threads") reported.threads = command.threads;
      else if (command.kind === "xdp" || command.kind === "upgrade") note(reported, command);
      else if (command.kind === "prober") {
        prober = command.port;
        listenToProber({ ...parts, now }, prober, probeWatch);
      } else if (!cluster.take(command)) resolve();
    });
  });
  ticks.stop();
  await closeParts(parts, prober, api);
  await history.close();
  post({ kind: "stopped", unsaved: saver.problem() });
}

/** NOTIFY and UPDATE do not wait for the API: their channel is taken at once, other commands later. */
function awaitCommands(
  onCommand: (handle: (command: ControlCommand) => void) => void,
  { transfer, post }: Parts,
): typeof onCommand {
  const early: ControlCommand[] = [];
  let take = (command: ControlCommand): void => void early.push(command);
  onCommand((command) =>
    command.kind === "transfer" ? transfer.connect(command.port) : take(command),
  );
  post({ kind: "takes-transfers" });
  return (handle) => {
    take = handle;
    for (const command of early.splice(0)) handle(command);
  };
}

/** An operator's reload confirms that catalogs remove most zones, also catalogs that it has just read. */
function confirming({ catalogs, lookAtCatalogs }: Parts, reload: () => Promise<ReloadResult>) {
  return async (): Promise<ReloadResult> => {
    const result = await reload();
    lookAtCatalogs();
    catalogs.confirm();
    lookAtCatalogs();
    return result;
  };
}

async function closeParts(
  parts: Parts,
  prober: ControlData["prober"],
  api: { close(): Promise<void> },
): Promise<void> {
  const { databases, files, health, otlp, strategies, transfer, webhooks } = parts;
  for (const one of [parts.delays, parts.forced, parts.latencies]) one.close();
  // First of all: a job that is cut off from here on must not be taken for a fault of its zone.
  const compilersEnd = parts.loop.close();
  // The prober ends with its port, and this thread could not end while it listens.
  for (const one of [prober, transfer, webhooks, otlp, files]) one?.close();
  await api.close();
  await Promise.all([strategies.close(), databases.close(), health.close()]);
  await compilersEnd;
  await parts.saver.close();
}

/** Has the main thread start another program, unless it does so already. */
function upgradesOf(reported: Reported, post: Post) {
  return (wish: UpgradeRequest): UpgradeStatus | null => {
    if (reported.upgrade.state === "running") return null;
    const id = randomUUID();
    reported.upgrade = { state: "running", id, from: version, to: "", reason: "" };
    // Not at once: the reply goes first, and this thread is ended soon.
    setTimeout(() => post({ kind: "upgrade", order: { id, ...wish } }), STOP_AFTER_MS);
    return reported.upgrade;
  };
}

function note(
  reported: Reported,
  command: Extract<ControlCommand, { readonly kind: "xdp" | "upgrade" }>,
): void {
  if (command.kind === "xdp") reported.xdp = command.status;
  else reported.upgrade = command.status;
}

/** Parts with metrics of their own. */
function countingOf({
  anycast,
  certificates,
  cluster,
  databases,
  otlp,
  strategies,
  webhooks,
}: Parts) {
  return [webhooks, otlp, cluster, certificates, databases, anycast, strategies];
}

function familiesOf(
  parts: readonly (Pick<ClusterService, "families"> | null)[],
): readonly Family[] {
  return parts.flatMap((one) => one?.families() ?? []);
}

function keepHistory(
  { node }: ControlData,
  { log, transitions }: Pick<Parts, "log" | "transitions">,
  history: Parameters<typeof pointsOf>[0],
): SavedHistory {
  const { stateFolder } = node;
  const points = () => pointsOf(history);
  return createSavedHistory({ stateFolder, log, transitions: transitions.list, points });
}

/** What has to be looked at now and then. */
function tick(parts: Parts): void {
  const {
    acme,
    cluster,
    configuration,
    delays,
    forced,
    latencies,
    lookAtCatalogs,
    loop,
    strategies,
  } = parts;
  forced.tick();
  acme.tick();
  parts.anycast.tick();
  configuration.checkPeriods();
  strategies.tick();
  parts.databases.tick();
  parts.resolvers.tick();
  loop.feed({ kind: "tick", now: now() });
  delays.tick();
  parts.health.tick();
  latencies.tick();
  cluster.tick();
  // A member that begins anew may have had nothing in the table whose end would be published.
  lookAtCatalogs();
}

/** Makes all parts of the thread; nothing is compiled or watched yet. */
function assemble(data: ControlData, entries: ThreadEntries, post: Post) {
  const { node, configFile } = data;
  const { stateFolder } = node;
  const log = createLog({ thread: "control", level: node.logLevel });
  const memory = mapMemory(data.memory);
  const webhooks = createWebhooks(node.name, log);
  const otlp = openOtlp(node, log);
  const { transitions, points } = openTransitions(data, log, webhooks, otlp);
  const publisher = createPublisher(memory);
  const { known, saver } = openSaved(publisher, node, entries.compiler, log, () => loop);
  const folders = { state: stateFolder, zones: join(stateFolder, SAVED_ZONES_FOLDER) };
  const catalogs = createCatalogs(folders, log);
  const root = (): number => currentRoot(memory.control);
  const servesSaved = root() !== 0;
  const { firstTable, onFirstTable } = awaitTable(servesSaved);
  const onApply: ConfigurationOptions["onApply"] = (...loaded) => apply(parts, post, ...loaded);
  const wanted = { log, transitions, servesSaved, onApply, core: () => loop.core };
  const { opened, onStaged } = openWithStaged(data, catalogs, wanted, post);
  const configuration = tracedReloads(opened, otlp);
  const lookAtCatalogs = (): void => {
    const { isConfigured, loaded } = configuration.state;
    if (isConfigured && catalogs.look(loaded.state, memory.table, root())) configuration.apply();
  };
  const files = createChangedFiles({
    configFile,
    active: node.watch,
    now,
    configuration: () => configuration,
    loop: () => loop,
  });
  const reported: Reported = { ...NOTHING_REPORTED, secondaries: new Map() };
  const onNeeded = (): void => post({ kind: "transfers" });
  const handlers = createTransferHandlers((): ReportTargets => parts, now, onNeeded);
  const transfer = createControlTransfer(wantedBy(configuration, log), handlers);
  const saved = servesSaved ? steeringOf(publisher, configuration, data) : null;
  const shared = { log, transitions, now };
  const loop = createLoop({
    ...shared,
    publisher,
    compilerEntry: entries.compiler,
    stateFolder,
    places: () => configuration.placeOf,
    known,
    tracer: otlp?.tracer ?? null,
    onTableChanged: () => {
      onFirstTable();
      saver.soon();
      transfer.published();
      // Not at once: a publication is under way.
      setImmediate(lookAtCatalogs);
    },
    onRefused: (apex) => transfer.refused(apex),
    onProbes: () => post({ kind: "probes" }),
    onFiles: files.read,
  });
  const helpers = openHelpers(data, entries, { loop, ...shared });
  const kept = openKept(data, post, { loop, stateFolder, ...shared });
  const cluster = createClusterService({ ...data, ...shared, ...kept, loop, post, onStaged });
  const acme = createChallengeService({ memory, transfer, stateFolder, log });
  const settings = openSettings(memory.settings, data);
  const { desired } = configuration;
  const actions = createZoneActions({ desired, loop, transfer, now, hasCluster: !!node.cluster });
  const api = createApiService({ node, configuration, log });
  const core = { api, post, log, memory, transitions, publisher, saver, catalogs, loop, ...kept };
  const others = { ...helpers, transfer, settings, actions, acme, reported, points };
  const parts = { ...core, ...others, webhooks, otlp, configuration, files, saved, cluster };
  const certificates = watchClusterCertificates(node, configuration.state, log);
  return { ...parts, certificates, lookAtCatalogs, servesSaved, firstTable };
}

/** Writes what the kernels are told of a configuration; gives what is to be said of it, or null. */
function openSettings(words: Int32Array, { cookieSecret }: ControlData) {
  const { apply } = createNodeSettings(words, cookieSecret);
  const kindsOf = createZoneKinds();
  return (node: LastGood["node"], { zones }: LastGood["state"]) => apply(node, kindsOf(zones));
}

/** When a table is in force, this thread gives way to those that answer from it. */
function awaitTable(servesSaved: boolean) {
  const { promise: firstTable, resolve: onFirstTable } = Promise.withResolvers<void>();
  if (servesSaved) onFirstTable();
  void firstTable.then(() => giveWay(NICE_CONTROL));
  return { firstTable, onFirstTable };
}

/** What saves the table, and from which files its zones were compiled. */
function openSaved(
  publisher: Publisher,
  { stateFolder, historyMiB }: ControlData["node"],
  compiler: URL,
  log: Log,
  loop: () => Loop,
) {
  // Only for this user: the control socket is in it.
  makeFolder(stateFolder, 0o700);
  const known = createKnownZones(stateFolder, compiler, () => publisher.image, log);
  const onSaved = (): Promise<void> => known.save(loop());
  return { known, saver: createSaver(publisher, stateFolder, log, { historyMiB, onSaved }) };
}

/** The ring, the log, the webhooks and the collector hear of each. */
function openTransitions(
  data: ControlData,
  log: Log,
  { tell }: Pick<Webhooks, "tell">,
  otlp: OtlpService | null,
): { readonly transitions: TransitionRing; readonly points: EarlierHistory["points"] } {
  const { transitions: earlier, start, points } = readHistory(data, log);
  const write = createTransitionLog(log);
  const ring = createTransitionRing({
    earlier,
    onRecord(transition) {
      write(transition);
      tell(transition);
      otlp?.tracer.turned(transition);
    },
  });
  if (start !== null) ring.record(start);
  return { transitions: ring, points };
}

/** What is kept in the state folder beside the table, and what goes by it. */
function openKept(
  { node, forced }: ControlData,
  post: Post,
  others: Omit<ForcedServiceOptions & LatencyServiceOptions, "hasAnycast">,
) {
  const options = { ...others, hasAnycast: Boolean(node.anycast) };
  return {
    anycast: createAnycastService(options),
    delays: createSavedDelays(options),
    health: createSavedHealth(options),
    forced: openForced(options, forced, post),
    latencies: createLatencyService(options),
    resolvers: createResolverService(options),
  };
}

/** What has threads of its own, beside the compilers. */
function openHelpers(
  { configFile, node: { name, strategiesFolder: folder } }: ControlData,
  { strategy, database }: ThreadEntries,
  others: Omit<StrategiesOptions, "folder" | "entry">,
) {
  return {
    strategies: createStrategies({ folder, entry: strategy, ...others }),
    databases: createDatabases({ ...others, configFile, entry: database, name, now: Date.now }),
  };
}

/** What the transfer thread is to know; null before the first configuration. */
function wantedBy({ state, desired }: Parts["configuration"], log: Parts["log"]) {
  const keyring = createKeyring((text) => log.warn(text));
  const wants = createWants();
  return () =>
    state.isConfigured ? wants(desired(), keyring.read(state.loaded.state.keys)) : null;
}

type EarlyParts = Omit<Parts, "certificates" | "lookAtCatalogs" | "servesSaved" | "firstTable">;

/** Brings a configuration into force. */
function apply(parts: EarlyParts, post: Post, loaded: LastGood, keep: () => Packed | null): void {
  const { catalogs, configuration, files, log, loop, memory, publisher, settings } = parts;
  const root = currentRoot(memory.control);
  // Members of a saved table's catalogs are wanted from the first moment.
  catalogs.look(loaded.state, memory.table, root);
  const state = configuration.desired();
  const refusal = settings(loaded.node, state);
  if (refusal !== null) log.error(refusal);
  const { image } = publisher;
  const { desired, zones } = loop.core;
  removeFormerCopies(desired, state, (apex) => zones.get(apex)?.phase === "loaded");
  loop.feed({
    kind: "configured",
    now: now(),
    state,
    ends: plannedEnds(state, Date.now(), now()),
    tableInForce: root !== 0,
    zonesInForce: { get: (apex: string) => servedSerial(image, apex) },
    policiesInForce: image.steering?.policyIndex.keys() ?? [],
    revisionInForce: image.revision,
    saved: parts.saved,
    earlier: parts.health.earlier,
    recalled: parts.health.recall(),
  });
  // After a small zone, which is compiled at once.
  setImmediate(() => post({ kind: "configured", lastGood: keep() }));
  parts.transfer.configured();
  parts.api.configured();
  parts.webhooks.configured(loaded.node.webhooks ?? []);
  parts.databases.configured(loaded);
  parts.latencies.configured(loaded.node.location ?? null, state);
  const forgotten = catalogs.handedOn();
  if (forgotten.length > 0) parts.transfer.forget(forgotten);
  files.configured();
}

/** What the API shows and carries out. */
function viewOf(
  data: ControlData,
  parts: Parts,
  probeWatch: ProbeWatch,
  { differences }: AnswerCounter,
) {
  const { actions, catalogs, configuration, loop, memory, reported, saver } = parts;
  const { state } = configuration;
  const { startedAtMs, readers, transferReader, xdpReader, dataPlane, node } = data;
  return {
    name: node.name,
    version,
    startedAtMs,
    readers,
    transferReader,
    xdpReader,
    dataPlane,
    api: parts.api,
    anycast: parts.anycast,
    catalogs,
    memory,
    loop,
    probeWatch,
    differences,
    transitions: parts.transitions,
    points: parts.points,
    explainer: createExplainer(memory, loop.core, node.udpPayloadSizeMax),
    secondaries: reported.secondaries,
    upstreams: () => upstreamStatuses(loop.core.zones.values(), reported.upstreams),
    threads: () => reported.threads,
    xdp: () => reported.xdp,
    configFaults: () => [...state.faults, ...state.credentialFaults],
    refusedFiles: () => refusedFiles(state, loop.core),
    databases: parts.databases,
    strategies: parts.strategies,
    certificates: parts.certificates,
    configRefused: () => state.isRefused,
    isConfigured: () => state.isConfigured,
    awaitsRevision: () => state.loaded.awaitsRevision === true,
    unsaved: saver.problem,
    // The main thread hears it as any other SIGTERM. Not at once: the reply goes first.
    stop: () => void setTimeout(() => process.kill(process.pid, "SIGTERM"), STOP_AFTER_MS),
    upgrade: () => reported.upgrade,
    beginUpgrade: upgradesOf(reported, parts.post),
    zoneAction: actions.order,
    reportLoad: (endpoint: string, figures: LoadFigures): boolean => {
      const { plan } = loop.core.loadTable;
      const key = plan.endpoints.get(endpoint)?.key ?? "";
      if (plan.targets.get(key)?.load?.format !== "push") return false;
      const at = now();
      const readings = [{ key, at, figures, reason: "" }];
      loop.feed({ kind: "load-reported", now: at, readings });
      parts.latencies.reported(readings);
      return true;
    },
    force: parts.cluster.force,
    fleet: parts.cluster.ask,
    latencies: parts.latencies,
    resolvers: parts.resolvers,
    acme: parts.acme,
    changeZone: parts.transfer.change,
    wallTime: (instant: number) => new Date(Date.now() - now() + instant).toISOString(),
  };
}

/** The serial of a zone that has data in the table. */
function servedSerial(image: TableImage, apex: string): number | undefined {
  const name = nameFromText(apex);
  const zone = name === null ? null : findZone(image, name);
  if (zone === null) return undefined;
  const { serial, negativeSoa } = readZoneHeader(image.views, zone.header.ref);
  return negativeSoa.length > 0 ? serial : undefined;
}
