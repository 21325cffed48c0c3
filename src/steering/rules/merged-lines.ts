// SPDX-License-Identifier: Apache-2.0
/**
 * Merges equal lines of different policies, so that load sharing stays fast in a large
 * configuration. A thousand policies that send Europe to `[eu, us]` put their clients on the same
 * sites, whatever their TTLs and their other rules are. So such lines become one "stand-in" policy.
 * Its demand is that of all of them, and its shares apply to all.
 */
import { hashText } from "../../base/common/hash.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import {
  countPlanRows,
  describeOptions,
  isLargeConfiguration,
} from "../resource/equal-policies.ts";
import type { Policy } from "../resource/types.ts";
import type { EndpointIndex } from "./endpoints.ts";
import { isSelfContained, type PolicyStructure } from "./lines.ts";
import { listPlans, planAt, type RegionPlans } from "./plan-vectors.ts";
import type { RegionPlan } from "./region-plan.ts";

/** A policy with the plans that its regions have while there is room everywhere. */
export interface BalancedPolicy {
  readonly structure: PolicyStructure;
  readonly plans: readonly RegionPlan[];
}

export interface Merging {
  /** The structures of all policies, merged or not. */
  readonly sources: readonly PolicyStructure[];
  readonly roles: readonly Role[];
  /** By the id of the stand-in. */
  readonly lines: ReadonlyMap<string, MergedLine>;
  /** By policy that is not single: the stand-in of each of its lines, or "" if it has none. */
  readonly ids: ReadonlyMap<string, readonly string[]>;
}

/** A policy is left out if neither load nor scores can affect it. */
type Role = "single" | "merged" | "left out";

interface MergedLine {
  readonly structure: PolicyStructure;
  readonly members: readonly Member[];
  /** By region: the source whose plan represents all members; -1 if no member has the region. */
  readonly planFrom: Int32Array;
}

interface Member {
  /** Index into `sources`. */
  readonly source: number;
  readonly line: number;
}

/**
 * Up to this many rows (regions of policies) a cluster shares one estimate of the demand. So few
 * rows stay unmerged, because servers exchange their counts of answers by policy, and a stand-in
 * has no counts of its own.
 */
export const SHARED_ROWS_MAX = 10_000;

/**
 * Returns null if the configuration is not large. `concerned` says for each policy whether load or
 * scores affect it now. `before` is the previous result, and is returned if nothing has changed.
 */
export function mergeLines(
  policies: readonly Pick<BalancedPolicy, "structure">[],
  concerned: readonly boolean[],
  { pools }: EndpointIndex,
  before?: Merging | null,
): Merging | null {
  const countRegions = ({ structure }: (typeof policies)[number]) => structure.regions.length;
  if (!isLargeConfiguration(policies, countRegions)) return null;

  const sources = policies.map(({ structure }) => structure);
  const areFew =
    countPlanRows(
      policies.filter((_, i) => concerned[i]),
      countRegions,
    ) <= SHARED_ROWS_MAX;
  // Reports may pause, and what was learned about a policy must outlast that.
  const mayReport = remembered((lines: PolicyStructure["lines"]) =>
    lines.some(({ own }) => own.some(({ pool }) => pools.get(pool)!.hasLoad)),
  );
  const roles = sources.map((source, i): Role => {
    if (!concerned[i] && !mayReport(source.lines)) return "left out";
    // A policy is not merged if its plans depend on its id or on other policies, or if it is one of
    // the few whose estimate the cluster shares.
    return isSelfContained(source) && !(areFew && concerned[i]) ? "merged" : "single";
  });
  const isAsBefore = (source: PolicyStructure, i: number): boolean =>
    source === before?.sources[i] && roles[i] === before.roles[i];
  if (before?.sources.length === sources.length && sources.every(isAsBefore)) return before;

  const ids = new Map<string, readonly string[]>();
  const members = new Map<string, Member[]>();
  sources.forEach((structure, source) => {
    if (roles[source] === "single") return;

    const names = roles[source] === "merged" ? nameLines(structure) : structure.lines.map(() => "");
    ids.set(structure.policy.id, names);
    for (const [line, id] of names.entries())
      if (id !== "") getOrCompute(members, id, () => []).push({ source, line });
  });

  // In a fixed order, so that one more policy leaves the numbers of rows as they are.
  const sorted = [...members.keys()].sort();
  const lines = new Map(sorted.map((id) => [id, mergeLine(id, members.get(id)!, sources)]));
  return { sources, roles, lines, ids };
}

