// SPDX-License-Identifier: Apache-2.0
/**
 * The main thread: owns the shared memories, starts and restarts the other threads, and passes
 * signals on.
 *
 * Invariants
 *   M1  The threads that answer start first, from the saved table if there is one, before any zone
 *       is read and before that table is verified. The control thread starts only when it is
 *       verified.
 *   M2  A thread that ends unexpectedly is started again, at once the first time, and then after
 *       longer and longer pauses. The others go on. A dead reader is marked offline, so that it
 *       keeps no memory from being reused (publish.ts P4).
 *   M3  What fails at the first start, such as an address in use, ends the process with the reason.
 *       Only what has worked before is tried again.
 *   M4  Nothing is bound before the state folder is locked: otherwise two servers with one folder
 *       would replace each other's control socket and saved table.
 *   M5  With a saved table a start is no stricter than a reload: errors of the configuration, and a
 *       state folder that cannot be written, are reported and do not end the start.
 */
import type { Worker } from "node:worker_threads";
import { TRANSIENT_RETRY_MS } from "../base/reason.ts";
import type { NodeConfig } from "../config/node.ts";
import type { UpgradeStatus } from "../control/documents.ts";
import type { Memory } from "../dataplane/memory.ts";
import type { LoadedNative } from "../dataplane/native.ts";
import { loadCurrentNative } from "../dataplane/native-sources.ts";
import { sweepSaved } from "../dataplane/saved/saved.ts";
import { hasSavedTable } from "../dataplane/saved/saved-name.ts";
import type { TlsReport } from "../dataplane/threads.ts";
import { needsTransfer } from "../dataplane/transfer-link.ts";
import { CONTROL_SOCKET_NAME } from "../http/socket.ts";
import { CONTROL_BLOCK_STOP } from "../layout/gen/control.ts";
import { chanceSecret, createNodeSettings } from "../reload/node-settings.ts";
import type { BoundAddress } from "../system/address.ts";
import { engineGivesWay } from "../system/priority.ts";
import { version } from "../system/version.ts";
import type { Log } from "../telemetry/log.ts";
import { claimFolder, Unwritable } from "../threads/claim.ts";
import type { Entries } from "../threads/entries.ts";
import type { LastGood } from "../threads/messages.ts";
import { createSupervisedThreads } from "../threads/supervised-threads.ts";
import { chooseDataPlane } from "./data-plane.ts";
import { connectionsWithin, descriptorLimit } from "./descriptor-limit.ts";
import type { Early } from "./early.ts";
import { createListenerWatch } from "./listener-watch.ts";
import { type Listeners, openListeners } from "./listeners.ts";
import { beginLoading } from "./loading.ts";
import { createRaftThread } from "./threads/cluster.ts";
import { type ControlThread, createControlThread } from "./threads/control.ts";
import { createReaderThreads } from "./threads/readers.ts";
import { spareOf, startReaders } from "./threads/start-readers.ts";
import { createTransferThread } from "./threads/transfer.ts";
import { createXdpThread, prepareXdp, type XdpGround } from "./threads/xdp.ts";
import type { Predecessor } from "./upgrade/handover.ts";
import type { Inheritance } from "./upgrade/inheritance.ts";
import type { Upgrader } from "./upgrade/upgrade.ts";
import { refuseSystem } from "./usable.ts";

export interface Daemon {
  /** Bound addresses: those asked for, with ports that the system chose. */
  readonly udp: readonly BoundAddress[];
  readonly tcp: readonly BoundAddress[];
  /** DNS over TLS, over HTTPS, and behind balancers. */
  readonly tls: readonly BoundAddress[];
  readonly https: readonly BoundAddress[];
  readonly proxy: readonly BoundAddress[];
  readonly api: readonly string[];
  readonly memory: Memory;
  /** The threads, by name; for tests that kill them, and for people with a debugger. */
  readonly threads: ReadonlyMap<string, Worker>;
  /** Resolves when a table is in force. */
  readonly serving: Promise<void>;
  /** Hands over to another program; there is none before a table is in force. */
  readonly upgrader: Promise<Upgrader>;
  reload(): void;
  /** Stops everything; resolves when the table is saved and all threads have ended. */
  stop(): Promise<void>;
}

export interface DaemonOptions {
  readonly node: NodeConfig;
  readonly configFile: string;
  readonly entries: Entries;
  readonly log: Log;
  /** What was begun before the configuration was read. */
  readonly early?: Early | null;
  /** What is served because the configuration file has errors. */
  readonly lastGood?: LastGood | null;
  /** The server that hands over to this one. */
  readonly predecessor?: Predecessor | null;
  /** Called whenever an upgrade fares otherwise. */
  readonly onUpgrade?: (status: UpgradeStatus) => void;
}

/** What there is before the first thread runs. */
interface Ground {
  readonly claim: Claim;
  readonly listeners: Listeners;
  /** Null without a server that hands over. */
  readonly inheritance: Inheritance | null;
}

