// SPDX-License-Identifier: Apache-2.0
/**
 * The main thread: owns the shared memories, starts and restarts the other threads, and passes
 * signals on. A reader is a thread that answers from the table. The saved table is the one that the
 * last run wrote to the state folder.
 *
 * Invariants
 *   M1  The threads that answer start first, from the saved table if there is one, before any zone
 *       is read and before that table is verified. The control thread starts only when it is
 *       verified. In an upgrade with forwarded zones they start last, once queries can be forwarded.
 *   M2  A thread that ends unexpectedly is started again, at once the first time, and then after
 *       longer and longer pauses. The others go on. A dead reader is marked offline, so that it
 *       keeps no memory from being reused (publish.ts P4).
 *   M3  What fails at the first start, such as an address in use, ends the process with the reason.
 *       Only what has worked before is tried again.
 *   M4  Nothing is bound before the state folder is locked: otherwise two servers with one folder
 *       would replace each other's control socket and saved table.
 *   M5  With a saved table a start is no stricter than a reload: errors of the configuration, and a
 *       state folder that cannot be written, are reported and do not end the start.
 *   M6  While the XDP program of the previous server answers, the control thread waits until that of
 *       this server is loaded. Otherwise changes would be confirmed that XDP does not serve.
 *   M7  If the saved table may have outdated access lists or lack acknowledged changes, nothing answers
 *       until the control thread has mended that, not even that XDP program. This overrides M1 and M6.
 */

import type { Worker } from "node:worker_threads";
import { reasonOf } from "../../base/common/reason.ts";
import { CONTROL_BLOCK_STOP } from "../../base/layout/gen/control.ts";
import type { BoundAddress } from "../../base/system/address.ts";
import { monotonicMs } from "../../base/system/clock.ts";
import { setKeepPriorities } from "../../base/system/priority.ts";
import { sweepScratchFolders } from "../../base/system/scratch.ts";
import { version } from "../../base/system/version.ts";
import { isFirstStart } from "../../reconciler/reload/first-start.ts";
import { readVoucher } from "../../reconciler/reload/table-voucher.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { loadCurrentNative } from "../../runtime/dataplane/native-sources.ts";
import { sweepSaved } from "../../runtime/dataplane/saved/saved.ts";
import { hasSavedTable } from "../../runtime/dataplane/saved/saved-name.ts";
import { needsTransfer } from "../../runtime/dataplane/transfer-wanted.ts";
import { BUCKET_SWEEP_MS, sweepBuckets } from "../../serving/answer/limit.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { checkpointStore } from "../../state/store/database.ts";
import { chooseDataPlane } from "./data-plane.ts";
import { openListeners } from "./listeners.ts";
import { flushNotices } from "./notify.ts";
import type { DaemonOptions } from "./options.ts";
import { adoptStored, describeTuning } from "./restart/adopt.ts";
import { connectDescriptorStore } from "./restart/descriptor-store.ts";
import { createStateFolderLock } from "./state-claim.ts";
import { startReaders } from "./threads/start-readers.ts";
import type { Predecessor } from "./upgrade/handover.ts";
import { createInheritance, type Inheritance } from "./upgrade/inheritance.ts";
import type { Upgrader } from "./upgrade/upgrade.ts";
import { refuseSystem } from "./usable.ts";
import { type Wiring, wireServer } from "./wiring.ts";

export interface Daemon {
  /** The bound addresses, with the ports that the system chose. */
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
  /** Hands over to another program. It is available once a table is in force. */
  readonly upgrader: Promise<Upgrader>;
  reload(): void;
  /** Stops everything; resolves when the table is saved and all threads have ended. */
  stop(): Promise<void>;
}

type Bound = Pick<Daemon, "udp" | "tcp" | "tls" | "https" | "proxy">;

