// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the memories and the threads of a server, and connects the threads with each other.
 * supervisor.ts starts them. The threads refer to each other, so many callbacks here use constants
 * that are declared further down. They run only later.
 */

import { lowerEnginePriority } from "../../base/system/priority.ts";
import {
  createNodeSettings,
  createRandomCookieSecret,
} from "../../reconciler/service-host/node-settings.ts";
import { type Memory, withReaders } from "../../runtime/dataplane/memory.ts";
import type { LoadedNative } from "../../runtime/dataplane/native.ts";
import type { TlsReport, XdpLink } from "../../runtime/dataplane/threads.ts";
import { createSupervisedThreads } from "../../runtime/threads/supervised-threads.ts";
import type { DataPlaneChoice } from "./data-plane.ts";
import { countAffordableConnections, readDescriptorLimit } from "./descriptor-limit.ts";
import { createListenerWatch } from "./listener-watch.ts";
import type { Listeners } from "./listeners.ts";
import { beginLoading } from "./loading.ts";
import { guardThreads } from "./memory-guard.ts";
import type { DaemonOptions } from "./options.ts";
import type { DescriptorStore } from "./restart/descriptor-store.ts";
import type { StateFolderLock } from "./state-claim.ts";
import { createRaftThread } from "./threads/cluster.ts";
import { type ControlThread, createControlThread } from "./threads/control.ts";
import { createReaderThreads } from "./threads/readers.ts";
import { takeSpareThread } from "./threads/start-readers.ts";
import { createTransferThread } from "./threads/transfer.ts";
import { createXdpThread, prepareXdp, type XdpPrerequisites } from "./threads/xdp.ts";
import { createXdpLinks } from "./threads/xdp-links.ts";
import type { Predecessor } from "./upgrade/handover.ts";
import type { Inheritance } from "./upgrade/inheritance.ts";
import type { Upgrader } from "./upgrade/upgrade.ts";

/** The resources that exist before the first thread runs. */
export interface StartResources {
  readonly claim: StateFolderLock;
  readonly listeners: Listeners;
  /** Null without a previous server that has left its sockets. */
  readonly inheritance: Inheritance | null;
  /** The previous server's attachments of its XDP program to the interfaces. */
  readonly inheritedLinks: readonly XdpLink[];
  /** systemd's store of descriptors, not the database. */
  readonly store: DescriptorStore;
  /** The socket settings as text, which are stored with the descriptors. */
  readonly tuning: string;
  readonly native: LoadedNative;
  /** Which implementation answers queries, with notes for the log. */
  readonly choice: DataPlaneChoice;
}

export type Wiring = ReturnType<typeof wireServer>;

/** Creates everything, but starts nothing except the reading of the saved table. */
export function wireServer(options: DaemonOptions, resources: StartResources) {
  const { node, log, early = null, predecessor = null } = options;
  const { claim, listeners, native, store, tuning } = resources;
  const { stateFolder, limits } = node;
  const startedAtMs = Date.now();

  const xdpPrerequisites = prepareXdp(node, native);
  // The reading of the saved table may have begun before the configuration was read (`early`). That
  // is used if it guessed the folder and the size right.
  const loading =
    early?.take(stateFolder, limits.tableMiB) ??
    beginLoading(
      stateFolder,
      limits.tableMiB,
      takeSpareThread(options, "udp-0"),
      xdpPrerequisites.seen,
    );
  // The transfer thread and XDP are readers too.
  const memory = withReaders(loading.memory, node.workers + node.streamWorkers + 2);

  const cookieSecret = inheritCookieSecret(predecessor) ?? createRandomCookieSecret();
  // Writes the settings of `node` into shared memory for the answering threads.
  const refusal = createNodeSettings(memory.settings, cookieSecret).apply(node);
  if (refusal !== null) log.error(refusal);

  const watch = createListenerWatch(listeners, log);
  const sendAddresses = (): void => threads.control.send({ kind: "listening", ...watch.report() });
  const limited = limitTcpConnections(options, listeners);
  const lateBound = { upgrader: (): Promise<Upgrader> => upgrader, sendAddresses };
  const threads = createThreads(limited, memory, resources, xdpPrerequisites, lateBound);

  const storeDescriptors = (): void =>
    store.follow(() => ({
      sockets: threads.readers.sockets(),
      links: threads.links.list(),
      tuning,
    }));

  /** Known once the control thread listens. */
  const api = { addresses: [] as readonly string[] };
  // Imported after the start, which it would delay, but before an upgrade replaces the files.
  const upgrader = threads.serving.then(async () => {
    const { createUpgrader } = await import("./upgrade/upgrade.ts");
    const upgradeResources = { ...threads, memory, claim, cookieSecret, store, storeDescriptors };
    return createUpgrader(options, { ...upgradeResources, api: () => api.addresses });
  });

  return {
    ...resources,
    threads,
    loading,
    memory,
    cookieSecret,
    startedAtMs,
    watch,
    sendAddresses,
    storeDescriptors,
    api,
    upgrader,
  };
}

