// SPDX-License-Identifier: Apache-2.0
/**
 * Predicts what a command such as a drain would do, without changing anything: which regions would
 * go to other POPs, or to another pool at the same POPs, and which clients would get worse
 * endpoints. It plans two "sides", before and after the command, and compares them.
 *
 * It compares the answers that clients get: a draining endpoint serves while there is no better
 * one, and so does a dead one if the policy's all-down rule allows it.
 *
 * The plans are those after all slow starts, so a returning POP is shown with its final share of
 * clients. Policies with scores are balanced too, because their clients need not be at the nearest POP.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { getOrCompute, indexById } from "../../base/common/remembered.ts";
import type { EndpointVerdict, ForcedState } from "../health/verdict.ts";
import { collectPolicyReach, findInnerPolicies } from "../resource/chain.ts";
import { describeRules } from "../resource/equal-policies.ts";
import { isBranch } from "../resource/shares.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { exportLearnedBalance } from "../rules/learned.ts";
import { isScored } from "../rules/preferences.ts";
import type { Strength } from "../rules/strength.ts";
import { applyPoolDelays, type Delays } from "./delays.ts";
import { buildForcedTable, type ForcedTable } from "./forced.ts";
import { overlayForced } from "./forced-verdicts.ts";
import { warnOfDeadDestinations, warnOfThinPools } from "./move-warnings.ts";
import { Comparer, type Pair } from "./moves/compare.ts";
import { createScenes, selectBalancedPlans } from "./moves/scene.ts";
import { markNewcomers } from "./newcomers.ts";
import { planAll } from "./plan.ts";
import { createLineComparer } from "./preview-lines.ts";
import { listEffects, type Preview, previewPolicy } from "./preview-moves.ts";
import {
  type PlannedWith,
  type PolicyRecord,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";
import { reviseStrengths } from "./strengths.ts";

/**
 * Predicts what would change if commands had forced the states `forced`, and the endpoints had the
 * failover and failback states `delays`.
 */
export function previewForced(
  core: SteeringCore,
  forced: readonly ForcedState[],
  now: number,
  delays: Delays = servingConfiguration(core).delays,
): Preview {
  // `byProbes` has the verdicts before delays and forced states are applied.
  const { desired, endpoints, byProbes, drains, delays: delaysNow } = servingConfiguration(core);
  const verdictsWith = (table: ForcedTable, delayStates: Delays) => {
    const { judged } = applyPoolDelays(endpoints, byProbes, delayStates, table, now);
    // `null`: a gradual drain counts as complete.
    const verdicts = overlayForced(endpoints, judged, table, null);
    return markNewcomers(endpoints, new Set(core.newcomers), verdicts);
  };

  // Judge the endpoints and their groups before and after the change.
  const versions = [
    verdictsWith(buildForcedTable(desired, core.forced, drains), delaysNow),
    verdictsWith(buildForcedTable(desired, forced, drains), delays),
  ].map((verdicts) => verdicts.map(settleVerdict));
  const [before, after] = versions.map((verdicts) =>
    computeSettledStrengths(core.planned, endpoints, verdicts, now),
  );

  // For `popsOutMax`, drains by agents do not count.
  const createIsOut = (states: readonly ForcedState[]): IsOut => {
    let verdicts: readonly EndpointVerdict[] | undefined;
    return (endpoint) => {
      verdicts ??= verdictsWith(buildForcedTable(desired, states), delaysNow);
      return ["down", "draining"].includes(verdicts[endpoint]!.status);
    };
  };
  const [outBefore, outAfter] = [createIsOut(core.forced), createIsOut(forced)];

  // Each of these lists has two elements: the side before the change, and the side after it.
  const changes = comparePolicies(core, versions, [before!, after!], now);
  const moves = changes.flatMap(({ policy, moves }) => moves.map((move) => ({ policy, ...move })));
  const warnings = [
    ...warnOfThinPools(core.planned, before!, after!, moves),
    ...warnOfDeadDestinations(endpoints, versions[1]!, moves),
  ];
  return {
    moves,
    ...(warnings.length > 0 && { warnings }),
    lastLiving: [
      ...changes.flatMap(({ losses, policy }) => losses.map((why) => ({ policy, why }))),
      ...checkPopsOutMax(servingConfiguration(core), outBefore, outAfter),
    ],
  };
}

/** Finds the moves and losses of each policy that names refer to. Equal policies are compared once. */
function comparePolicies(
  core: SteeringCore,
  verdictsBySide: readonly (readonly EndpointVerdict[])[],
  strengthsBySide: Pair<readonly Strength[]>,
  now: number,
) {
  // A policy that others refer to is covered by those.
  const inner = findInnerPolicies(servingConfiguration(core).desired);
  const compareLines = createLineComparer(core.planned, strengthsBySide, now);
  const scoredMoves = compareScored(core, verdictsBySide, now);

  const byRules = new Map<string, ReturnType<typeof previewPolicy>>();
  return [...core.policies].flatMap(([policy, record]) => {
    if (inner.has(policy) || isBranch(policy) || isHidden(policy)) return [];

    const rules = describeRules(record.structure.policy);
    const { losses, moves } = getOrCompute(byRules, rules, () =>
      previewPolicy(record.structure, compareLines(record)),
    );
    return { policy, losses, moves: scoredMoves.get(rules) ?? moves };
  });
}

