// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the symptoms of steering policies from their plans in force: drained endpoints that still
 * serve, an address family that is down, and pools that are lost or skipped.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { listText } from "../../base/common/list-text.ts";
import { remembered } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { ALL_DOWN, PENDING } from "../../steering/planning/destination-reasons.ts";
import {
  describeDrainedEntries,
  describePassedPool,
  hasLostPoolFamily,
  listAskedPolicies,
  listDrainedEntries,
  listEndpointsOf,
  listLostEntries,
  listPassedPools,
} from "../../steering/planning/in-service.ts";
import type { PlannedWith, PolicyRecord } from "../../steering/planning/state.ts";
import { isBranch } from "../../steering/resource/shares.ts";
import { createRegionFinder, planAt, type RegionPlans } from "../../steering/rules/plan-vectors.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import { ways } from "../../steering/rules/ways.ts";
import { NAMED_MAX } from "./list.ts";
import { findTroubledRegions } from "./plans.ts";

/**
 * The regions of a policy that are served in an unusual way. The state of a plan does not show
 * these, because a drain does not change the TTL.
 */
interface Detours {
  /** Regions that get drained endpoints. */
  readonly drained: readonly number[];
  /** Regions for which a pool is skipped. */
  readonly passing: readonly number[];
  /** Regions for which one address family is down. */
  readonly lacking: readonly number[];
}

const NO_DETOURS: Detours = { drained: [], passing: [], lacking: [] };

/** Yields null before costly steps, so that the caller can pause. */
export function* listPolicySymptoms(core: CoreView): Generator<Symptom | null> {
  // The plans may change during a pause, so this works on a snapshot.
  const { planned } = core;
  const records = [...core.policies];
  const findDetours = createDetourFinder(planned);
  // Only the policies that some name refers to.
  const policiesToCheck = new Set(findDetours === null ? [] : listAskedPolicies(core));

  for (const [id, record] of records) {
    // A branch is part of a policy with shares. A hidden policy exists only for ALIAS records.
    if (isBranch(id) || isHidden(id)) continue;

    if (policiesToCheck.has(record)) yield null;
    const detours = policiesToCheck.has(record) ? findDetours!(record.plans) : NO_DETOURS;
    yield* describeDrained(record, detours.drained, planned);
    yield* describeLostFamily(record, detours.lacking, planned);
    yield* describeLostPools(record, detours.passing, planned);
  }
}

/** Null if no plan can have a detour, which spares a healthy server the search. */
function createDetourFinder(planned: PlannedWith): ((plans: RegionPlans) => Detours) | null {
  const { strengths } = planned;
  const findIf = (isPossible: boolean, test: (plan: RegionPlan) => boolean) =>
    isPossible ? createRegionFinder(test) : null;
  const drained = findIf(
    strengths.some(({ serves }) => serves[ways.draining]),
    (plan) => listDrainedEntries(plan, planned).length > 0,
  );
  const passing = findIf(
    strengths.some(({ thin }) => thin),
    (plan) => listPassedPools(plan, planned).length > 0,
  );
  const lacking = findIf(
    hasLostPoolFamily(planned),
    (plan) => listLostEntries(plan, planned).length > 0,
  );
  if ((drained ?? passing ?? lacking) === null) return null;

  return remembered((plans) => ({
    drained: drained?.(plans) ?? [],
    passing: passing?.(plans) ?? [],
    lacking: lacking?.(plans) ?? [],
  }));
}

function describeRegionCount({ structure }: PolicyRecord, { length }: readonly number[]): string {
  const total = structure.regions.length;
  return length === total ? "" : `in ${length} of ${total} regions `;
}

function listPlans({ plans }: PolicyRecord, regions: readonly number[]): RegionPlan[] {
  return [...new Set(regions.map((region) => planAt(plans, region)))];
}

function describeDrained(
  record: PolicyRecord,
  regions: readonly number[],
  planned: PlannedWith,
): Symptom[] {
  if (regions.length === 0) return [];

  const plans = listPlans(record, regions);
  const entries = plans.map((plan) => listDrainedEntries(plan, planned));
  const ids = listEndpointsOf(entries.flat(), planned).map(({ id }) => id);
  const cause =
    describeRegionCount(record, regions) + describeDrainedEntries(plans[0]!, entries[0]!);
  const details = [`${cause}: ${listText(ids, NAMED_MAX)}`];
  return [{ kind: "policy-drained", subject: record.structure.policy.id, details }];
}

function describeLostFamily(
  record: PolicyRecord,
  regions: readonly number[],
  planned: PlannedWith,
): Symptom[] {
  if (regions.length === 0) return [];

  const plans = listPlans(record, regions);
  const lost = plans.flatMap((plan) => listLostEntries(plan, planned));
  // Most clients need IPv4, so only its loss is critical.
  const isV4 = lost.some(({ families }) => (families & endpointFlags.V4) !== 0);
  const family = isV4 ? "IPv4" : "IPv6";
  const result = plans.some(({ failed }) => failed) ? "dead ones are answered" : "none is answered";
  const details = [
    `${describeRegionCount(record, regions)}all ${family} addresses are down; ${result}`,
  ];
  const subject = record.structure.policy.id;
  return [{ kind: "policy-family-down", subject, details, isCritical: isV4 }];
}

/**
 * Returns the worst symptom that applies: no pool is left, only the last one is left, or a pool is
 * skipped. `passing` are the regions for which a pool is skipped ("passed").
 */
function describeLostPools(
  record: PolicyRecord,
  passing: readonly number[],
  planned: PlannedWith,
): Symptom[] {
  const { plans, structure } = record;
  const { policy, groups } = structure;
  const subject = policy.id;
  const { allDown, lastResort } = findTroubledRegions(record);

  if (allDown.length > 0) {
    // `isPending`: the first lookup of the policy's endpoints has not succeeded yet.
    const isUnknown = policy.isPending && planAt(plans, allDown[0]!).entries.length === 0;
    const explanation = isUnknown ? PENDING : ALL_DOWN[policy.allDown];
    return [
      {
        kind: "policy-down",
        subject,
        details: [describeRegionCount(record, allDown) + explanation],
      },
    ];
  }

  const passingPlans = listPlans(record, passing);
  const passed = new Set(passingPlans.flatMap((plan) => listPassedPools(plan, planned)));
  const causes = Array.from(passed, (group) => describePassedPool(planned, group));
  if (lastResort.length === 0)
    return causes.length === 0 ? [] : [{ kind: "policy-passes-pool", subject, details: causes }];

  const { pool } = groups[planAt(plans, lastResort[0]!).entries[0]!.group]!;
  const where = describeRegionCount(record, lastResort);
  const detail =
    causes.length === 0
      ? `${where}only pool ${pool} is left`
      : `${where}pool ${pool} serves, because ${listText(causes, NAMED_MAX, " and ")}`;
  return [{ kind: "policy-last-resort", subject, details: [detail] }];
}
