// SPDX-License-Identifier: Apache-2.0
/**
 * `serve` runs the server process and handles its signals. `start` reads the configuration and
 * starts the threads.
 *
 * Modules that a starting server does not need are imported only where they are used,
 * because every import delays the first answer. For the same reason some work begins before this
 * file is loaded: `early` has its results and its threads. A `predecessor` is the running server
 * that has started this one in an upgrade.
 */
import { existsSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join, resolve } from "node:path";
import { Breach } from "../../base/common/assert.ts";
import type { Fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { collectAfterStart } from "../../base/system/garbage.ts";
import { limitHeapGrowth } from "../../base/system/heap.ts";
import { guessNode } from "../../reconciler/reload/guess.ts";
import { hadLargeFolders } from "../../reconciler/reload/last-good.ts";
import { digestAccessSettings } from "../../reconciler/reload/table-voucher.ts";
import { loadCurrentNative } from "../../runtime/dataplane/native-sources.ts";
import { hasSavedTable } from "../../runtime/dataplane/saved/saved-name.ts";
import { trimMemory, trimRegularly, trimSoon } from "../../runtime/dataplane/spare-memory.ts";
import { guardThread } from "../../runtime/telemetry/guard.ts";
import { createLog } from "../../runtime/telemetry/log.ts";
import { boundLogFile } from "../../runtime/telemetry/log-file.ts";
import { logLine, writeStderr } from "../../runtime/telemetry/stderr.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { isAlive, threadEntries } from "../../runtime/threads/entries.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { listenText } from "../../state/config/listen.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { UpgradeStatus } from "../../state/documents/documents.ts";
import { needsMigration } from "../../state/files/format.ts";
import { closeStateFiles } from "../../state/files/private-state.ts";
import type { Early } from "./early.ts";
import type { DaemonOptions } from "./options.ts";
import { type Daemon, startDaemon } from "./supervisor.ts";
import type { ServiceManager } from "./systemd.ts";
import type { Predecessor } from "./upgrade/handover.ts";

export type StartOptions = Pick<DaemonOptions, "early" | "predecessor" | "onUpgrade">;

/** Starts the server of `configFile`. Throws with a message for the operator. */
export async function start(configFile: string, startOptions: StartOptions = {}): Promise<Daemon> {
  const { early = null, predecessor = null } = startOptions;
  const file = resolve(configFile);
  // The configuration that was last in force, if the file has not changed since. It spares the
  // parsing.
  const cached = early?.unchanged(file) ?? null;
  const pendingConfig: StartConfiguration | Promise<StartConfiguration> =
    cached === null
      ? readConfiguration(file, early)
      : { node: cached.node, lastGood: cached, isGood: true, faults: cached.faults };

  // The log is created while another thread reads the configuration.
  const log = createLog({ thread: "main" });
  let config = await pendingConfig;
  const folder = config.node?.stateFolder ?? (await findStateFolder(file));
  const openFiles = folder === null ? [] : closeStateFiles(folder);

  if (folder !== null && needsMigration(folder)) {
    // What the early threads have read has the old format.
    early?.end();
    await checkPredecessor(file, config, startOptions);
    const { migrateAtStart } = await import("./migrate-at-start.ts");
    const relieved = await migrateAtStart(file, folder, predecessor, log);
    startOptions = { ...startOptions, early: null, predecessor: relieved };
    config = await readConfiguration(file);
  }

  // In an upgrade the previous server still runs, and may be writing the files of the cluster.
  const mayRepair = folder !== null && cached === null && predecessor === null;
  const repairs = mayRepair ? await repairClusterFiles(folder) : [];
  if (repairs.length > 0) config = await readConfiguration(file);

  await printFaults(config.faults ?? []);
  await checkPredecessor(file, config, startOptions);
  const { lastGood, isGood } = config;

  // Without any valid configuration, the settings that can still be read from the file are used.
  const node = config.node ?? (await salvageNodeConfig(file, configFile));
  makeFolder(node.stateFolder, 0o700);
  boundLogFile(node.stateFolder);
  log.level = node.logLevel;

  for (const line of [...openFiles, ...repairs]) log.warn(line);
  if (!isGood && lastGood !== null) {
    log.error({ file }, "the configuration has errors; the last good one is used");
  } else if (!isGood) {
    const text =
      "the configuration has errors and there is no last good one; only the saved table is served";
    log.error({ file, listen: node.listen.map(listenText) }, text);
  }

  const entries = threadEntries();
  const daemon = await startDaemon({
    ...startOptions,
    node,
    configFile: file,
    entries,
    log,
    lastGood,
    accessDigest: lastGood === null ? config.accessDigest : digestAccessSettings(lastGood),
  });
  log.info({ udp: daemon.udp, tcp: daemon.tcp, api: daemon.api }, "listening");
  return daemon;
}

/** Throws if this program must not take over from a running server. */
async function checkPredecessor(
  file: string,
  { isGood, lastGood, faults }: StartConfiguration,
  { predecessor }: StartOptions,
): Promise<void> {
  if (!predecessor) return;
  const { checkTakeover } = await import("./upgrade/takeover.ts");
  checkTakeover(file, isGood ? lastGood : null, faults);
}

/** Returns lines for the log. */
async function repairClusterFiles(folder: string): Promise<readonly string[]> {
  if (!existsSync(join(folder, "cluster"))) return [];
  return (await import("../../cluster/repair.ts")).repairSharedFiles(folder);
}

async function findStateFolder(file: string): Promise<string | null> {
  return (await import("../../state/config/node/written.ts")).readStateFolder(file);
}

interface StartConfiguration {
  /** Null if there is nothing that could be served. */
  readonly node: NodeConfig | null;
  /** The whole configuration, for the control thread; null if that thread reads the file itself. */
  readonly lastGood: LastGood | null;
  /** Only without `lastGood`: the `digestAccessSettings` of what was read. */
  readonly accessDigest?: string;
  /** False if the file has errors. */
  readonly isGood: boolean;
  readonly faults?: readonly Fault[] | undefined;
}

/**
 * Returns the configuration in the file, or the last good one if the file has errors. There are
 * three ways, of which the first that applies is taken: the control thread has read it early; or it
 * is read here without its folders of zone files; or it is read here in full.
 */
async function readConfiguration(
  file: string,
  early: Early | null = null,
): Promise<StartConfiguration> {
  const earlyReading = early?.read(file);
  // The two calls below are slow at their first use, so they are warmed up while the other thread
  // reads. Listening needs `isIPv6`.
  isIPv6("::1");
  loadCurrentNative();
  const earlyResult = await earlyReading;
  if (earlyResult) {
    const { node, faults } = earlyResult;
    return node
      ? { node, lastGood: null, isGood: true, faults }
      : readLastGoodConfiguration(file, faults);
  }

  const { loadConfig } = await import("../../state/config/load.ts");
  const options = { defaultCountryFile: defaultCountryFile(), served: true };
  // Listing a million zone files takes seconds. So it is left to the control thread, while the
  // saved table answers.
  const isLarge = early !== null && hasLargeSavedTable(file);
  const unlisted = isLarge ? loadConfig(file, { ...options, skipsFolders: true }).value : null;
  if (unlisted !== null) {
    const accessDigest = digestAccessSettings(unlisted);
    return { node: unlisted.node, lastGood: null, isGood: true, accessDigest };
  }

  const { value, faults } = loadConfig(file, options);
  if (value === null) return readLastGoodConfiguration(file, faults);
  // The control thread gets this result, and need not read the file again. `placeOf` is left out,
  // because a function cannot be sent to a thread.
  const { placeOf: _, ...rest } = value;
  return { node: rest.node, lastGood: { ...rest, faults }, isGood: true, faults };
}

/**
 * Guesses whether there is a saved table, and the folders of zone files were large at the last run.
 * A wrong guess only decides which thread lists the folders.
 */
function hasLargeSavedTable(file: string): boolean {
  const guess = guessNode(file);
  return guess?.hasTable === true && hadLargeFolders(guess.folder);
}

async function printFaults(faults: readonly Fault[]): Promise<void> {
  if (faults.length === 0) return;
  const { reportFaults, wantsColour } = await import("../../runtime/terminal/report.ts");
  const colour = wantsColour(process.stderr, process.env);
  writeStderr(reportFaults(faults, { colour, folder: process.cwd() }));
}

/**
 * Without any good configuration, as at the first start after an upgrade, the saved table is still
 * served on the addresses that can be read. Throws if there is no such table or address.
 */
async function salvageNodeConfig(file: string, shownName: string): Promise<NodeConfig> {
  const folder = await findStateFolder(file);
  if (folder === null || !hasSavedTable(folder)) throw new Error(`${shownName} has errors`);

  const { salvageNode } = await import("../../state/config/salvage.ts");
  const node = salvageNode(file);
  if (node !== null && hasSavedTable(node.stateFolder)) return node;
  throw new Error(
    `${shownName} has errors. The saved table in ${folder} cannot be served either, because node.listen and node.state cannot be read`,
  );
}

/**
 * Returns the configuration that was in force before the file had errors, because a start is no
 * stricter than a reload.
 */
async function readLastGoodConfiguration(
  file: string,
  faults: readonly Fault[],
): Promise<StartConfiguration> {
  const { findLastGood } = await import("../../reconciler/reload/find-last-good.ts");
  const lastGood = findLastGood(file);
  return { node: lastGood?.node ?? null, lastGood, isGood: false, faults };
}

/**
 * Serves until SIGTERM or SIGINT, or until another program has taken over. SIGHUP reloads, and
 * SIGUSR2 upgrades to the installed program. Returns the exit code.
 */
export async function serve(configFile: string, early: Early | null): Promise<number> {
  guardThread("main");
  // The signal handlers come first, so that an early signal does not end the process by its default
  // action.
  let daemon: Daemon | null = null;
  let isReloadPending = false;
  process.on("SIGHUP", () => {
    if (daemon === null) isReloadPending = true;
    else daemon.reload();
  });
  process.on("SIGUSR2", () => {
    if (daemon !== null) void daemon.upgrader.then(({ upgrade }) => upgrade());
    else writeStderr("azimuth: SIGUSR2 is ignored until the server has started\n");
  });
  const stopRequested = new Promise<"stop">((done) => {
    process.once("SIGTERM", () => done("stop"));
    process.once("SIGINT", () => done("stop"));
  });

  const predecessor = await findPredecessor();
  let manager: ServiceManager | null = null;
  try {
    const onUpgrade = (status: UpgradeStatus): void => manager?.upgrading(status);
    daemon = await start(configFile, { early, predecessor, onUpgrade });
  } catch (error) {
    await predecessor?.refuse(reasonOf(error));
    // Only bugs are thrown again. Other errors come from the machine or the configuration, and get
    // a plain message.
    if (error instanceof Breach || error instanceof TypeError) throw error;
    writeStderr(`azimuth: ${(error as Error).message}\n`);
    return exitCodes.NEGATIVE;
  }

  // These three return memory that only the start needed, and keep the process small afterwards.
  collectAfterStart(trimSoon);
  trimRegularly();
  void daemon.serving.then(limitHeapGrowth).then(trimMemory);
  // A SIGHUP during the start may be for a change that came after the file was read.
  if (isReloadPending) daemon.reload();

  manager = await connectToSystemd();
  // Without its upgrader, for example for a lack of descriptors, the server still answers and can
  // be stopped. `handedOver` then never resolves.
  const handedOver = announceAndAwaitHandover(daemon, manager, predecessor !== null).catch(
    (error) => {
      writeStderr(logLine("error", { reason: reasonOf(error) }, "this server cannot be upgraded"));
      return new Promise<never>(() => {});
    },
  );

  if ((await Promise.race([stopRequested, handedOver])) === "stop") await manager?.stopping();
  await daemon.stop();
  // Even process.exit would wait for a thread that cannot be ended.
  if ([...daemon.threads.values()].some(isAlive)) process.kill(process.pid, "SIGKILL");
  return 0;
}

/**
 * Reports readiness to systemd and to the previous server as soon as this one answers. Resolves
 * when another server has taken over.
 */
async function announceAndAwaitHandover(
  { serving, upgrader, udp }: Daemon,
  manager: ServiceManager | null,
  isTakingOver: boolean,
): Promise<void> {
  await serving;
  await manager?.ready(udp, isTakingOver);
  const { relieve, handedOver } = await upgrader;
  // Lets the previous server end, if there is one.
  void relieve();
  await handedOver;
}

async function findPredecessor(): Promise<Predecessor | null> {
  const { AZIMUTH_HANDOVER } = process.env;
  if (AZIMUTH_HANDOVER === undefined) return null;
  return (await import("./upgrade/handover.ts")).meetPredecessor(process.env);
}

async function connectToSystemd(): Promise<ServiceManager | null> {
  if (!process.env["NOTIFY_SOCKET"]) return null;
  const { connectServiceManager } = await import("./systemd.ts");
  return connectServiceManager(process.env, (text) => writeStderr(`azimuth: ${text}\n`));
}
