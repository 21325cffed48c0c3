// SPDX-License-Identifier: Apache-2.0
/**
 * The impact thread: predicts what a change does to the present traffic, posts the result, and
 * ends. It keeps its priority, since an operator waits for it before a drain, often while the
 * server is busy.
 */
import { parentPort, workerData } from "node:worker_threads";
import type { ImpactJob } from "../src/reconciler/impact/job.ts";
import { predictImpact } from "../src/reconciler/impact/predict.ts";
import { guardThread } from "../src/runtime/telemetry/guard.ts";

guardThread("impact");

parentPort!.postMessage(predictImpact(workerData as ImpactJob));
