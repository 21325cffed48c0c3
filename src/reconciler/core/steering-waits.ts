// SPDX-License-Identifier: Apache-2.0
/**
 * The reasons why new steering (maps, pools and policies) is not published yet: zones and maps that
 * are being compiled, and three waits with a deadline. Labels such as sources-first refer to the
 * invariants of core.ts.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { awaitsCluster } from "../../steering/planning/following.ts";
import { HANDOVER_MS_MAX, isHandingOver } from "../../steering/planning/handover.ts";
import { isAwaitingOutcomes } from "../../steering/planning/judge.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { listPolicyKinds } from "../../steering/resource/equal-policies.ts";
import type { Policy, Pool } from "../../steering/resource/types.ts";
import { hasPolicy } from "./signed-zones.ts";
import type { ControlCore, CoreView } from "./state.ts";

/** sources-first: the longest wait for a source or a host name. Milliseconds. */
export const SOURCES_MS_MAX = 10_000;

/**
 * Whether new steering waits for zones that are still being compiled (whole-changes). Before the
 * first steering is in force it waits for all of them, and later only for those that belong to it
 * (`awaited`).
 */
export function isSteeringHeldBack(core: ControlCore): boolean {
  const { awaited, compiling } = core.zones;
  if (compiling.size === 0) return false;
  if (!core.hasStarted || awaited.size > 0) return true;

  // A zone in the phase "loading" has not been read since the start. Its version in the saved table
  // may name a policy that the new steering removes.
  return (
    dropsPolicy(core) &&
    compiling.values().some(({ inForce, phase }) => inForce && phase === "loading")
  );
}

/** The new steering removes a policy, which the served version of a zone may still name. */
export function dropsPolicy({ desired, policiesInForce }: ControlCore): boolean {
  return policiesInForce.keys().some((id) => !isHidden(id) && !hasPolicy(desired, id));
}

export function isAnyMapCompiling(core: CoreView): boolean {
  for (const map of core.maps.values()) if (map.compiling) return true;
  return false;
}

/** Every policy has a map that could be compiled; without it there are no regions to plan for. */
export function areMapsComplete(core: ControlCore): boolean {
  // Equal policies form a kind, so one sample of each is enough.
  return listPolicyKinds(core.desired.policies).every(
    ({ sample }) => core.maps.get(sample.map)?.built,
  );
}

/**
 * Whether new steering must wait for discovery (sources-first), for the first probe results
 * (outcomes-first), or for a handover: the probes of endpoints that replace working ones. As a side
 * effect it sets and clears the deadlines of these waits.
 */
export function mustDelaySteering(core: ControlCore, now: number): boolean {
  return awaitsSources(core, now) || awaitsOutcomes(core, now) || awaitsHandover(core, now);
}

/**
 * Whether a policy in force would get a pool whose source or host name has not answered yet
 * (sources-first).
 */
function awaitsSources(core: ControlCore, now: number): boolean {
  const { pools, policies } = core.desired;
  // True for a policy that waits for a lookup now, while its served version does not.
  const becomesPending = ({ id, isPending }: Policy): boolean => {
    const servedPolicy = isPending && findResource(servingConfiguration(core).desired.policies, id);
    return Boolean(servedPolicy && !servedPolicy.isPending);
  };

  // `isKept`: the pool uses its earlier endpoints until its first lookup succeeds.
  const waits =
    pools.some((pool) => pool.isKept || isUnknownPool(pool)) && policies.some(becomesPending);
  // The deadline is set when the wait begins, and cleared when its cause is gone.
  core.sourcesBy = waits ? (core.sourcesBy ?? now + SOURCES_MS_MAX) : null;
  return core.sourcesBy !== null && now < core.sourcesBy;
}

/** Whether the pool still waits for its first lookup, and has no address until then. */
export function isUnknownPool({ isPending, endpoints }: Pool): boolean {
  return isPending === true && endpoints.every(({ v4, v6 }) => v4 === null && v6 === null);
}

/**
 * Whether new steering still waits for the first probe results (outcomes-first). Once ended, the
 * wait does not begin again.
 */
function awaitsOutcomes(core: ControlCore, now: number): boolean {
  const { settleBy, firstRoundBy } = core;
  if (settleBy === null) return false;

  // The deadlines are `settleBy`, set at the start, and `firstRoundBy`, the end of the first round
  // of probes. The wait lasts until the later one, and beyond it while the cluster has yet to send
  // its health.
  const mayWait = now < Math.max(settleBy, firstRoundBy ?? 0) || awaitsCluster(core);
  if (mayWait && isAwaitingOutcomes(core)) return true;

  core.settleBy = null;
  return false;
}

/**
 * Whether a handover is under way, for at most HANDOVER_MS_MAX (make-before-break of
 * src/steering/planning/handover.ts).
 */
function awaitsHandover(core: ControlCore, now: number): boolean {
  core.handoverBy = isHandingOver(core) ? (core.handoverBy ?? now + HANDOVER_MS_MAX) : null;
  return core.handoverBy !== null && now < core.handoverBy;
}
