// SPDX-License-Identifier: Apache-2.0
/** The one list of reasons why new steering is not published yet. */

import { isHidden } from "../../base/common/alias-id.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { awaitsCluster } from "../../steering/planning/following.ts";
import { HANDOVER_MS_MAX, isHandingOver } from "../../steering/planning/handover.ts";
import { isAwaitingOutcomes } from "../../steering/planning/judge.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { listPolicyKinds } from "../../steering/resource/equal-policies.ts";
import type { Policy, Pool } from "../../steering/resource/types.ts";
import { awaitsSignatures, hasPolicy } from "./signed-zones.ts";
import type { ControlCore, CoreView, ZoneRecord } from "./state.ts";

/** sources-first: the longest wait for a source or a host name. Milliseconds. */
export const SOURCES_MS_MAX = 10_000;

export interface SteeringWait {
  readonly reason: string;
  /**
   * `compiler`: a result will end it, and only zones that do not belong to the steering go ahead. `time`: it ends by a
   * deadline at the latest. `change`: it may last until something else changes.
   */
  readonly endsBy: "compiler" | "time" | "change";
  readonly holds: (core: ControlCore, now: number) => boolean;
  /** The longest wait, counted from the time at which the reason begins to hold. */
  readonly msMax?: number;
}

const WAITS: readonly SteeringWait[] = [
  { reason: "zones", endsBy: "compiler", holds: awaitsCompilingZones },
  { reason: "maps", endsBy: "compiler", holds: isAnyMapCompiling },
  { reason: "sources", endsBy: "time", holds: awaitsSources, msMax: SOURCES_MS_MAX },
  { reason: "outcomes", endsBy: "time", holds: awaitsOutcomes },
  // The first probes of endpoints that replace working ones.
  { reason: "handover", endsBy: "time", holds: isHandingOver, msMax: HANDOVER_MS_MAX },
  { reason: "invalid map", endsBy: "change", holds: (core) => !areMapsComplete(core) },
  { reason: "signatures", endsBy: "change", holds: awaitsSignatures },
  { reason: "aliases", endsBy: "change", holds: awaitsAliases },
];

/** Returns the first reason that holds. It sets and clears the deadlines of those that it tests. */
export function findSteeringWait(core: ControlCore, now: number): SteeringWait | undefined {
  for (const wait of WAITS) {
    const { reason, holds, msMax } = wait;
    if (!holds(core, now)) {
      core.waitsUntil.delete(reason);
      continue;
    }

    if (msMax === undefined) return wait;
    const deadline = getOrCompute(core.waitsUntil, reason, () => now + msMax);
    if (now < deadline) return wait;
  }
  return undefined;
}

/**
 * Whether new steering waits for zones that are still being compiled (whole-changes). Before the
 * first steering is in force it waits for all of them, and later only for those that belong to it
 * (`awaited`).
 */
export function awaitsCompilingZones(core: ControlCore): boolean {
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
function dropsPolicy({ desired, policiesInForce }: ControlCore): boolean {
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
 * Whether a policy in force would get a pool whose source or host name has not answered yet
 * (sources-first).
 */
function awaitsSources(core: ControlCore): boolean {
  const { pools, policies } = core.desired;
  // A policy is pending while it waits for a lookup.
  const becomesPending = ({ id, isPending }: Policy): boolean => {
    if (!isPending) return false;
    const servedPolicy = findResource(servingConfiguration(core).desired.policies, id);
    return servedPolicy !== undefined && !servedPolicy.isPending;
  };

  // `isKept`: the pool uses its earlier endpoints until its first lookup succeeds.
  return pools.some((pool) => pool.isKept || isUnknownPool(pool)) && policies.some(becomesPending);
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

/** A zone that waits for the policies of its ALIAS records stays in its served version, which may name a removed policy. */
function awaitsAliases(core: ControlCore): boolean {
  return (
    core.zones.waiting.values().some((record) => !hasAliasPolicies(core, record)) &&
    dropsPolicy(core)
  );
}

/** Whether the desired state has the hidden policies of the zone's ALIAS records (alias-needs-policy). */
export function hasAliasPolicies({ desired }: ControlCore, { waiting }: ZoneRecord): boolean {
  return waiting!.policies.every((id) => !isHidden(id) || hasPolicy(desired, id));
}
