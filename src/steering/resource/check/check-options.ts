// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of options of a policy that have no effect because of its scorer or its other options. The
 * checks read decoded values, so a policy without such options costs only a few comparisons.
 */
import { listReferencedPolicyIds } from "../chain.ts";
import { valueAt } from "../place.ts";
import { policyFields } from "../schema/schema.ts";
import type { Policy } from "../types.ts";
import { addFindingAtKey, type CheckContext } from "./check-context.ts";

const TOLERANCE_DEFAULT = policyFields.shape.toleranceRatio.parse(undefined);
/**
 * With a shorter `sticky.v4`, a region has too few networks to send a small share of them to
 * another POP on trial.
 */
const LEARN_BITS_MIN = 12;

export function checkOptions(policy: Policy, context: CheckContext): void {
  const warn = (key: string, text: string): void => {
    const detail = `policy ${policy.id}: ${text}`;
    addFindingAtKey(context, "CONFIG_NO_EFFECT", ["policies", policy.id, key], detail);
  };

  const obstacle = findLearnObstacle(policy);
  if (obstacle !== null) warn("learn", obstacle);

  const referencedIds = policy.learn === undefined ? [] : listReferencedPolicyIds(policy);
  const idWithoutLearn = referencedIds.find((id) => context.policies.get(id)?.learn === undefined);
  if (idWithoutLearn !== undefined)
    warn("learn", `learn has no effect on the pools of policy ${idWithoutLearn}; set it there too`);

  // With order: weight, check-policies.ts has reported all of the following.
  const chooser = policy.order === "weight" ? null : describeChooser(policy);
  if (chooser === null) return;

  const isWritten = (key: string): boolean =>
    valueAt(context.raw, ["policies", policy.id, key]) !== undefined;
  const noEffect = `has no effect with ${chooser}; it needs ${chooser === "learn: on" ? "learn: off" : "preset: nearest"}`;
  if (policy.spread > 1) warn("spread", `spread ${noEffect}`);
  if (policy.toleranceRatio !== TOLERANCE_DEFAULT)
    warn("toleranceRatio", `toleranceRatio ${noEffect}`);
  if (["scorer", "allocator", "preset"].every(isWritten))
    warn("preset", "preset has no effect if both scorer and allocator are given");
}

/**
 * Names, for a message, the setting that chooses the POPs instead of their distance. Null if there
 * is none.
 */
function describeChooser({
  strategy,
  scorer = "distance",
  allocator = "water-fill",
  learn,
}: Policy): string | null {
  if (strategy !== undefined) return "a strategy";
  if (learn === "on" && scorer === "rtt") return "learn: on";
  if (scorer !== "distance") return `the scorer ${scorer}`;
  return allocator === "water-fill" ? null : `the allocator ${allocator}`;
}

/** Returns why `learn` does not do what it promises in this policy, or null. */
function findLearnObstacle(policy: Policy): string | null {
  const { learn, scorer = "distance" } = policy;
  if (learn === undefined) return null;
  if (policy.order === "weight") return "learn has no effect with order: weight";
  if (policy.skip)
    return "learn cannot try other POPs in a policy with skip; set learn in the policy that has no skip";
  if (policy.stickyV4Bits < LEARN_BITS_MIN)
    return `learn cannot try other POPs with sticky.v4 below ${LEARN_BITS_MIN}`;

  // A strategy may or may not use latencies.
  if (policy.strategy !== undefined) return null;
  if (learn === "on" && !usesLatency(policy))
    return `learn: on sends no clients to a faster POP, because the scorer ${scorer} ignores latency here; use preset: fastest`;
  if (learn === "preview" && usesLatency(policy))
    return `clients are moved in spite of learn: preview, because the scorer ${scorer} follows latency; use preset: nearest`;
  return null;
}

function usesLatency({ scorer = "distance", latencyWeight }: Policy): boolean {
  if (scorer === "geo-latency-inverse") return latencyWeight !== 0;
  return scorer !== "distance" && scorer !== "static";
}
