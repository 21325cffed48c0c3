// SPDX-License-Identifier: Apache-2.0
/**
 * Feeds the latency measurements of browsers and agents into the statistics, and returns what
 * steering needs: the latencies that can be compared between POPs, and the wanted trials. A trial
 * sends a few clients to another POP so that it gets measured.
 */

import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { LocatedReport } from "../../runtime/threads/cluster-messages.ts";
import { Comparisons, type WantedTrials } from "../../steering/learn/comparisons.ts";
import { isSelected, type Selection } from "../../steering/learn/forgetting.ts";
import { findLatencySource } from "../../steering/planning/client-latency.ts";
import {
  buildLatencyMatrices,
  createLatencies,
  dropLatencies,
  findPairLatency,
  listKnownLatencies,
  listPossiblePlaces,
  measureLatency,
  type ReportOutcome,
  SMOOTHING,
  settleLatencies,
} from "../../steering/planning/latencies.ts";
import type { SavedLatencies } from "./file.ts";
import { isTooFastForAgent } from "./passing.ts";
import type { User } from "./users.ts";

export function createEstimator(
  { core }: Pick<Loop, "core">,
  saved: SavedLatencies,
  now: () => number,
) {
  const table = createLatencies(saved.latencies);
  const comparisons = new Comparisons(saved.compared, now());
  let forgotten = saved.forgotten;

  /**
   * Checks and records the measurements of one client. `agent` is the checksum of the agent that
   * measured, and is absent for a browser.
   */
  function recordMeasurements(
    user: User,
    measurements: LocatedReport["latencies"],
    agent?: number,
  ): ReportOutcome {
    const atKnownPops = measurements.filter(({ pop }) =>
      core.desired.pops.some(({ id }) => id === pop),
    );
    if (atKnownPops.length === 0) return "unknown";

    const isOfAgent = agent !== undefined;
    if (isOfAgent && atKnownPops.some(({ ms }) => isTooFastForAgent(user, ms))) return "impossible";
    const places = listPossiblePlaces(core, user.regions, atKnownPops, isOfAgent);
    if (places === null) return "impossible";

    const source = isOfAgent ? "agents" : "browsers";
    // A browser reports all its POPs at once, so the short tag is enough. Agents report separately,
    // and are matched by the checksum, which tells networks apart.
    const network = isOfAgent ? user.checksum : user.tag;
    const at = now();
    if (isOfAgent) comparisons.noteAgentReport(atKnownPops[0]!.pop, at);
    for (const { map, region } of places) {
      for (const { pop, ms } of atKnownPops) {
        measureLatency(table, { map, region, pop, source }, user.network || 1, ms, at);
        comparisons.add({ map, region, source }, network, { pop, ms, at, agent: agent ?? 0 });
      }
    }
    return "taken";
  }

  function settle(): void {
    const findSmoothing = (map: string): number =>
      core.desired.maps.find(({ id }) => id === map)?.latencySmoothing ?? SMOOTHING;
    settleLatencies(table, now(), findSmoothing);
    comparisons.settle(
      { find: (place, pop) => findPairLatency(table, { ...place, pop }), findSmoothing },
      now(),
    );
  }

  /**
   * Carries out those orders to forget results that are new to this server. Returns true if there
   * was any.
   */
  function forget(orders: ReadonlyMap<string, Selection>): boolean {
    const due = [...orders].filter(([id]) => !forgotten.includes(id));
    for (const [, selection] of due) {
      dropLatencies(table, (pair) => isSelected(selection, pair));
      comparisons.forget(selection);
    }

    forgotten = [...orders.keys()];
    return due.length > 0;
  }

  function save(): SavedLatencies {
    return { latencies: listKnownLatencies(table), compared: comparisons.list(), forgotten };
  }

  /** Returns the wanted trials; undefined if no policy learns. */
  function listTrials(): WantedTrials | undefined {
    if (!core.desired.policies.some(({ learn }) => learn)) return undefined;

    // No trial is needed where the latencies come from browsers or a file, since those of agents
    // would be ignored there.
    return comparisons.listWantedTrials(
      ({ map, region }) => (findLatencySource(core, map, region, 2) ?? "agents") === "agents",
    );
  }

  const summarize = () => ({ ...buildLatencyMatrices(comparisons.list()), trials: listTrials() });
  return { table, comparisons, take: recordMeasurements, settle, forget, save, summarize };
}

export type Estimator = ReturnType<typeof createEstimator>;
