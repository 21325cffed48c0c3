// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the parts of a dry run for a checked change, and combines their results: the impact on
 * traffic, the answers (dry-run.ts), and the new probes (probe-trial.ts).
 */

import { reasonOf } from "../../base/common/reason.ts";
import { impactService } from "../impact/service.ts";
import type { Host } from "../service-host/service.ts";
import { compareAnswers, findAffectedNames } from "./dry-run.ts";
import type { Checked } from "./present.ts";
import { tryProbes } from "./probe-trial.ts";
import { type ChangeOptions, type DryRun, type Refused, refused } from "./types.ts";

export async function tryChange(
  host: Host,
  { resources, warnings, states }: Checked,
  shownPolicy: string | undefined,
): Promise<DryRun | Refused> {
  const impact = host.services.get(impactService);
  const predicted = await impact.predict({ states });

  const affected = findAffectedNames(states);
  let report: DryRun["report"] = null;
  if (affected !== null) {
    const compared = await impact
      .prepareMaps(states)
      .then((maps) => compareAnswers(affected, maps, host.loop.core, host.now(), shownPolicy))
      .catch(reasonOf);
    if (typeof compared === "string") return refused(503, `The dry run failed: ${compared}.`);
    report = compared;
  }

  const omittedWarnings = affected?.leftOut
    ? [`${affected.leftOut} more names were not compared`]
    : [];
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
  const sent = probes.filter(({ outcome }) => outcome !== "untried");
  const addresses = sent.map(({ address }) => address);
  if (addresses.length > 0) log.info({ by: author?.by, addresses }, "a dry run has sent probes");
  if (failing.size === 0) return probes.length === 0 ? dryRun : { ...dryRun, probes };

  // The first prediction assumed that these endpoints are healthy, so it is repeated. Its `impact`
  // is dropped, because the new prediction may have none.
  const { impact: _, ...rest } = dryRun;
  const predicted = await services.get(impactService).predict({ states, tried: failing });
  const warnings = [...new Set([...dryRun.warnings, ...predicted.warnings])];
  return { ...rest, ...predicted, warnings, probes };
}