/** Starts everything; resolves when all sockets are bound and the API answers. */
export async function startDaemon(given: DaemonOptions): Promise<Daemon> {
  refuseSystem(process.platform);
  const inheritance = await takeOver(given);
  const options = { ...given, node: withApiPort(given.node, given.predecessor) };
  const { node } = options;
  const claim = createClaim(options);
  await claim.take();
  try {
    const hasSaved = hasSavedTable(node.stateFolder);
    const listeners = await openListeners({ node, hasSavedTable: hasSaved, inheritance });
    sweepSaved(node.stateFolder);
    const daemon = await startThreads(options, { claim, listeners, inheritance });
    let ended: Promise<void> | null = null;
    const stop = (): Promise<void> => {
      ended ??= daemon.stop().finally(claim.giveBack);
      return ended;
    };
    return { ...daemon, stop };
  } catch (error) {
    claim.giveBack();
    throw error;
  }
}

/** Waits until the server before has given up state folder and ports; null if there is none. */
async function takeOver({ predecessor = null, node }: DaemonOptions): Promise<Inheritance | null> {
  if (predecessor === null) return null;
  const { sockets, stateFolder } = predecessor.offer;
  if (stateFolder !== node.stateFolder) {
    throw new Error("node.state has changed; restart the server to use another state folder");
  }
  const { createInheritance } = await import("./upgrade/inheritance.ts");
  return createInheritance(sockets, await predecessor.take(version));
}

/** A port that the system has chosen for the API stays the same. */
function withApiPort(node: NodeConfig, predecessor: Predecessor | null = null): NodeConfig {
  if (predecessor === null || node.api?.port !== 0) return node;
  return { ...node, api: { ...node.api, port: predecessor.offer.apiPort } };
}

/** Lowers the number of TCP connections to what the limit of open files allows. */
function withinDescriptors(options: DaemonOptions, listeners: Listeners): DaemonOptions {
  const { node, log } = options;
  const limit = descriptorLimit();
  const addresses = Object.values(listeners.addresses()).flat().length;
  const tcpConnections = connectionsWithin(limit, node, addresses);
  if (tcpConnections === node.limits.tcpConnections) return options;
  log.warn(
    `the limit of ${limit} open files allows only ${tcpConnections} TCP connections, and not ${node.limits.tcpConnections} (node.limits.tcpConnections); raise it with ulimit -n or LimitNOFILE`,
  );
  return { ...options, node: { ...node, limits: { ...node.limits, tcpConnections } } };
}

/** The state folder, as long as it is this server's. */
export interface Claim {
  isTaken(): boolean;
  take(): Promise<void>;
  giveBack(): void;
}

/**
 * A folder that cannot be written is no reason to keep a saved table from clients: it is served
 * unclaimed, and the addresses are what keeps a second server out. It is claimed as soon as that
 * is possible, since an upgrade needs the claim.
 */
function createClaim({ node: { stateFolder }, log }: DaemonOptions): Claim {
  let release: (() => void) | null = null;
  let retry: NodeJS.Timeout | undefined;
  const takeLater = (): void => {
    const again = async (): Promise<void> => {
      release = await claimFolder(stateFolder, null);
      log.info("the state folder can be written again");
      if (retry === undefined) giveBack();
    };
    const failed = (): void => void (retry !== undefined && takeLater());
    retry = setTimeout(() => void again().catch(failed), TRANSIENT_RETRY_MS).unref();
  };
  const giveBack = (): void => {
    clearTimeout(retry);
    retry = undefined;
    release?.();
    release = null;
  };
  return {
    isTaken: () => release !== null,
    async take() {
      try {
        release = await claimFolder(stateFolder, CONTROL_SOCKET_NAME);
      } catch (error) {
        if (!(error instanceof Unwritable && hasSavedTable(stateFolder))) throw error;
        log.error(`${error.message}; the saved table is served, and changes will not be saved`);
        takeLater();
      }
    },
    giveBack,
  };
}

