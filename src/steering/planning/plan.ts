// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the verdicts on endpoints (judge.ts) into the strengths of groups and the plans of regions:
 * `planAll` for a new configuration, `replan` on each tick.
 *
 * Each tick computes everything that may have changed from the present state, and compares it with
 * the previous result. So a lost message delays a change by one tick, and never leaves a wrong plan.
 */

import type { Region } from "../geo/types.ts";
import { type EndpointVerdict, VERDICT_UNPROBED } from "../health/verdict.ts";
import type { Policy } from "../resource/types.ts";
import { classifyChange } from "../rules/planner.ts";
import { computeReliefSteps } from "../rules/relief.ts";
import type { Strength } from "../rules/strength.ts";
import {
  findSharedRelief,
  isBalanceCurrent,
  listSilentLoads,
  updateBalance,
  updateRelief,
} from "./balance.ts";
import { createRowSharer } from "./balanced-rows.ts";
import type { GroupChange, RowChange, TransitionNote } from "./effect.ts";
import { followOtherFamily } from "./families.ts";
import { isFirstRound } from "./judge.ts";
import { putRecords } from "./plan-changes.ts";
import { buildGroups, compareGroups, createRecordUpdater, matchRecords } from "./plan-records.ts";
import {
  type Judged,
  type PlanSet,
  type PolicyRecord,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";
import { reviseStrengths } from "./strengths.ts";

/**
 * The verdicts that plans use. An unprobed family follows the other one, and in the first round
 * "up" counts as unknown.
 */
function settledVerdicts(
  core: SteeringCore,
  endpoints: Judged["endpoints"],
  judged: readonly EndpointVerdict[],
  now: number,
): readonly EndpointVerdict[] {
  const verdicts = followOtherFamily(endpoints, judged);
  if (!isFirstRound(core, now)) return verdicts;

  const settle = <T>(status: T): T | "unknown" => (status === "up" ? "unknown" : status);
  return verdicts.map((verdict) => {
    const isDecidedByProbes = verdict.upSince !== undefined && verdict.forced === null;
    if (!isDecidedByProbes) return verdict;
    const { status, v4, v6 } = verdict;
    return { ...verdict, status: settle(status), v4: settle(v4), v6: settle(v6) };
  });
}

/**
 * Computes the groups and the plans of every policy of a configuration, for publication. Plans in
 * force are reused where nothing has changed.
 */
export function planAll(
  core: SteeringCore,
  now: number,
  { desired, endpoints, verdicts: judged }: Judged = core,
  regionsOf: (map: string) => readonly Region[] = (map) => core.mapFacts.get(map)!.regions,
): PlanSet {
  const table = buildGroups(desired.policies, endpoints);
  const { groups } = table;

  const verdicts = settledVerdicts(core, endpoints, judged, now);
  const silent = listSilentLoads(core, { endpoints, verdicts });
  // By endpoint: the steps of its weight that its load allows. A server that estimates for the
  // cluster may have sent them.
  const relief =
    core.loads.size === 0
      ? null
      : (findSharedRelief(core, endpoints) ??
        computeReliefSteps(groups, endpoints, core.loads, null, silent));
  const strengths = reviseStrengths(core.planned, { endpoints, groups, verdicts, relief }, now);

  const { overloadedSince } = core;
  const state = { relief, balance: null, overloadedSince };
  const planned = { endpoints, verdicts, groups, strengths, ...state };

  const changed = compareGroups(core.planned, planned);
  const update = createRecordUpdater(planned, changed, now);
  const inForce = changed === null ? new Map() : core.policies;
  const matches = matchRecords(inForce, desired.policies, regionsOf, table);
  const existing = matches.map(({ structure, before }) => before && update(structure, before));
  // New policies come last, so that they find the plans of all others.
  const records = existing.map((record, i) => record ?? update(matches[i]!.structure));

  const balanced = { ...planned, balance: updateBalance(core, planned, records, now) };
  const policies = new Map<string, PolicyRecord>();
  const hasNewStrengths = false;
  const shareRows = createRowSharer(balanced, now, hasNewStrengths);
  matches.forEach(({ structure: { policy }, before }, i) => {
    const record = records[i]!;
    policies.set(policy.id, shareRows(record, record === before ? before : undefined));
  });
  return { policies, planned: balanced };
}

/** The verdicts, indexed as in the published plans. A removed endpoint keeps its last verdict. */
function plannedVerdicts(core: SteeringCore): readonly EndpointVerdict[] {
  const { endpoints, verdicts } = core.planned;
  const serving = servingConfiguration(core);
  if (endpoints === serving.endpoints) return serving.verdicts;

  return endpoints.endpoints.map(({ id }, i) => {
    const servingIndex = serving.endpoints.at.get(id);
    return (
      (servingIndex === undefined ? undefined : serving.verdicts[servingIndex]) ??
      verdicts[i] ??
      VERDICT_UNPROBED
    );
  });
}

/**
 * Brings the strengths up to date. Returns the groups whose members have other weights or families
 * now, and (`changed`) by group the bits of `classifyChange`.
 */
function updateStrengths(
  core: SteeringCore,
  now: number,
): { readonly groups: readonly GroupChange[]; readonly changed: Uint8Array } {
  const { endpoints, groups, strengths: before } = core.planned;
  const verdicts = settledVerdicts(core, endpoints, plannedVerdicts(core), now);
  const relief = updateRelief(core, now);
  const strengths = reviseStrengths(core.planned, { endpoints, groups, verdicts, relief }, now);

  const changed = new Uint8Array(groups.length);
  const changes: GroupChange[] = [];
  strengths.forEach((next, group) => {
    if (next === before[group]) return;
    changed[group] = classifyChange(before[group]!, next);
    if (!sameShares(before[group]!, next)) changes.push({ group, shares: next.shares });
  });

  const isSame = changed.every((change) => change === 0);
  core.planned = { ...core.planned, verdicts, relief, strengths: isSame ? before : strengths };
  return { groups: changes, changed };
}

function sameShares(a: Strength, b: Strength): boolean {
  return a.shares.every(({ ramp, answers }, i) => {
    const other = b.shares[i]!;
    return ramp === other.ramp && answers === other.answers;
  });
}

/** Records the start of an overload, or its end (null). The next tick adjusts the TTLs. */
export function noteOverload(core: SteeringCore, since: number | null): TransitionNote {
  core.overloadedSince = since;
  const note = { subject: "table", name: "queries" } as const;
  return since === null
    ? {
        ...note,
        from: "too many",
        to: "answered in time",
        reason: "no query was dropped recently",
      }
    : {
        ...note,
        from: "answered in time",
        to: "too many",
        reason: "queries are being dropped, so steered answers get longer TTLs",
      };
}

/**
 * Recomputes the strengths and rows that may have changed, and returns the differences. A row is
 * visited only if one of its groups has changed, or its timer is due. So a failed machine costs one
 * group, and a failed POP the regions that it served.
 */
export function replan(
  core: SteeringCore,
  now: number,
): {
  readonly groups: readonly GroupChange[];
  readonly rows: readonly RowChange[];
  readonly notes: readonly TransitionNote[];
} {
  const { groups, changed } = updateStrengths(core, now);
  const { strengths } = core.planned;
  const { overloadedSince } = core;
  const hasOverloadChanged = overloadedSince !== core.planned.overloadedSince;
  const hasChanges = hasOverloadChanged || changed.some((change) => change !== 0);
  if (!hasChanges && isAtRest(core, now)) return { groups, rows: [], notes: [] };

  const update = createRecordUpdater(
    { strengths, overloadedSince },
    hasOverloadChanged ? null : changed,
    now,
  );

  const present = [...core.policies.values()];
  const records = present.map((record) => update(record.structure, record));
  const balance = updateBalance(core, core.planned, records, now);
  const affectsAll = hasChanges || balance !== core.planned.balance;
  core.planned = { ...core.planned, balance, overloadedSince };
  const due = affectsAll ? records : records.filter((record, i) => record !== present[i]);
  return { groups, ...putRecords(core, due, now, hasChanges) };
}

/**
 * True if no timer is due and load sharing is steady. Most ticks end here, without visiting a
 * policy. It caches the earliest timer in `core.planned.nextChangeAt`.
 */
function isAtRest(core: SteeringCore, now: number): boolean {
  const { balance, nextChangeAt } = core.planned;
  // Without a balance, load reports call for one. With a balance, it must still be current.
  if (balance === null ? core.loads.size > 0 : !isBalanceCurrent(core, balance, now)) return false;
  if (nextChangeAt !== undefined) return now < nextChangeAt;

  let next = Number.POSITIVE_INFINITY;
  for (const record of core.policies.values()) next = Math.min(next, record.nextChangeAt);
  core.planned = { ...core.planned, nextChangeAt: next };
  return now < next;
}

/** Recomputes the plans of the policies whose TTLs have changed (retime.ts). */
export function replanRetimed(
  core: SteeringCore,
  now: number,
  retimed: readonly Policy[],
): ReturnType<typeof replan> {
  const update = createRecordUpdater(core.planned, null, now);
  const records = retimed.map((policy) =>
    update({ ...core.policies.get(policy.id)!.structure, policy }),
  );
  return { groups: [], ...putRecords(core, records, now, false) };
}