function createThreads(
  { node, entries, log }: DaemonOptions,
  memory: Memory,
  { native, choice, inheritance, inheritedLinks, store }: StartResources,
  xdpPrerequisites: XdpPrerequisites,
  { upgrader, sendAddresses }: { upgrader(): Promise<Upgrader>; sendAddresses(): void },
) {
  const { dataPlane, notes } = choice;
  for (const { level, text } of notes) log[level](text);

  const { promise: serving, resolve: onServing } = Promise.withResolvers<void>();
  // The helper threads of V8 and libuv get a lower priority once the start is over, or at once if
  // another program answers meanwhile (`isRelief`).
  void (inheritance?.isRelief ? Promise.resolve() : serving).then(lowerEnginePriority);

  const supervised = createSupervisedThreads(log, (threads) =>
    control.send({ kind: "threads", threads }),
  );
  guardThreads(supervised.threads, log);

  const transfer = createTransferThread(entries.transfer, node, memory, supervised);
  const control: ControlThread = createControlThread(entries, supervised, log, {
    onServing,
    onTakesTransfers: () =>
      transfer.controlIsUp((port) => control.send({ kind: "transfer", port }, [port])),
    onUp: () => {
      xdp.controlIsUp();
      raft.controlIsUp();
      sendAddresses();
      void upgrader().then(({ controlIsUp }) => controlIsUp());
    },
    onConfigured: () => readers.reloadTls(),
    onReload() {
      xdp.retry();
      // The systemd unit may have gained a descriptor store since the start.
      store.update();
    },
    onTransfers: transfer.need,
    toCluster: (report) => raft.send(report),
    onUpgrade: (order) => void upgrader().then(({ upgrade }) => upgrade(order)),
  });

  const raft = createRaftThread(entries, node, supervised, control.send);
  const links = createXdpLinks(inheritedLinks, native.addon, store.update);
  const xdp = createXdpThread(
    entries.xdp,
    node,
    memory,
    supervised,
    log,
    xdpPrerequisites,
    links,
    (status) => control.send({ kind: "xdp", status }),
  );

  const onTls = (thread: string, { fingerprint, refusal }: TlsReport): void => {
    if (refusal === null) log.info({ thread, fingerprint }, "a new certificate is in use");
    else log.error({ thread, fingerprint }, `the previous certificate stays in use: ${refusal}`);
  };
  const readerArguments = [
    node,
    memory,
    dataPlane,
    supervised,
    transfer,
    onTls,
    inheritance,
  ] as const;
  const readers = createReaderThreads(...readerArguments, store.update);
  return { supervised, control, readers, transfer, raft, xdp, links, serving, dataPlane };
}

function limitTcpConnections(options: DaemonOptions, listeners: Listeners): DaemonOptions {
  const { node, log } = options;
  const limit = readDescriptorLimit();
  const addresses = Object.values(listeners.addresses()).flat().length;
  const tcpConnections = countAffordableConnections(limit, node, addresses);
  if (tcpConnections === node.limits.tcpConnections) return options;

  log.warn(
    `the limit of ${limit} open files allows only ${tcpConnections} TCP connections, and not ${node.limits.tcpConnections} (node.limits.tcpConnections); raise it with ulimit -n or LimitNOFILE`,
  );
  return { ...options, node: { ...node, limits: { ...node.limits, tcpConnections } } };
}

/**
 * The previous server's secret is kept, because clients have DNS cookies that were made with it.
 */
function inheritCookieSecret(predecessor: Predecessor | null): Uint8Array | null {
  return predecessor && Uint8Array.from(Buffer.from(predecessor.offer.cookieSecret, "hex"));
}
