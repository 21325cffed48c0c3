// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the parts of a dry run for a checked change, and combines their results: the impact on
 * traffic, the answers (dry-run.ts), and the new probes (probe-trial.ts).
 */

import { isMemoryTight } from "../../base/system/heap.ts";
import { impactService } from "../impact/service.ts";
import type { Host } from "../service-host/service.ts";
import { createTrialJob, runTrial } from "./dry-run.ts";
import type { Checked } from "./present.ts";
import { tryProbes } from "./probe-trial.ts";
import { type ChangeOptions, type DryRun, type Refused, refused } from "./types.ts";

/**
 * Runs the two comparisons of a dry run: the impact on traffic, and the answers that clients get.
 */
export async function tryChange(
  host: Host,
  { resources, warnings, states }: Checked,
  stop: AbortSignal,
  shownPolicy: string | undefined,
): Promise<DryRun | Refused> {
  const { configuration, services } = host;
  // Null if the change affects no steered name. There is no report then.
  const job = createTrialJob(configuration.state.loaded.node, states);
  const predicting = services.get(impactService).predict({ states });
  // Each comparison has a thread with its own copy of the maps. If memory is tight, they run one
  // after the other.
  if (isMemoryTight()) await predicting;
  const [predicted, report] = await Promise.all([
    predicting,
    job && runTrial(host, { ...job, shownPolicy }, stop),
  ]);
  if (report !== null && "error" in report) {
    return refused(503, `The dry run failed: ${report.error}.`);
  }
  const omittedWarnings = job?.leftOut ? [`${job.leftOut} more names were not compared`] : [];
  return {
    ...predicted,
    resources,
    warnings: [...warnings, ...omittedWarnings, ...predicted.warnings],
    report,
  };
}

/** Sends the new probes of a change once, and adds their results to the dry run. */
export async function withTriedProbes(
  { log, services }: Host,
  dryRun: DryRun,
  states: Checked["states"],
  { role = "operate", author }: ChangeOptions = {},
): Promise<DryRun> {
  const { probes, failing } = await tryProbes(states, role);
  const addresses = probes.flatMap(({ outcome, address }) =>
    outcome === "untried" ? [] : address,
  );
  if (addresses.length > 0) log.info({ by: author?.by, addresses }, "a dry run has sent probes");
  if (failing.size === 0) return probes.length === 0 ? dryRun : { ...dryRun, probes };

  // The first prediction assumed that these endpoints are healthy, so it is repeated. Its `impact`
  // is dropped, because the new prediction may have none.
  const { impact: _, ...rest } = dryRun;
  const predicted = await services.get(impactService).predict({ states, tried: failing });
  const warnings = [...new Set([...dryRun.warnings, ...predicted.warnings])];
  return { ...rest, ...predicted, warnings, probes };
}
