// SPDX-License-Identifier: Apache-2.0
/** The symptoms of policies, read from their plans in force. */
import { isHidden } from "../../base/common/alias-id.ts";
import { listText } from "../../base/common/list-text.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { ALL_DOWN, PENDING } from "../../steering/planning/destinations.ts";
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
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import { ways } from "../../steering/rules/strength.ts";
import { NAMED_MAX } from "./list.ts";
import { findRegions, surveyOf } from "./plans.ts";

/** Regions of a policy. A drain is no trouble for the TTL, so the state of a plan does not show these. */
interface Detours {
  readonly drained: readonly number[];
  readonly passing: readonly number[];
  /** One address family is down. */
  readonly lacking: readonly number[];
}

const NO_DETOURS: Detours = { drained: [], passing: [], lacking: [] };

export function* policySymptoms(core: CoreView): Generator<Symptom | null> {
  // The plans may change during a pause, so all is read from those of one moment.
  const { planned } = core;
  const records = [...core.policies];
  const mayDetour =
    hasLostPoolFamily(planned) ||
    planned.strengths.some(({ thin, serves }) => thin || serves[ways.draining]);
  const asked = new Set(mayDetour ? listAskedPolicies(core) : []);
  const detoursByPlans = new Map<readonly RegionPlan[], Detours>();

  for (const [id, record] of records) {
    if (isBranch(id) || isHidden(id)) continue;

    const { plans } = record;
    if (asked.has(record) && !detoursByPlans.has(plans)) yield null;
    const detours = asked.has(record)
      ? getOrCompute(detoursByPlans, plans, () => findDetours(plans, planned))
      : NO_DETOURS;
    yield* describeDrained(record, detours.drained, planned);
    yield* describeLostFamily(record, detours.lacking, planned);
    yield* describeLostPools(record, detours.passing, planned);
  }
}

function findDetours(plans: readonly RegionPlan[], planned: PlannedWith): Detours {
  return {
    drained: findRegions(plans, (plan) => listDrainedEntries(plan, planned).length > 0),
    passing: findRegions(plans, (plan) => listPassedPools(plan, planned).length > 0),
    lacking: findRegions(plans, (plan) => listLostEntries(plan, planned).length > 0),
  };
}

/** "" for all regions of the policy. */
function describeRegions({ structure }: PolicyRecord, { length }: readonly number[]): string {
  const all = structure.regions.length;
  return length === all ? "" : `in ${length} of ${all} regions `;
}

/** Each once, because most regions share their plans. */
function listPlans({ plans }: PolicyRecord, regions: readonly number[]): RegionPlan[] {
  return [...new Set(regions.map((region) => plans[region]!))];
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
  const cause = describeRegions(record, regions) + describeDrainedEntries(plans[0]!, entries[0]!);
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
  const isV4 = lost.some(({ families }) => (families & endpointFlags.V4) !== 0);
  const family = isV4 ? "IPv4" : "IPv6";
  const result = plans.some(({ failed }) => failed) ? "dead ones are answered" : "none is answered";
  const details = [
    `${describeRegions(record, regions)}all ${family} addresses are down; ${result}`,
  ];
  const subject = record.structure.policy.id;
  return [{ kind: "policy-family-down", subject, details, isCritical: isV4 }];
}

/** The worst of: no pool is left, only the last one is, and one is passed over. */
function describeLostPools(
  record: PolicyRecord,
  passing: readonly number[],
  planned: PlannedWith,
): Symptom[] {
  const { plans, structure } = record;
  const { policy, groups } = structure;
  const subject = policy.id;
  const { allDown, lastResort } = surveyOf(record);

  if (allDown.length > 0) {
    const isUnknown = policy.isPending && plans[allDown[0]!]!.entries.length === 0;
    const rule = isUnknown ? PENDING : ALL_DOWN[policy.allDown];
    return [{ kind: "policy-down", subject, details: [describeRegions(record, allDown) + rule] }];
  }

  const passingPlans = listPlans(record, passing);
  const passed = new Set(passingPlans.flatMap((plan) => listPassedPools(plan, planned)));
  const causes = Array.from(passed, (group) => describePassedPool(planned, group));
  if (lastResort.length === 0)
    return causes.length === 0 ? [] : [{ kind: "policy-passes-pool", subject, details: causes }];

  const { pool } = groups[plans[lastResort[0]!]!.entries[0]!.group]!;
  const where = describeRegions(record, lastResort);
  const detail =
    causes.length === 0
      ? `${where}only pool ${pool} is left`
      : `${where}pool ${pool} serves, because ${listText(causes, NAMED_MAX, " and ")}`;
  return [{ kind: "policy-last-resort", subject, details: [detail] }];
}
