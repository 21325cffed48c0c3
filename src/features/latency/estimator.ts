// SPDX-License-Identifier: Apache-2.0
/** Turns measurements into what steering needs: latencies that may be compared, and the wanted trials. */

import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { LocatedReport } from "../../runtime/threads/messages.ts";
import { Comparisons, type WantedTrials } from "../../steering/learn/comparisons.ts";
import { isSelected, type Selection } from "../../steering/learn/forgetting.ts";
import { findSource } from "../../steering/planning/client-latency.ts";
import {
  createLatencies,
  dropLatencies,
  findLevel,
  isImpossible,
  knownLatencies,
  latencyMatrices,
  measureLatency,
  type ReportOutcome,
  SMOOTHING,
  settleLatencies,
} from "../../steering/planning/latencies.ts";
import type { SavedLatencies } from "./file.ts";
import { AGENT_MS_MIN } from "./passing.ts";
import type { User } from "./users.ts";

export function createEstimator(
  { core }: Pick<Loop, "core">,
  saved: SavedLatencies,
  now: () => number,
) {
  const table = createLatencies(saved.latencies);
  const comparisons = new Comparisons(saved.compared, now());
  let forgotten = saved.forgotten;

  /** `agent`: its checksum; not given for a browser. */
  function take(user: User, list: LocatedReport["latencies"], agent?: number): ReportOutcome {
    const known = list.filter(({ pop }) => core.desired.pops.some(({ id }) => id === pop));
    if (known.length === 0) return "unknown";

    const isOfAgent = agent !== undefined;
    const isOwnNetwork = user.regions.some(({ region }) => region.startsWith("net/"));
    if (isOfAgent && !isOwnNetwork && known.some(({ ms }) => ms < AGENT_MS_MIN))
      return "impossible";
    if (user.regions.some((place) => isImpossible(core, place, known, isOfAgent)))
      return "impossible";

    const source = isOfAgent ? "agents" : "browsers";
    // The POPs of one browser come in one report. Agents report apart, and must not confuse two networks.
    const network = isOfAgent ? user.checksum : user.tag;
    const at = now();
    if (isOfAgent) comparisons.hearAgent(known[0]!.pop, at);
    for (const { map, region } of user.regions) {
      for (const { pop, ms } of known) {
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
      { find: (place, pop) => findLevel(table, { ...place, pop }), findSmoothing },
      now(),
    );
  }

  /** Carries out the orders that are new to this server. True if there was any. */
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
    return { latencies: knownLatencies(table), compared: comparisons.list(), forgotten };
  }

  /** Undefined if no policy learns. */
  function listTrials(): WantedTrials | undefined {
    if (!core.desired.policies.some(({ learn }) => learn)) return undefined;

    // Where browsers or a file decide, what agents could learn would not count.
    return comparisons.listWantedTrials(
      ({ map, region }) => (findSource(core, map, region, 2) ?? "agents") === "agents",
    );
  }

  const summarize = () => ({ ...latencyMatrices(comparisons.list()), trials: listTrials() });
  return { table, comparisons, take, settle, forget, save, summarize };
}

export type Estimator = ReturnType<typeof createEstimator>;
