// SPDX-License-Identifier: Apache-2.0
/**
 * Describes a change for a prediction: the steering and health before and after it, and the policy
 * that the clients of each old policy get.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { resolveProbeChoice } from "../../base/common/probe.ts";
import { indexById } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { EndpointVerdict, ForcedState } from "../../steering/health/verdict.ts";
import { applyPoolDelays, type Delays } from "../../steering/planning/delays.ts";
import { buildForcedTable } from "../../steering/planning/forced.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { judgeUnreached } from "../../steering/planning/unreached.ts";
import { findInnerPolicies } from "../../steering/resource/chain.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { sampleNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";

/**
 * The change to predict. It is either new forced states (an operator's drain, for example), or another configuration.
 * `delays` is the state of each endpoint's failover and failback delays afterwards, since a resume ends them early.
 */
export type Change =
  | { readonly forced: readonly ForcedState[]; readonly delays: Delays }
  | {
      readonly states: readonly [before: DesiredState, after: DesiredState];
      /** The results of trial probes, by endpoint id. Other new endpoints count as healthy. */
      readonly tried?: ReadonlyMap<string, EndpointVerdict>;
    };

/** The steering before the change, or after it. */
export interface Version {
  /**
   * The steering alone: no zones, and none of the hidden resources that exist only for ALIAS
   * records.
   */
  readonly state: DesiredState;
  readonly forced: readonly ForcedState[];
  /**
   * Health verdicts by endpoint id, before forced states are applied. An endpoint without an entry
   * is new.
   */
  readonly judged: ReadonlyMap<string, EndpointVerdict>;
}

/**
 * A move of clients between policies. The fraction `part` of the clients of policy `from` gets
 * policy `to` after the change. `to` is null if their name is no longer steered.
 */
export interface Handover {
  readonly from: string;
  readonly to: string | null;
  readonly part: number;
}

export interface DescribedChange {
  readonly versions: readonly [before: Version, after: Version];
  readonly handovers: readonly Handover[];
  /** Sentences for the report, on what the prediction simplifies. */
  readonly notes: readonly string[];
}

/** The configuration stays the same, so all clients keep their policy. */
export function describeForcedChange(
  core: CoreView,
  { forced, delays }: Extract<Change, { readonly forced: unknown }>,
  now: number,
): DescribedChange {
  const present = servingConfiguration(core);
  const state = extractSteering(present.desired);
  // No name uses these directly. Their clients are counted with the policies that refer to them.
  const policiesWithoutClients = findInnerPolicies(present.desired);

  return {
    versions: [
      {
        state,
        forced: core.forced,
        judged: computeVerdicts(core, core.forced, present.delays, now),
      },
      { state, forced, judged: computeVerdicts(core, forced, delays, now) },
    ],
    handovers: state.policies.flatMap(({ id }) =>
      policiesWithoutClients.has(id) ? [] : [{ from: id, to: id, part: 1 }],
    ),
    notes: [],
  };
}

export function describeConfigChange(
  core: CoreView,
  { states, tried = new Map() }: Extract<Change, { readonly states: unknown }>,
  now: number,
): DescribedChange {
  const { forced } = core;
  const [before, after] = states.map((state) =>
    extractSteering(applyPeriods(state, Date.now()).state),
  );
  const judged = computeVerdicts(core, forced, servingConfiguration(core).delays, now);

  // An endpoint keeps its verdict only if it is still probed in the same way.
  const oldProbing = collectProbeSettings(before!.pools, states[0].probes);
  const newProbing = collectProbeSettings(after!.pools, states[1].probes);
  const keptVerdicts = [...judged].filter(([id]) =>
    sameValue(oldProbing.get(id), newProbing.get(id)),
  );

  const handovers = listHandovers(states);
  const isDivided = handovers.some(({ part }) => part < 1);
  return {
    versions: [
      { state: before!, forced, judged },
      { state: after!, forced, judged: new Map([...keptVerdicts, ...tried]) },
    ],
    handovers,
    notes: isDivided
      ? ["Queries are counted per policy, so all names of a policy count as equally busy."]
      : [],
  };
}

/**
 * Returns, by endpoint id, the settings that decide what is probed. If they change, the present
 * verdict does not apply.
 */
function collectProbeSettings(
  pools: DesiredState["pools"],
  probes: DesiredState["probes"],
): ReadonlyMap<string, unknown> {
  const probesById = indexById(probes);
  return new Map(
    pools.flatMap((pool) =>
      pool.endpoints.map((endpoint) => {
        const { id, v4, v6, target, probeAddress, probePort, probe } = endpoint;
        const { probes: ids, probesUpMin } = resolveProbeChoice(pool, endpoint);
        const used = ids.map((probeId) => probesById.get(probeId));
        const settings = [used, probesUpMin, probe, v4, v6, target, probeAddress, probePort];
        return [`${pool.id}/${id}`, settings];
      }),
    ),
  );
}

function extractSteering({ pops, pools, maps, policies }: DesiredState): DesiredState {
  const dropHidden = <T extends { readonly id: string }>(resources: readonly T[]) =>
    resources.filter(({ id }) => !isHidden(id));
  const emptyLists = { probes: [], keys: [], remotes: [], zones: [] };
  return {
    ...emptyLists,
    pops: dropHidden(pops),
    pools: dropHidden(pools),
    maps: dropHidden(maps),
    policies: dropHidden(policies),
  };
}

/** Returns the verdict that each endpoint would have with these forced states and delays. */
function computeVerdicts(
  core: CoreView,
  forced: readonly ForcedState[],
  delays: Delays,
  now: number,
): Version["judged"] {
  const { desired, endpoints, byProbes, drains } = servingConfiguration(core);
  const table = buildForcedTable(desired, forced, drains);
  // The verdicts of the probes get the delays of their pools, and then the regions that cannot
  // reach each endpoint.
  const { judged } = applyPoolDelays(endpoints, byProbes, delays, table, now);
  const verdicts = judgeUnreached(endpoints, core.unreached, judged);
  return new Map(endpoints.endpoints.map(({ id }, i) => [id, verdicts[i]!]));
}

/** A sample has every changed owner, but only so many of the unchanged ones that are steered alike. */
const ALIKE_OWNERS_MAX = 1;

/**
 * Finds which policy each steered name has after the change. All names of a policy count as equally
 * busy.
 */
function listHandovers([before, after]: readonly [
  DesiredState,
  DesiredState,
]): readonly Handover[] {
  // `more` counts, by owner, the other owners that it stands for in the sample.
  const { names, more } = sampleNames(before.zones, after.zones, ALIKE_OWNERS_MAX);
  const [oldNames, newNames] = names;
  const newRowsByOwner = Map.groupBy(newNames, ({ owner }) => owner);

  return [...Map.groupBy(oldNames, ({ policy }) => policy)].flatMap(([from, oldRows]) => {
    // By new policy: how many names of `from` get it. Null is for names that are no longer steered.
    const counts = new Map<string | null, number>();
    for (const { owner, types } of oldRows) {
      const rows = newRowsByOwner.get(owner) ?? [];
      // An owner can have a policy for each type. The clients follow their first type, or else the
      // owner's first policy.
      const row = rows.find((candidate) => candidate.types.includes(types[0]!)) ?? rows[0];
      const to = row?.policy ?? null;
      counts.set(to, (counts.get(to) ?? 0) + 1 + (more.get(owner) ?? 0));
    }

    const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
    return Array.from(counts, ([to, count]) => ({ from, to, part: count / total }));
  });
}
