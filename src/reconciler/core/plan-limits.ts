// SPDX-License-Identifier: Apache-2.0
/**
 * Checks that the plans of the desired steering fit the limits of the table. A plan is the answer
 * of one policy for one region. "Hidden" policies are generated for ALIAS records.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { POLICY_REGIONS_MAX } from "../../base/layout/limits.ts";
import { STAGE_POLICIES_MAX } from "../../serving/table/plans.ts";
import { countPolicyRows } from "../../steering/resource/equal-policies.ts";
import { isBranch, withBranches } from "../../steering/resource/shares.ts";
import { listPolicyRegions } from "../../steering/rules/site-region.ts";
import type { ControlCore } from "./state.ts";

/**
 * Returns a fault if the plans exceed one of two limits of the table: the number of plan rows (one
 * for each policy and region), or the number of policies. The plans are only counted, because
 * making a hundred times too many would keep the thread busy for minutes.
 */
export function findPlanLimitFault({ desired, maps }: ControlCore): Fault | null {
  const policies = withBranches(desired.policies);
  const rows = countPolicyRows(
    policies,
    (policy) => listPolicyRegions(policy, maps.get(policy.map)!.regions).length,
  );

  if (rows <= POLICY_REGIONS_MAX && policies.length <= STAGE_POLICIES_MAX) return null;

  // The limit on policies applies only if one is staged (being rolled out to a part of the clients)
  // or is a branch (one share of a policy that divides its clients). A plan row refers to such a
  // policy by its number, which must fit. Hidden policies are numbered last, so they count only if
  // one of them is a branch.
  const hasHiddenBranch = policies.some(({ id }) => isHidden(id) && isBranch(id));
  const countedPolicies = hasHiddenBranch ? policies : policies.filter(({ id }) => !isHidden(id));
  const policyCount = countedPolicies.length;
  const exceedsStages =
    policyCount > STAGE_POLICIES_MAX && policies.some(({ id, staged }) => staged || isBranch(id));
  if (rows <= POLICY_REGIONS_MAX && !exceedsStages) return null;

  const detail = exceedsStages
    ? `${policyCount} policies are too many for shares or a staged revision, the maximum is ${STAGE_POLICIES_MAX}`
    : `the policies need ${rows} plan rows (one for each policy and each region of its map), but the maximum is ${POLICY_REGIONS_MAX}`;
  return fault("TABLE_TOO_MANY", { file: "", line: 0, column: 0 }, detail);
}