/** Starts everything; resolves when all sockets are bound and the API answers. */
export async function startDaemon(requested: DaemonOptions): Promise<Daemon> {
  refuseSystem(process.platform);
  setKeepPriorities(requested.node.keepPriorities ?? false);

  const handedOver = await takeOver(requested);
  const options = { ...requested, node: withApiPort(requested.node, requested.predecessor) };
  const { node, log } = options;

  const folderLock = createStateFolderLock(options);
  await folderLock.take();
  try {
    const native = loadCurrentNative();
    const choice = chooseDataPlane(node, native, process.env);
    // The socket settings as text, to compare with those of the sockets that systemd has kept.
    const tuning = describeTuning(node, choice.dataPlane.pump);
    const descriptorStore = connectDescriptorStore(
      process.env,
      (text) => log.warn(text),
      native.addon,
    );
    const stored = await adoptStored(node, tuning, descriptorStore, native.addon);
    // The sockets come from the previous server in an upgrade, or from systemd after a restart. A
    // fresh start has none.
    const inheritance = handedOver ?? (stored && createInheritance(stored.sockets, null));
    const inheritedLinks = (requested.predecessor?.offer ?? stored)?.links ?? [];

    const isFirst = isFirstStart(node.stateFolder);
    const listeners = await openListeners({ node, isFirst, inheritance });
    sweepSaved(node.stateFolder);
    // In an upgrade the previous server may still be using its scratch folders.
    if (handedOver === null) sweepScratchFolders(node.stateFolder);

    const resources = {
      claim: folderLock,
      listeners,
      inheritance,
      inheritedLinks,
      store: descriptorStore,
      tuning,
      native,
      choice,
    };
    const server = wireServer(options, resources);
    return createDaemon(options, server, await startThreads(options, server));
  } catch (error) {
    folderLock.giveBack();
    throw error;
  }
}

/**
 * Starts the answering threads first, and then the others (M1). If a thread cannot start, all are
 * ended.
 */
async function startThreads(options: DaemonOptions, server: Wiring): Promise<Bound> {
  const { node, lastGood, early } = options;
  const { threads, listeners, loading, inheritance } = server;
  const { control, raft, readers, supervised, transfer, xdp, links } = threads;
  const isTakingOver = inheritance?.isRelief ?? false;
  try {
    // In an upgrade the previous server answers meanwhile, with the same lists as the saved table.
    const isTableInDoubt =
      !isTakingOver &&
      hasSavedTable(node.stateFolder) &&
      readVoucher(node.stateFolder) !== options.accessDigest;
    const controlIsUp = Promise.withResolvers<unknown>();
    if (isTableInDoubt) links.empty();
    // The previous server goes on forwarding. Queries that this one took from it would have to wait.
    const zones = lastGood?.state.zones ?? [];
    const awaitsForwarder = isTakingOver && zones.some(({ forward }) => forward !== undefined);
    const mendedTable = isTableInDoubt ? controlIsUp.promise : null;

    // The first threads are starting or up. `others` resolves with the addresses of the stream
    // (TCP) listeners when all the remaining ones are up.
    const { udp, others } = await startReaders(
      options,
      listeners,
      loading,
      threads,
      isTakingOver,
      awaitsForwarder ? transfer.configured : mendedTable,
    );
    // The transfer thread and XDP read the table too, so each gets the number of a reader.
    const transferReader = readers.reserve("transfer");
    const xdpReader = node.xdp.interfaces.length === 0 ? null : readers.reserve("xdp");
    // In an upgrade systemd's descriptor store belongs to the previous server until this one
    // answers.
    if (!isTakingOver) void readers.receiving().then(server.storeDescriptors);

    // Inherited links mean that the previous server's XDP program still answers (M6).
    const isXdpAnswering = xdpReader !== null && links.list().length > 0 && !isTableInDoubt;
    if (isXdpAnswering) await xdp.start(xdpReader, udp);

    // The transfer and control threads start side by side. `need` asks for the transfer thread, and
    // `begin` lets it start, but no transfer begins before TCP listens.
    if (needsTransfer(zones)) transfer.need();
    transfer.begin(transferReader, awaitsForwarder ? undefined : others);
    const data = { ...buildControlData(options, server), transferReader, xdpReader };
    const controlStarted = control.start(data, lastGood, early?.spare("control"));
    if (isTableInDoubt) controlIsUp.resolve(controlStarted);
    const [apiAddresses, streams] = await Promise.all([controlStarted, others]);
    // At a first start only the control thread knows whether the transfer thread is needed.
    await transfer.started();
    server.api.addresses = apiAddresses;
    inheritance?.closeRest();

    // XDP passes some queries on to the sockets, so it starts after them.
    if (xdpReader !== null && !isXdpAnswering) void xdp.start(xdpReader, udp);
    raft.start();
    server.watch.start(readers, () => {
      server.sendAddresses();
      xdp.setAddresses(listeners.addresses().udp);
    });
    return { udp, ...streams };
  } catch (error) {
    // `loading.reader` is the thread that reads the saved table. It may not be supervised yet.
    await Promise.all([loading.reader.terminate(), supervised.terminate()]);
    throw error;
  }
}