/** Whether the endpoint with this index is out of service. */
type IsOut = (endpoint: number) => boolean;

/** Finds the policies for which the change raises the number of POPs out of service above `popsOutMax`. */
function checkPopsOutMax(
  { desired, endpoints }: Pick<SteeringCore, "desired" | "endpoints">,
  outBefore: IsOut,
  outAfter: IsOut,
): Preview["lastLiving"] {
  const policies = indexById(desired.policies);
  const outByPools = new Map<string, (readonly string[])[]>();

  return desired.policies.flatMap((policy) => {
    const { popsOutMax } = policy;
    if (popsOutMax === undefined || isHidden(policy.id)) return [];

    const { pools } = collectPolicyReach(policy, policies);
    const [popsBefore, popsAfter] = getOrCompute(outByPools, [...pools].join(), () =>
      [outBefore, outAfter].map((isOut) => listPopsOut(endpoints, pools, isOut)),
    );
    if (popsAfter!.length <= popsOutMax || popsAfter!.length <= popsBefore!.length) return [];

    const why = `${popsAfter!.join(", ")} would be out of service together; popsOutMax is ${popsOutMax}`;
    return [{ policy: policy.id, why, isRule: true } as const];
  });
}

/** POPs at which nothing of these pools is in service. */
function listPopsOut(
  { endpoints }: EndpointIndex,
  pools: ReadonlySet<string>,
  isOut: (endpoint: number) => boolean,
): readonly string[] {
  // A host endpoint is represented by its members, since each of them can be drained separately.
  const hosts = new Set(endpoints.map(({ parent }) => parent));
  const poolEndpoints = [...endpoints.keys()].filter(
    (endpoint) => pools.has(endpoints[endpoint]!.pool) && !hosts.has(endpoint),
  );
  const byPop = Map.groupBy(poolEndpoints, (endpoint) => endpoints[endpoint]!.pop.id);
  return [...byPop].flatMap(([pop, members]) => (members.every(isOut) ? [pop] : [])).sort();
}

/** The strengths of the groups in force under these verdicts, once all slow starts are over. */
function computeSettledStrengths(
  planned: PlannedWith,
  endpoints: EndpointIndex,
  verdicts: readonly EndpointVerdict[],
  now: number,
): readonly Strength[] {
  // The groups in force may be numbered by another index of endpoints than `verdicts`, so they are
  // matched by id. A removed endpoint keeps its last verdict.
  const facts =
    endpoints === planned.endpoints
      ? verdicts
      : planned.endpoints.endpoints.map(
          ({ id }, i) =>
            verdicts[endpoints.at.get(id) ?? -1] ?? settleVerdict(planned.verdicts[i]!),
        );
  return reviseStrengths(planned, { ...planned, verdicts: facts, relief: null }, now);
}

/** The verdict as it will be when its slow start is over. */
export function settleVerdict(verdict: EndpointVerdict): EndpointVerdict {
  if (verdict.recoveredAt === null && verdict.returnedAt === null && !verdict.suspect)
    return verdict;
  return { ...verdict, recoveredAt: null, returnedAt: null, suspect: false };
}

/**
 * By `describeRules`: the moves of the policies with scores. One example of each set of equal
 * policies is planned on both sides, with load sharing.
 */
function compareScored(
  core: SteeringCore,
  versions: readonly (readonly EndpointVerdict[])[],
  now: number,
): ReadonlyMap<string, ReturnType<typeof previewPolicy>["moves"]> {
  // While a new configuration awaits its publication, the maps of the core may already be the new
  // ones.
  if (core.serving !== null) return new Map();

  const byId = indexById(core.desired.policies);
  const examples = new Map<string, PolicyRecord>();
  for (const [id, record] of core.policies) {
    const { policy, named = [] } = record.structure;
    const hasScores = [policy, ...named].some(isScored);
    if (hasScores && byId.has(id) && !isHidden(id))
      getOrCompute(examples, describeRules(policy), () => record);
  }
  if (examples.size === 0) return new Map();

  const reached = examples
    .values()
    .flatMap(({ structure }) => collectPolicyReach(structure.policy, byId).policies);
  const ids = new Set(reached.map(({ id }) => id));
  const desired = {
    ...core.desired,
    policies: core.desired.policies.filter(({ id }) => ids.has(id)),
  };
  const [before, after] = versions.map((verdicts) =>
    selectBalancedPlans(planAll(forkBalance(core), now, { ...core, desired, verdicts })),
  );
  const comparer = new Comparer(createScenes([before!, after!]));
  return new Map(
    Array.from(examples, ([rules, { structure }]) => {
      const effects = listEffects(comparer.listChanges(structure.policy.id));
      return [rules, previewPolicy(structure, [effects]).moves];
    }),
  );
}

/**
 * Copies the core for a preview, because a balance is updated in place. The copy has no shares, so
 * that `moveMaxRatio` delays no move.
 */
function forkBalance(core: SteeringCore): SteeringCore {
  const { sites = [], rows = [] } = core.planned.balance
    ? exportLearnedBalance(core.planned.balance)
    : {};
  const demand = rows.map(({ policy, region, asked }) => ({ policy, region, asked, shares: [] }));
  return {
    ...core,
    planned: { ...core.planned, balance: null },
    earlierBalance: { balance: { sites, rows: demand }, until: Number.POSITIVE_INFINITY },
    sharedEstimate: null,
  };
}
