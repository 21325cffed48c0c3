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
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import type { Worker } from "node:worker_threads";
import { CONTROL_SOCKET_NAME } from "../api/socket.ts";
import { listenText } from "../config/listen.ts";
import type { NodeConfig } from "../config/node.ts";
import type { UpgradeStatus } from "../control/documents.ts";
import type { Memory } from "../io/memory.ts";
import type { LoadedNative } from "../io/native.ts";
import { loadCurrentNative } from "../io/native-sources.ts";
import { engineGivesWay } from "../io/priority.ts";
import { reservePorts } from "../io/reserve.ts";
import { publishTable, sweepSaved, type TableRead } from "../io/saved.ts";
import { hasSavedTable } from "../io/saved-name.ts";
import type {
  BoundAddress,
  ListenAddress,
  ReaderReady,
  SocketRole,
  StreamSettings,
  TlsReport,
} from "../io/threads.ts";
import { needsTransfer } from "../io/transfer-link.ts";
import { CONTROL_BLOCK_STOP } from "../layout/gen/control.ts";
import type { Log } from "../telemetry/log.ts";
import { claimAddresses, claimFolder, Unwritable } from "./claim.ts";
import { type ControlThread, createControlThread } from "./control-thread.ts";
import { chooseDataPlane } from "./data-plane.ts";
import type { Early } from "./early.ts";
import { type Entries, spareThread } from "./entries.ts";
import type { Predecessor } from "./handover.ts";
import type { Inheritance } from "./inheritance.ts";
import { beginLoading, type Loading, verify, withdraw } from "./loading.ts";
import type { LastGood } from "./messages.ts";
import { chanceSecret, createNodeSettings } from "./node-settings.ts";
import { createRaftThread } from "./raft-thread.ts";
import {
  absentOf,
  createReaderThreads,
  listenOf,
  onBoundPorts,
  type ReaderThreads,
  streamsOf,
} from "./reader-threads.ts";
import { createSupervisedThreads } from "./supervised-threads.ts";
import { createTransferThread } from "./transfer-thread.ts";
import type { Upgrader } from "./upgrade.ts";
import { refuseSystem, usableNode } from "./usable.ts";
import { version } from "./version.ts";
import { createXdpThread, prepareXdp, type XdpGround } from "./xdp-thread.ts";

/**
 * Without a saved table there is nothing to answer at first, and to start all threads would take the
 * processors from the one that makes the first table. They wait for it, but no longer than this.
 * Milliseconds.
 */
const OTHERS_AFTER_MS = 1000;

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
  /** What of section `node` had to be left out, and why. */
  readonly missing: readonly string[];
  /** Null without a server that hands over. */
  readonly inheritance: Inheritance | null;
}

