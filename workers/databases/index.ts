// SPDX-License-Identifier: Apache-2.0
/**
 * The database thread: runs one job on a geographic database (update, install, examine or roll
 * back), posts the result, and ends.
 */
import { parentPort, workerData } from "node:worker_threads";
import { readRegular } from "../../src/base/system/file.ts";
import { lowerThreadPriority, NICE_COMPILE } from "../../src/base/system/priority.ts";
import {
  examineDatabase,
  installClusterVersion,
  putDatabase,
  rollbackDatabase,
  updateDatabase,
} from "../../src/features/databases/install.ts";
import type { DatabaseJob } from "../../src/features/databases/thread.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import type { DatabaseOutcome } from "../../src/state/documents/databases.ts";

guardThread("database");

lowerThreadPriority(NICE_COMPILE);
const job = workerData as DatabaseJob;
parentPort!.postMessage(await runDatabaseJob(job));

async function runDatabaseJob({ config, database, order }: DatabaseJob): Promise<DatabaseOutcome> {
  if (order.kind === "rollback") return rollbackDatabase(database);
  if (order.kind === "examine") return examineDatabase(database);
  if (order.kind === "take") return installClusterVersion(database, order);
  if (order.kind === "update") return updateDatabase(database, { config, ...order });

  const octets = readRegular(order.file);
  if (typeof octets === "string") return { result: "failed", detail: octets, report: null };
  return putDatabase(database, octets, { config, ...order });
}
