// SPDX-License-Identifier: Apache-2.0
/**
 * The discovery thread: looks up host names and watches the sources of endpoints
 * (src/features/discovery).
 */
import { parentPort } from "node:worker_threads";
import { lowerThreadPriority, NICE_CONTROL } from "../../src/base/system/priority.ts";
import { createWatcher } from "../../src/features/discovery/thread.ts";
import { sources } from "../../src/runtime/sources/index.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";

guardThread("discovery");

// Its priority is above that of the compilers, because clients get withdrawn addresses while it is
// delayed.
lowerThreadPriority(NICE_CONTROL);
const port = parentPort!;
const watcher = createWatcher(sources, (reports) => port.postMessage(reports));
port.on("message", watcher.order);