/** The threads that answer are the last to end. */
async function stopThreads({ threads, memory, watch, upgrader, store }: Wiring): Promise<void> {
  // `store` is systemd's descriptor store, which the unit may have gained since the start. It is
  // filled once more, and then left as it is for the next server.
  store.update();
  store.leave();
  await flushNotices();
  watch.close();
  void upgrader.then(({ close }) => close());
  threads.control.close();

  // The transfer thread ends first, because its running requests need the others: an update is
  // confirmed when it is served.
  await threads.supervised.stopFirst("transfer");
  // Sets the stop flag that all threads see. `>> 2` turns the offset in octets into an index.
  Atomics.store(memory.control, CONTROL_BLOCK_STOP >> 2, 1);
  // Raft and control stop first, and then all the others. The XDP program goes on reading the
  // table, so its thread must not end while tables are still published.
  await threads.supervised.stop(["raft", "control"]);
  threads.links.close();
}

/**
 * Checkpoints the store (the database in the state folder), and unlocks the folder. After a
 * handover there is no checkpoint, because the store belongs to the next program.
 */
function releaseFolder({ node, log }: DaemonOptions, { claim }: Wiring): void {
  try {
    if (claim.isTaken()) checkpointStore(node.stateFolder);
  } catch (error) {
    log.warn(
      { reason: reasonOf(error) },
      "the checkpoint of the store failed; recent changes stay in store.db-wal, so do not remove that file",
    );
  }
  claim.giveBack();
}

function createDaemon(options: DaemonOptions, server: Wiring, bound: Bound): Daemon {
  const { control, serving, supervised } = server.threads;
  let ended: Promise<void> | null = null;
  const sweep = (): void => sweepBuckets(server.memory.limits, monotonicMs());
  const sweeper = setInterval(sweep, BUCKET_SWEEP_MS).unref();

  return {
    ...bound,
    api: server.api.addresses,
    memory: server.memory,
    threads: supervised.threads,
    serving,
    upgrader: server.upgrader,
    reload: () => control.send({ kind: "reload" }),
    stop() {
      clearInterval(sweeper);
      ended ??= stopThreads(server).finally(() => releaseFolder(options, server));
      return ended;
    },
  };
}

function buildControlData({ configFile, node }: DaemonOptions, server: Wiring) {
  return {
    configFile,
    node,
    startedAtMs: server.startedAtMs,
    dataPlane: server.threads.dataPlane,
    cookieSecret: server.cookieSecret,
    ...server.watch.report(),
    memory: server.memory.shared,
    isClaimed: server.claim.isTaken(),
    readers: server.threads.readers.infos,
  };
}

/**
 * Waits until the previous server has released state folder and ports, and returns its sockets and
 * counters. Returns null if there is no such server.
 */
async function takeOver({ predecessor = null, node }: DaemonOptions): Promise<Inheritance | null> {
  if (predecessor === null) return null;
  const { sockets, stateFolder } = predecessor.offer;
  if (stateFolder !== node.stateFolder) {
    throw new Error("node.state has changed; restart the server to use another state folder");
  }
  return createInheritance(sockets, await predecessor.take(version));
}

/** A port that the system has chosen for the API stays the same. */
function withApiPort(node: NodeConfig, predecessor: Predecessor | null = null): NodeConfig {
  if (predecessor === null || node.api?.port !== 0) return node;
  return { ...node, api: { ...node.api, port: predecessor.offer.apiPort } };
}
