// SPDX-License-Identifier: Apache-2.0
/**
 * The composition root: connects the parts of the program with the command line.
 *
 * Modules that a starting server does not need are imported only by the commands that use them,
 * because every import delays the first answer.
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
import { version } from "../../base/system/version.ts";
import { guessNode } from "../../reconciler/reload/guess.ts";
import { hadLargeFolders } from "../../reconciler/reload/last-good.ts";
import { loadCurrentNative } from "../../runtime/dataplane/native-sources.ts";
import { hasSavedTable } from "../../runtime/dataplane/saved/saved-name.ts";
import { trimMemory, trimRegularly, trimSoon } from "../../runtime/dataplane/spare-memory.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { guardThread } from "../../runtime/telemetry/guard.ts";
import { createLog } from "../../runtime/telemetry/log.ts";
import { boundLogFile } from "../../runtime/telemetry/log-file.ts";
import { logLine, writeStderr } from "../../runtime/telemetry/stderr.ts";
import type { Actions } from "../../runtime/terminal/actions.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { isAlive, threadEntries } from "../../runtime/threads/entries.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { isLoopback, listenText } from "../../state/config/listen.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { UpgradeStatus } from "../../state/documents/documents.ts";
import type { Early } from "./early.ts";
import { type DaemonOptions } from "./options.ts";
import { type Daemon, startDaemon } from "./supervisor.ts";
import type { ServiceManager } from "./systemd.ts";
import type { Predecessor } from "./upgrade/handover.ts";

/** What a start has beside its configuration. */
export type Start = Pick<DaemonOptions, "early" | "predecessor" | "onUpgrade">;

/** Starts the server of `configFile`; throws with a reason that people can read. */
export async function start(configFile: string, given: Start = {}): Promise<Daemon> {
  const file = resolve(configFile);
  const cached = given.early?.unchanged(file) ?? null;
  const reading: Reading | Promise<Reading> =
    cached === null
      ? readRepaired(file, given)
      : { node: cached.node, lastGood: cached, isGood: true, faults: cached.faults };
  // While another thread reads.
  const log = createLog({ thread: "main" });
  const read = await reading;
  await printFaults(read.faults ?? []);
  const { lastGood, isGood, repairs = [] } = read;
  if (given.predecessor) {
    const { checkTakeover } = await import("./upgrade/takeover.ts");
    const { stateFolder } = given.predecessor.offer;
    checkTakeover(file, isGood ? lastGood : null, stateFolder, read.faults);
  }
  const node = read.node ?? (await salvagedNode(file, configFile));
  makeFolder(node.stateFolder, 0o700);
  boundLogFile(node.stateFolder);
  log.level = node.logLevel;
  for (const line of repairs) log.warn(line);
  if (!isGood && lastGood !== null) {
    log.error({ file }, "the configuration has errors; the last good one is used");
  } else if (!isGood) {
    const text =
      "the configuration has errors and there is no last good one; only the saved table is served";
    log.error({ file, listen: node.listen.map(listenText) }, text);
  }
  const entries = threadEntries();
  const daemon = await startDaemon({ ...given, node, configFile: file, entries, log, lastGood });
  log.info({ udp: daemon.udp, tcp: daemon.tcp, api: daemon.api }, "listening");
  return daemon;
}

/** The shared files of a cluster are a part of the configuration, so it is read again after a repair. */
async function readRepaired(file: string, { early, predecessor }: Start): Promise<Reading> {
  const read = await readConfiguration(file, early);
  // While another program runs there, it may be writing these files.
  if (predecessor) return read;
  const folder = read.node?.stateFolder ?? (await writtenFolder(file));
  if (folder === null || !existsSync(join(folder, "cluster"))) return read;
  const repairs = (await import("../../cluster/repair.ts")).repairShared(folder);
  return repairs.length === 0 ? read : { ...(await readConfiguration(file)), repairs };
}

async function writtenFolder(file: string): Promise<string | null> {
  return (await import("../../state/config/node/written.ts")).stateFolderOf(file);
}

interface Reading {
  /** Null if there is nothing that could be served. */
  readonly node: NodeConfig | null;
  /** Null if the control thread reads it, too. */
  readonly lastGood: LastGood | null;
  readonly isGood: boolean;
  readonly faults?: readonly Fault[] | undefined;
  /** Lines for the log. */
  readonly repairs?: readonly string[];
}

/** The configuration in the file, or the last good one if the file has errors. */
async function readConfiguration(file: string, early: Early | null = null): Promise<Reading> {
  const reading = early?.read(file);
  // Both take long at their first use, and there is time for them now. To listen needs the first.
  isIPv6("::1");
  loadCurrentNative();
  const read = await reading;
  if (read) {
    const { node, faults } = read;
    return node ? { node, lastGood: null, isGood: true, faults } : lastReading(file, faults);
  }
  const { loadConfig } = await import("../../state/config/load.ts");
  const options = { defaultCountryFile: defaultCountryFile(), served: true };
  // To list a million files takes seconds. The control thread does it while the saved table answers.
  const isLarge = early !== null && hasLargeSaved(file);
  const unlisted = isLarge ? loadConfig(file, { ...options, skipsFolders: true }).value : null;
  if (unlisted !== null) return { node: unlisted.node, lastGood: null, isGood: true };
  const { value, faults } = loadConfig(file, options);
  if (value === null) return lastReading(file, faults);
  // What was read here needs no other reading by the control thread.
  const { placeOf: _, ...rest } = value;
  return { node: rest.node, lastGood: { ...rest, faults }, isGood: true, faults };
}

