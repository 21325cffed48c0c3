// SPDX-License-Identifier: Apache-2.0
/**
 * The trial thread: for a dry run, compares the steering before and after a change, posts the
 * result, and ends.
 */
import { parentPort, workerData } from "node:worker_threads";
import { lowerThreadPriority, NICE_COMPILE } from "../src/base/system/priority.ts";
import type { TrialJob } from "../src/reconciler/resources/dry-run.ts";
import { showPolicy } from "../src/reconciler/resources/shown-policy.ts";
import { trySteered } from "../src/reconciler/what-if/trial.ts";
import { whatIfSteered } from "../src/reconciler/what-if/what-if.ts";
import { guardThread } from "../src/runtime/telemetry/guard.ts";

guardThread("trial");

lowerThreadPriority(NICE_COMPILE);
const { node, versions, maps, shownPolicy } = workerData as TrialJob;

const [before, after] = versions.map(({ state, names, homes }) =>
  trySteered(node, state, names, homes, maps),
);

const report = await whatIfSteered(before!, after!);
const policyDetails =
  shownPolicy && after!.trial && showPolicy(after!.trial.compiled.core, shownPolicy);
parentPort!.postMessage({ ...report, ...policyDetails });