/** A hash of the policy's options other than TTLs. Two seeds make it 64 bits long. */
const hashOptions = remembered((policy: Policy): string => {
  const options = Object.entries(JSON.parse(describeOptions(policy)));
  const text = JSON.stringify(options.filter(([name]) => !/ttl/i.test(name)));
  return [0, 1].map((seed) => (hashText(seed, text) >>> 0).toString(36)).join("");
});

/**
 * Gives each line the id of its stand-in: its pools and the hash of the options. The ids are stable
 * across restarts, and no policy can have them. A line without pools, or with shares (`steps`),
 * gets "".
 */
function nameLines({ policy, lines }: PolicyStructure): readonly string[] {
  return lines.map(({ own, steps }) => {
    if (steps !== undefined || own.length === 0) return "";
    return `${own.map(({ pool }) => pool).join()} ${hashOptions(policy)}`;
  });
}

function mergeLine(id: string, members: Member[], sources: Merging["sources"]): MergedLine {
  // Clients are assumed to follow as slowly as with the longest TTL, so that too many are never moved.
  members.sort((a, b) => sources[b.source]!.policy.ttlSecs - sources[a.source]!.policy.ttlSecs);
  const { policy, regions, lines, nearest, groups } = sources[members[0]!.source]!;

  // Each region takes its plan from the first member whose line it uses. The inner loop starts at
  // the first region that has none yet.
  const planFrom = new Int32Array(regions.length).fill(-1);
  for (const { source, line } of members) {
    const { lineOf } = sources[source]!;
    for (let region = planFrom.indexOf(-1); region >= 0 && region < lineOf.length; region += 1)
      if (planFrom[region] === -1 && lineOf[region] === line) planFrom[region] = source;
  }

  // The stand-in has a single line, which all regions use.
  const alone = { lines: [lines[members[0]!.line]!], lineOf: new Uint16Array(regions.length) };
  const structure = { policy: { ...policy, id }, regions, nearest, groups, ...alone };
  return { structure, members, planFrom };
}

/** The plan of a region that no member of a stand-in has. */
const NO_CLIENTS: RegionPlan = {
  ttlSecs: 0,
  state: planStates.NORMAL,
  entries: [],
  considered: [],
  gates: [],
  nextChangeAt: Number.POSITIVE_INFINITY,
};

/** The policies that are not merged, and then the stand-ins. */
export function listBalancedPolicies(
  merging: Merging | null,
  policies: readonly { readonly structure: PolicyStructure; readonly plans: RegionPlans }[],
): readonly BalancedPolicy[] {
  const single = policies
    .filter(({ structure }) => !merging?.ids.has(structure.policy.id))
    .map(({ structure, plans }) => ({ structure, plans: findPlanList(plans) }));
  const standIns = Array.from(merging?.lines.values() ?? [], ({ structure, planFrom }) => ({
    structure,
    plans: structure.regions.map((_, region) =>
      planFrom[region] === -1 ? NO_CLIENTS : planAt(policies[planFrom[region]!]!.plans, region),
    ),
  }));
  return [...single, ...standIns];
}

const findPlanList = remembered(listPlans);

/** The id by which load sharing knows a line of a policy. */
export function findBalancedId(merging: Merging | null, policy: string, line: number): string {
  return merging?.ids.get(policy)?.[line] ?? policy;
}
