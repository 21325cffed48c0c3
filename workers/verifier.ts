// SPDX-License-Identifier: Apache-2.0
/**
 * The verifier thread: after a start it verifies the saved table, which is already in service,
 * posts any error, and ends.
 */
import { parentPort, workerData } from "node:worker_threads";
import { lowerThreadPriority, NICE_CONTROL } from "../src/base/system/priority.ts";
import { mapMemory } from "../src/runtime/dataplane/memory.ts";
import { verifyTable } from "../src/runtime/dataplane/saved/verify-table.ts";
import type { VerifierData } from "../src/runtime/dataplane/threads.ts";

lowerThreadPriority(NICE_CONTROL);
const { memory, header } = workerData as VerifierData;
parentPort?.postMessage(verifyTable(mapMemory(memory), header));