/** Starts everything; resolves when all sockets are bound and the API answers. */
export async function startDaemon(given: DaemonOptions): Promise<Daemon> {
  refuseSystem(process.platform);
  const inheritance = await takeOver(given);
  const hasSaved = hasSavedTable(given.node.stateFolder);
  const { node, missing } = hasSaved ? await usableNode(given.node) : { ...given, missing: [] };
  for (const reason of missing) given.log.error(reason);
  const options = { ...given, node: withApiPort(node, given.predecessor) };
  const wanted = wantedAddresses(options);
  const claim = createClaim(options);
  await claim.take();
  try {
    await claimAll(node, wanted, inheritance);
    sweepSaved(node.stateFolder);
    const daemon = await startThreads(options, wanted, { claim, missing, inheritance });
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
  const { createInheritance } = await import("./inheritance.ts");
  return createInheritance(sockets, await predecessor.take(version));
}

/** A port that the system has chosen for the API stays the same. */
function withApiPort(node: NodeConfig, predecessor: Predecessor | null = null): NodeConfig {
  if (predecessor === null || node.api?.port !== 0) return node;
  return { ...node, api: { ...node.api, port: predecessor.offer.apiPort } };
}

function wantedAddresses({ node, log }: DaemonOptions): readonly ListenAddress[] {
  const wanted = listenOf(node);
  const absent = absentOf(node);
  if (wanted.length === 0) {
    throw new Error(
      `cannot listen: this machine has none of the addresses ${node.listen.map(listenText).join(", ")}`,
    );
  }
  if (absent.length > 0) {
    log.warn(
      `this machine does not have the addresses ${absent.join(", ")}; the others are served`,
    );
  }
  return wanted;
}

/** Makes sure that all addresses are free, but for those that are handed over. */
async function claimAll(
  node: NodeConfig,
  wanted: readonly ListenAddress[],
  inheritance: Inheritance | null,
): Promise<void> {
  const free = (role: SocketRole, list: readonly ListenAddress[]) =>
    inheritance?.unbound(role, list) ?? list;
  const { listenTls, listenHttps, listenProxy } = streamsOf(node);
  await claimAddresses(free("udp", wanted));
  await claimAddresses([...free("tls", listenTls), ...free("https", listenHttps)], ["TCP"]);
  await claimAddresses(free("proxy", listenProxy));
}

/** The state folder, as long as it is this server's. */
export interface Claim {
  isTaken(): boolean;
  take(): Promise<void>;
  giveBack(): void;
}

/**
 * A folder that cannot be written is no reason to keep a saved table from clients: it is served
 * unclaimed, and the addresses are what keeps a second server out.
 */
function createClaim({ node: { stateFolder }, log }: DaemonOptions): Claim {
  let release: (() => void) | null = null;
  return {
    isTaken: () => release !== null,
    async take() {
      try {
        release = await claimFolder(stateFolder, CONTROL_SOCKET_NAME);
      } catch (error) {
        if (!(error instanceof Unwritable && hasSavedTable(stateFolder))) throw error;
        log.error(`${error.message}; the saved table is served, and changes will not be saved`);
      }
    },
    giveBack() {
      release?.();
      release = null;
    },
  };
}

async function startThreads(
  options: DaemonOptions,
  wanted: readonly ListenAddress[],
  { inheritance, claim, ...atStart }: Ground,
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
  const threads = createThreads(options, memory, native, ground, inheritance, () => upgrader);
  const { control, raft, readers, serving, supervised, transfer, xdp, dataPlane } = threads;
  let api: readonly string[] = [];
  // Not at the start, which it would delay; and not when it is needed: other files may lie there then.
  const upgrader = serving.then(async () => {
    const { createUpgrader } = await import("./upgrade.ts");
    return createUpgrader(options, { ...threads, memory, claim, cookieSecret, api: () => api });
  });
  try {
    const { udp, others } = await startReaders(options, wanted, loading, threads, inheritance);
    const listen = udp.map(addressText);
    const transferReader = readers.reserve("transfer");
    const xdpReader = node.xdp.interfaces.length === 0 ? null : readers.reserve("xdp");
    if (needsTransfer(lastGood?.state.zones ?? [])) transfer.need();
    // Side by side: none waits for another, and nobody transfers before all are up.
    transfer.begin(transferReader);
    const given = {
      ...{ configFile, node, startedAtMs, dataPlane, listen, cookieSecret, ...atStart },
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
    return {
      ...bound,
      api,
      memory,
      threads: supervised.threads,
      serving,
      upgrader,
      reload: () => control.send({ kind: "reload" }),
      stop: () => {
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
  upgrader: () => Promise<Upgrader>,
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
    onUp: () => {
      transfer.controlIsUp((port) => control.send({ kind: "transfer", port }, [port]));
      xdp.controlIsUp();
      raft.controlIsUp();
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

interface StartedReaders {
  readonly udp: readonly BoundAddress[];
  /** What the others have bound, when they are up. */
  readonly others: Promise<Pick<Daemon, "tcp" | "tls" | "https" | "proxy">>;
}

/**
 * Starts the data plane, from the saved table if there is one. Resolves when the first thread answers, and
 * that table is verified or out of force; without one as soon as the ports are known.
 */
async function startReaders(
  options: DaemonOptions,
  wanted: readonly ListenAddress[],
  loading: Loading,
  { readers, serving, supervised }: ReturnType<typeof createThreads>,
  inheritance: Inheritance | null,
): Promise<StartedReaders> {
  const { udp: entry } = options.entries;
  const read = await loading.read;
  if (read.header !== null) publishTable(loading.memory, read.header);
  // While another program answers, there is time to verify the table first.
  if (inheritance !== null) await settle(loading, read, options);
  // Chosen for all threads, and for those that are started again.
  const reserved = inheritance === null ? await reservePorts(wanted) : null;
  let listening = reserved?.addresses ?? wanted;
  const chosen = (): readonly ListenAddress[] => listening;
  const first = readers
    .start("udp-0", entry, chosen, { spare: loading.reader })
    .finally(reserved?.releaseUdp);
  const isNew = read.header === null && inheritance === null;
  // Behind them stand more sockets of the same, if there were more threads before.
  const bound = isNew ? listening : (await first).addresses.slice(0, wanted.length);
  const udp = bound.map(({ host, port }) => ({ host, port }));
  listening = wanted.map((address, i) => ({ ...address, port: udp[i]!.port }));
  const settled = inheritance === null ? settle(loading, read, options) : Promise.resolve();
  const turn = isNew
    ? first.then(() => Promise.race([serving, pause(OTHERS_AFTER_MS)]))
    : nextTurn();
  const others = startOthers(options, chosen, readers, turn.then(supervised.throwIfStopping))
    .finally(reserved?.releaseTcp)
    .then(({ addresses, streams }) => {
      const { tls = [], https = [], proxy = [] } = streams ?? {};
      return { tcp: addresses.slice(0, wanted.length), tls, https, proxy };
    });
  // Whoever waits for them meets their failure, which may come earlier.
  others.catch(() => {});
  await settled;
  return { udp, others };
}

function addressText({ host, port }: BoundAddress): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Clients have cookies that were made with it. */
function secretOf(predecessor: Predecessor | null): Uint8Array | null {
  return predecessor && Uint8Array.from(Buffer.from(predecessor.offer.cookieSecret, "hex"));
}

/** Starts all readers but the first; gives what the last TCP thread bound. */
async function startOthers(
  options: DaemonOptions,
  chosen: () => readonly ListenAddress[],
  readers: ReaderThreads,
  turn: Promise<unknown>,
): Promise<ReaderReady> {
  const { node, entries } = options;
  const others = [
    ...namesOf("udp", 1, node.workers).map((one) => ({ ...one, entry: entries.udp })),
    ...namesOf("stream", 0, node.streamWorkers).map((one) => ({ ...one, entry: entries.stream })),
  ];
  readers.expect(others.map(({ name }) => name));
  await turn;
  // They come up side by side, and are given their work in turn.
  const spares = others.map(({ name }) => spareOf(options, name));
  let last: ReaderReady = { kind: "ready", addresses: [] };
  let beside = streamsOf(node);
  try {
    for (const [i, { name, entry, number }] of others.entries()) {
      const streams = (): StreamSettings => beside;
      const given = { stream: number, spare: spares[i]!, streams };
      last = await readers.start(name, entry, chosen, given);
      if (last.streams !== undefined) beside = onBoundPorts(beside, last.streams);
    }
  } catch (error) {
    for (const worker of spares) void worker.terminate();
    throw error;
  }
  return last;
}

/** A thread that answers, without data: started in advance, or now. */
function spareOf({ entries, early = null }: DaemonOptions, name: string): Worker {
  return (
    early?.spare(name) ?? spareThread(name.startsWith("udp") ? entries.udp : entries.stream, name)
  );
}

/** Threads `kind`-N of the numbers from `from` to `count`. */
function namesOf(kind: string, from: number, count: number): { name: string; number: number }[] {
  return Array.from({ length: Math.max(0, count - from) }, (_, i) => ({
    name: `${kind}-${from + i}`,
    number: from + i,
  }));
}

/** Waits until the table that is in force is verified, or is so no more; says what came of it. */
async function settle(
  loading: Loading,
  read: TableRead,
  { entries, log }: DaemonOptions,
): Promise<void> {
  const { header } = read;
  const faults = header === null ? read.faults : await verify(loading, header, entries.verifier);
  for (const { detail } of faults) log.warn(`the saved table is not used: ${detail}`);
  if (header === null) return;
  if (faults.length > 0) return withdraw(loading, header);
  const { savedAtSecs } = header;
  const text = "serving the saved table until the configuration has been compiled";
  log.info({ savedAtSecs, octets: read.octets }, text);
}
