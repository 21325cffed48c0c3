// SPDX-License-Identifier: Apache-2.0
/**
 * Recognises a configuration that only has other TTLs, and so needs no publication.
 *
 * TTLs are stored only in plans, which can be rewritten in place. So the plans of these policies
 * are computed again (`replanRetimed` of plan.ts), and no other policy is touched.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { diffPolicies } from "../resource/changes.ts";
import { withoutTtls } from "../resource/equal-policies.ts";
import type { DesiredState, Policy } from "../resource/types.ts";
import type { SteeringCore } from "./state.ts";

/** The policies of `state` with other TTLs than those in force; null if anything else of steering differs. */
export function findRetimedPolicies(
  core: SteeringCore,
  state: DesiredState,
): readonly Policy[] | null {
  const { desired, policies } = core;
  if (core.serving !== null || core.saved !== null) return null;

  const parts = ["pops", "pools", "maps"] as const;
  if (!parts.every((part) => sameValue(desired[part], state[part], "drain", "phase"))) return null;

  const { removed, put } = diffPolicies(desired, state);
  const inForce = ({ id }: Policy): Policy | undefined => policies.get(id)?.structure.policy;
  const changed = put.filter((policy) => !sameValue(inForce(policy), policy));
  const isRetimed = (policy: Policy): boolean => {
    const old = inForce(policy);
    return old !== undefined && sameValue(withoutTtls(old), withoutTtls(policy)) && !policy.skip;
  };
  if (removed.length > 0 || changed.length === 0 || !changed.every(isRetimed)) return null;

  // A policy that others refer to is stored in their lines, as one with `skip` is in its own. The
  // lines would keep the old TTL.
  const ids = new Set(changed.map(({ id }) => id));
  for (const { structure } of policies.values()) {
    if (structure.named?.some(({ id }) => ids.has(id))) return null;
  }
  return changed;
}