async function startThreads(
  options: DaemonOptions,
  { inheritance, claim, listeners }: Ground,
): Promise<Daemon> {
  const { node, log, early = null, predecessor = null, configFile, lastGood } = options;
  const { stateFolder, limits } = node;
  const startedAtMs = Date.now();
  const native = loadCurrentNative();
  const ground = prepareXdp(node, native);
  const loading =
    early?.take(stateFolder, limits.tableMiB) ??
    beginLoading(stateFolder, limits.tableMiB, spareOf(options, "udp-0"), ground.seen);
  const { memory } = loading;
  const cookieSecret = secretOf(predecessor) ?? chanceSecret();
  const said = createNodeSettings(memory.settings, cookieSecret).apply(node);
  if (said !== null) log.error(said);
  const watch = createListenerWatch(listeners, log);
  const tellAddresses = (): void => control.send({ kind: "listening", ...watch.report() });
  const limited = withinDescriptors(options, listeners);
  const later = { upgrader: (): Promise<Upgrader> => upgrader, tellAddresses };
  const threads = createThreads(limited, memory, native, ground, inheritance, later);
  const { control, raft, readers, serving, supervised, transfer, xdp, dataPlane } = threads;
  let api: readonly string[] = [];
  // Not at the start, which it would delay; and not when it is needed: other files may lie there then.
  const upgrader = serving.then(async () => {
    const { createUpgrader } = await import("./upgrade/upgrade.ts");
    return createUpgrader(options, { ...threads, memory, claim, cookieSecret, api: () => api });
  });
  try {
    const { udp, others } = await startReaders(options, listeners, loading, threads, inheritance);
    const transferReader = readers.reserve("transfer");
    const xdpReader = node.xdp.interfaces.length === 0 ? null : readers.reserve("xdp");
    if (needsTransfer(lastGood?.state.zones ?? [])) transfer.need();
    // Side by side: none waits for another, and nobody transfers before TCP listens.
    transfer.begin(transferReader, others);
    const given = {
      ...{ configFile, node, startedAtMs, dataPlane, cookieSecret, ...watch.report() },
      ...{ memory: memory.shared, isClaimed: claim.isTaken() },
      ...{ readers: readers.infos, transferReader, xdpReader },
    };
    const controlling = control.start(given, lastGood, early?.spare("control"));
    const [apiAddresses, streams] = await Promise.all([controlling, others]);
    // At a first start only the control thread knows whether it is needed.
    await transfer.started();
    api = apiAddresses;
    inheritance?.closeRest();
    const bound = { udp, ...streams };
    // What it passes must find somebody, so it comes last, and goes first.
    if (xdpReader !== null) xdp.start(xdpReader, bound.udp);
    raft.start();
    watch.start(readers, tellAddresses);
    return {
      ...bound,
      api,
      memory,
      threads: supervised.threads,
      serving,
      upgrader,
      reload: () => control.send({ kind: "reload" }),
      stop: () => {
        watch.close();
        void upgrader.then(({ close }) => close());
        return stopAll(threads, memory);
      },
    };
  } catch (error) {
    await Promise.all([loading.reader.terminate(), supervised.terminate()]);
    throw error;
  }
}

/** The threads that answer are the last to end. */
function stopAll(
  { control, supervised }: ReturnType<typeof createThreads>,
  memory: Memory,
): Promise<void> {
  control.close();
  Atomics.store(memory.control, CONTROL_BLOCK_STOP >> 2, 1);
  return supervised.stop(["raft", "control", "prober", "transfer", "xdp"]);
}

/** Makes the threads, and lets them know each other; none is started. */
function createThreads(
  { node, entries, log }: DaemonOptions,
  memory: Memory,
  native: LoadedNative,
  ground: XdpGround,
  inheritance: Inheritance | null,
  { upgrader, tellAddresses }: { upgrader(): Promise<Upgrader>; tellAddresses(): void },
) {
  const { dataPlane, notes } = chooseDataPlane(node, native, process.env);
  for (const { level, text } of notes) log[level](text);
  const { promise: serving, resolve: onServing } = Promise.withResolvers<void>();
  // The start itself has use for every thread, unless another program answers meanwhile.
  void (inheritance === null ? serving : Promise.resolve()).then(engineGivesWay);
  const supervised = createSupervisedThreads(log, (threads) =>
    control.send({ kind: "threads", threads }),
  );
  const transfer = createTransferThread(entries.transfer, node, memory, supervised);
  const control: ControlThread = createControlThread(entries, supervised, log, {
    onServing,
    onTakesTransfers: () =>
      transfer.controlIsUp((port) => control.send({ kind: "transfer", port }, [port])),
    onUp: () => {
      xdp.controlIsUp();
      raft.controlIsUp();
      tellAddresses();
      void upgrader().then(({ controlIsUp }) => controlIsUp());
    },
    onConfigured: () => readers.reloadTls(),
    onTransfers: transfer.need,
    toCluster: (news) => raft.send(news),
    onUpgrade: (order) => void upgrader().then(({ upgrade }) => upgrade(order)),
  });
  const raft = createRaftThread(entries.raft, node, supervised, control.send);
  const xdp = createXdpThread(entries.xdp, node, memory, supervised, log, ground, (status) =>
    control.send({ kind: "xdp", status }),
  );
  const onTls = (thread: string, { fingerprint, refusal }: TlsReport): void => {
    if (refusal === null) log.info({ thread, fingerprint }, "a new certificate is in use");
    else log.error({ thread, fingerprint }, `the previous certificate stays in use: ${refusal}`);
  };
  const given = [node, memory, dataPlane, supervised, transfer, onTls, inheritance] as const;
  const readers = createReaderThreads(...given);
  return { supervised, control, readers, transfer, raft, xdp, serving, dataPlane };
}

/** Clients have cookies that were made with it. */
function secretOf(predecessor: Predecessor | null): Uint8Array | null {
  return predecessor && Uint8Array.from(Buffer.from(predecessor.offer.cookieSecret, "hex"));
}