/** A wrong guess only decides which thread lists the folders. */
function hasLargeSaved(file: string): boolean {
  const guess = guessNode([file]);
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
async function salvagedNode(file: string, written: string): Promise<NodeConfig> {
  const folder = await writtenFolder(file);
  if (folder === null || !hasSavedTable(folder)) throw new Error(`${written} has errors`);
  const { salvageNode } = await import("../../state/config/salvage.ts");
  const node = salvageNode(file);
  if (node !== null && hasSavedTable(node.stateFolder)) return node;
  throw new Error(
    `${written} has errors. The saved table in ${folder} cannot be served either, because node.listen and node.state cannot be read`,
  );
}

/** What was in force before the file had errors; a start is no stricter than a reload. */
async function lastReading(file: string, faults: readonly Fault[]): Promise<Reading> {
  const { findLastGood } = await import("../../reconciler/reload/find-last-good.ts");
  const lastGood = findLastGood(file);
  return { node: lastGood?.node ?? null, lastGood, isGood: false, faults };
}

/**
 * Serves until SIGTERM or SIGINT, or until another program has taken over. SIGHUP reloads, SIGUSR2 has
 * the installed program take over. Gives the exit code.
 */
async function serve(configFile: string, early: Early | null): Promise<number> {
  guardThread("main");
  // Before anything else: a signal that comes early must not end the process as it is by default.
  let daemon: Daemon | null = null;
  let reloadAsked = false;
  process.on("SIGHUP", () => {
    if (daemon === null) reloadAsked = true;
    else daemon.reload();
  });
  process.on("SIGUSR2", () => {
    if (daemon !== null) void daemon.upgrader.then(({ upgrade }) => upgrade());
    else writeStderr("azimuth: SIGUSR2 is ignored until the server has started\n");
  });
  const stopAsked = new Promise<"stop">((done) => {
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
    // What the machine or the configuration does not allow is no mistake of the program.
    if (error instanceof Breach || error instanceof TypeError) throw error;
    writeStderr(`azimuth: ${(error as Error).message}\n`);
    return exitCodes.NEGATIVE;
  }
  collectAfterStart(trimSoon);
  trimRegularly();
  void daemon.serving.then(limitHeapGrowth).then(trimMemory);
  // What it was asked for may have come after the file was read.
  if (reloadAsked) daemon.reload();
  manager = await serviceManager();
  // Without its upgrader, for example for a lack of descriptors, the server still answers and can be stopped.
  const handedOver = announce(daemon, manager, predecessor !== null).catch((error) => {
    writeStderr(logLine("error", { reason: reasonOf(error) }, "this server cannot be upgraded"));
    return new Promise<never>(() => {});
  });
  if ((await Promise.race([stopAsked, handedOver])) === "stop") await manager?.stopping();
  await daemon.stop();
  // Even process.exit would wait for a thread that cannot be ended.
  if ([...daemon.threads.values()].some(isAlive)) process.kill(process.pid, "SIGKILL");
  return 0;
}

/** Reports readiness as soon as the server answers; resolves when another one has taken over. */
async function announce(
  { serving, upgrader, udp }: Daemon,
  manager: ServiceManager | null,
  isRelief: boolean,
): Promise<void> {
  await serving;
  await manager?.ready(udp, isRelief);
  const { relieve, handedOver } = await upgrader;
  void relieve();
  await handedOver;
}

/** The server that has started this one to take over, if there is one. */
async function findPredecessor(): Promise<Predecessor | null> {
  const { AZIMUTH_HANDOVER } = process.env;
  if (AZIMUTH_HANDOVER === undefined) return null;
  return (await import("./upgrade/handover.ts")).meetPredecessor(process.env);
}

/** systemd, if it started this program and waits for word of it. */
async function serviceManager(): Promise<ServiceManager | null> {
  if (!process.env["NOTIFY_SOCKET"]) return null;
  const { connectServiceManager } = await import("./systemd.ts");
  return connectServiceManager(process.env, (text) => writeStderr(`azimuth: ${text}\n`));
}

/** What the command line can do; `early` is what was begun for `serve`. */
export function createActions(early: Early | null): Actions {
  return {
    version,
    program: { script: resolve(process.argv[1] ?? ""), node: process.execPath },
    readers: async () => (await import("../../runtime/http/schemas.ts")).readers,
    serve: (config) => serve(config, early),
    apiAddress: async (config) => {
      const { salvageNode } = await import("../../state/config/salvage.ts");
      const { api = null } = salvageNode(config) ?? {};
      // Elsewhere it wants TLS and a token, which are asked for by --server.
      return api === null || !isLoopback(api) ? null : { host: api.address, port: api.port };
    },
    openRemote: async (target) => (await import("./remote.ts")).openRemote(target),
    controlSocket: async (config) => {
      // An error elsewhere in the file does not hide where the server is.
      const folder = await writtenFolder(config);
      return folder === null ? null : resolve(folder, CONTROL_SOCKET_NAME);
    },
  };
}
