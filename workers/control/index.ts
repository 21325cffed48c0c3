// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the control thread (run.ts). Compiler threads that will be needed are started first, so
 * that they are ready when run.ts has been imported.
 *
 * At a start without a saved table, the thread is started before the main thread has read the
 * configuration: it imports run.ts and waits for a message with its data.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { setKeepPriorities } from "../../src/base/system/priority.ts";
import { isOneBatch } from "../../src/reconciler/compile/batches.ts";
import { isQuickMap } from "../../src/reconciler/compile/folded-file.ts";
import { beginPool, HELPER_SIZE_MIN } from "../../src/reconciler/compile/pool.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import { locateEntry } from "../../src/runtime/threads/entries.ts";
import type {
  ConfigurationOrder,
  ControlCommand,
  ControlData,
  LastGood,
} from "../../src/runtime/threads/messages.ts";
import { KNOWN_ZONES_NAME } from "../../src/state/files/known-zones.ts";

guardThread("control");

const port = parentPort!;
const compiler = locateEntry("compiler");
const strategy = locateEntry("strategy/index");
const database = locateEntry("databases/index");
const discovery = locateEntry("discovery/index");

const queuedCommands: ControlCommand[] = [];
let handle = (command: ControlCommand): void => void queuedCommands.push(command);
const data = (workerData as ControlData | null) ?? (await waitForData());
// A thread that was started ahead of the configuration does not know this setting yet.
setKeepPriorities(data.node.keepPriorities ?? false);

const { control } = data.memory;
if (needsCompilerPool(data)) beginPool(compiler, control);

const { runControl } = await import("./run.ts");
await runControl(
  data,
  { compiler, strategy, database, discovery },
  (report) => port.postMessage(report),
  (handler) => {
    handle = handler;
    for (const command of queuedCommands.splice(0)) handler(command);
    if (workerData !== null) port.on("message", handler);
  },
);
port.close();

/**
 * Waits for the thread's data, and meanwhile reads the configuration on request. Commands that
 * follow the data are queued, since they would be lost without a listener.
 */
async function waitForData(): Promise<ControlData> {
  const { promise, resolve } = Promise.withResolvers<ControlData>();
  const program = import("./run.ts");
  let firstRead: { readonly file: string; readonly known: LastGood | null } | null = null;

  port.on("message", async (message: ConfigurationOrder | ControlData | ControlCommand) => {
    if (!("kind" in message)) {
      const known = firstRead?.file === message.configFile ? firstRead.known : null;
      resolve({ ...message, lastGood: message.lastGood ?? known });
    } else if (message.kind === "read") {
      const { known, answer } = (await program).readFirstConfiguration(message.configFile);
      firstRead = { file: message.configFile, known };
      port.postMessage(answer);
    } else handle(message);
  });

  await program;
  return promise;
}

/** Whether the start has more to compile than this thread does by itself (small-at-once in compilers.ts). */
function needsCompilerPool({ lastGood }: ControlData): boolean {
  // A packed configuration means that this thread was restarted, so a table exists.
  if (lastGood === null || Array.isArray(lastGood)) return false;
  const { maps, zones } = lastGood.state;
  if (!maps.every(isQuickMap)) return true;

  // With a file of known zones, most zones will turn out to be unchanged (known-zones.ts).
  const hasKnownZones = existsSync(join(lastGood.node.stateFolder, KNOWN_ZONES_NAME));
  return !hasKnownZones && !isOneBatch(zones, HELPER_SIZE_MIN - 1);
}
