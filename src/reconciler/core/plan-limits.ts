// SPDX-License-Identifier: Apache-2.0
/**
 * Checks that the plans of the desired steering fit the limits of the table. A plan is the answer
 * of one policy for one region.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { POLICY_REGIONS_MAX } from "../../base/layout/limits.ts";
import { STAGE_POLICIES_MAX } from "../../serving/table/plans.ts";
import { countPolicyRows } from "../../steering/resource/equal-policies.ts";
import { isBranch, withBranches } from "../../steering/resource/shares.ts";
import type { Policy } from "../../steering/resource/types.ts";
import { listPolicyRegions } from "../../steering/rules/site-region.ts";
import type { ControlCore } from "./state.ts";

/** The plans are only counted, because making a hundred times too many would keep the thread busy for minutes. */
export function findPlanLimitFault({ desired, maps }: ControlCore): Fault | null {
  const policies = withBranches(desired.policies);
  const rows = countPolicyRows(
    policies,
    (policy) => listPolicyRegions(policy, maps.get(policy.map)!.regions).length,
  );

  const detail = describeTooManyPolicies(policies) ?? describeTooManyRows(rows);
  if (detail === null) return null;
  return fault("TABLE_TOO_MANY", { file: "", line: 0, column: 0 }, detail);
}

/**
 * A plan row refers by number to a policy that is staged (being rolled out to a part of the clients)
 * or is a branch (one share of a policy that divides its clients). The limit is that of this number,
 * so it applies only if there is such a policy.
 */
function describeTooManyPolicies(policies: readonly Policy[]): string | null {
  if (policies.length <= STAGE_POLICIES_MAX) return null;
  if (!policies.some(({ id, staged }) => staged || isBranch(id))) return null;

  // Hidden policies are numbered last, so they count only if one of them is a branch.
  const hasHiddenBranch = policies.some(({ id }) => isHidden(id) && isBranch(id));
  const counted = hasHiddenBranch ? policies : policies.filter(({ id }) => !isHidden(id));
  if (counted.length <= STAGE_POLICIES_MAX) return null;
  return `${counted.length} policies are too many for shares or a staged revision, the maximum is ${STAGE_POLICIES_MAX}`;
}

function describeTooManyRows(rows: number): string | null {
  if (rows <= POLICY_REGIONS_MAX) return null;
  return `the policies need ${rows} plan rows (one for each policy and each region of its map), but the maximum is ${POLICY_REGIONS_MAX}`;
}
