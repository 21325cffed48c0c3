// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the reports and metrics that show what policies with `learn` gain from measured latencies.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import type { Learning } from "../../state/documents/schema-learning.ts";
import type { TrialProgress } from "../../steering/learn/comparisons.ts";
import type { SteeringCore } from "../../steering/planning/state.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { policyOfBranch } from "../../steering/resource/shares.ts";
import type { PolicyStructure } from "../../steering/rules/lines.ts";
import { createRegionFinder } from "../../steering/rules/plan-vectors.ts";
import { createLearningReporter } from "./learning.ts";

/**
 * The most policies in one reply. A report visits all regions of its policy, and a CDN can have
 * thousands of policies.
 */
const POLICIES_MAX = 20;

export interface Gains {
  readonly policies: readonly Learning[];
  readonly omitted: number;
}

/**
 * Reports on the policy `id` and its branches, or without `id` on the busiest policies that learn.
 * Null if there is no such policy.
 */
export function listGains(
  core: SteeringCore,
  readTraffic: () => Traffic,
  progress: TrialProgress,
  id = "",
): Gains | null {
  if (id !== "" && !core.policies.has(id)) return null;

  const wanted = [...core.policies].filter(([policyId, { structure }]) =>
    id === ""
      ? learns(structure) && !isHidden(policyId)
      : [policyId, policyOfBranch(policyId)].includes(id),
  );
  if (wanted.length === 0) return { policies: [], omitted: 0 };

  // The traffic of a branch is counted under its policy, whose regions it shares.
  const traffic = readTraffic();
  const byRegion = (policy: string) => traffic.byRegion(policyOfBranch(policy));
  const report = createLearningReporter(core, { byRegion }, progress);
  const findUndivided = createRegionFinder(({ branches }) => branches === undefined);
  const busiest = wanted
    .filter(([, { rows }]) => findUndivided(rows).length > 0)
    .map(([policy]) => ({ policy, rate: traffic.ofPolicy(policyOfBranch(policy)) ?? 0 }))
    .sort((a, b) => b.rate - a.rate);
  return {
    policies: busiest.slice(0, POLICIES_MAX).map(({ policy }) => report(policy)),
    omitted: Math.max(0, busiest.length - POLICIES_MAX),
  };
}

function learns({ policy, named = [] }: PolicyStructure): boolean {
  return policy.learn !== undefined || named.some(({ learn }) => learn);
}

export function listGainMetrics({ policies, omitted }: Gains): readonly Family[] {
  if (policies.length === 0) return [];

  const toSeconds = (ms: number): number => Number((ms / 1000).toFixed(5));
  return [
    family(
      "azimuth_learning_gain_seconds",
      policies.map(({ policy, learn, gainMs }) => ({
        labels: { policy, learn },
        value: toSeconds(gainMs),
      })),
    ),
    family(
      "azimuth_learning_trial_cost_seconds",
      policies.map(({ policy, trialCostMs }) => ({
        labels: { policy },
        value: toSeconds(trialCostMs),
      })),
    ),
    family(
      "azimuth_learning_slow_region_rtt_seconds",
      policies.flatMap(({ policy, regions }) =>
        regions
          .filter(({ isSlow }) => isSlow)
          .map(({ region, bestMs }) => ({ labels: { policy, region }, value: toSeconds(bestMs) })),
      ),
    ),
    single("azimuth_learning_policies_omitted", omitted),
  ];
}
