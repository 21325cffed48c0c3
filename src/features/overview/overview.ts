// SPDX-License-Identifier: Apache-2.0
/**
 * Builds this server's documents about POPs, policies and query rates, for the console and `azimuth
 * top`. It samples the counters every few seconds to record the history.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { breakdownKey } from "../../runtime/telemetry/breakdown.ts";
import {
  createHistory,
  type History,
  type SavedBreakdowns,
} from "../../runtime/telemetry/history.ts";
import type {
  HistoryPoint,
  HistoryPoints,
  HistorySpan,
  PolicyStatus,
  PopStatus,
  TrafficDocument,
} from "../../state/documents/documents.ts";
import {
  addDestinationTraffic,
  groupRegionsByDestination,
  type RegionGroups,
} from "../../steering/planning/destinations.ts";
import { summarizeEndpoints } from "../../steering/planning/endpoint-summary.ts";
import type { Destination } from "../../steering/planning/report-shapes.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { createTrafficReader, roundRate, type Traffic } from "../../steering/planning/traffic.ts";
import { isBranch } from "../../steering/resource/shares.ts";
import { historyToColumns, type TrafficQuery } from "./columns.ts";

export interface OverviewInput {
  readonly core: CoreView;
  /** Queries since the start. */
  readonly queries: () => number;
  /** Answers since the start, by the time they took (src/base/layout/counters.ts). */
  readonly durations: () => ArrayLike<number>;
  /** Answers since the start, by policy and POP; null if unchanged since the last call. */
  readonly answers: () => readonly { readonly pop: string; readonly answers: number }[] | null;
  /** Without it, the traffic of regions is unknown. */
  readonly traffic?: () => Traffic;
  /** Counts since the start, by response code and query type, with the keys of a breakdown. */
  readonly kinds?: () => Iterable<readonly [string, number]>;
  /** The history that an earlier run saved. */
  readonly points?: HistoryPoints | null;
  readonly breakdowns?: SavedBreakdowns | null;
}

export interface Overview extends Pick<History, "breakdowns" | "busyAtMs" | "steps"> {
  /** May be called often. It takes a sample at most every SAMPLE_MS. */
  sample(atMs: number): void;
  pops(): readonly PopStatus[];
  /** `traffic` replaces this server's own traffic, for example with that of the cluster. */
  policies(traffic?: Traffic): readonly PolicyStatus[];
  /** Where the regions of a policy are sent, with their traffic. */
  destinations(policy: string, traffic?: Traffic): readonly Destination[] | null;
  history(span: HistorySpan): readonly HistoryPoint[];
  /** The history as columns of rates, for the charts. */
  columns(query: TrafficQuery): TrafficDocument;
}

export const SAMPLE_MS = 5000;

/**
 * Caches the region groups of the last call while their inputs are unchanged, because the console
 * polls.
 */
function createDestinations(core: CoreView, traffic: () => Traffic): Overview["destinations"] {
  let lastInputs: readonly unknown[] = [];
  let groups: RegionGroups | null = null;
  return (policy, otherTraffic) => {
    // The policy, and the two parts of the plan that the groups depend on. They are compared by
    // identity.
    const inputs = [core.policies.get(policy), core.planned.strengths, core.planned.balance?.moved];
    if (inputs.some((input, i) => input !== lastInputs[i]))
      groups = groupRegionsByDestination(core, policy);
    lastInputs = inputs;
    return groups && addDestinationTraffic(groups, (otherTraffic ?? traffic()).byRegion(policy));
  };
}

export function createOverview(input: OverviewInput): Overview {
  const { core, queries, durations, answers, kinds, points = null, breakdowns } = input;
  const history = createHistory(points, Date.now(), breakdowns);
  const { traffic = () => createTrafficReader(core, new Map()) } = input;
  const destinations = createDestinations(core, traffic);
  // Answers since the start, by the breakdown key of their POP. It is kept while `answers` returns
  // null.
  let byPop = new Map<string, number>();
  let sampledAt = Number.NEGATIVE_INFINITY;

  return {
    sample(atMs) {
      // A clock that was set back must not end the counting.
      if (atMs >= sampledAt && atMs < sampledAt + SAMPLE_MS) return;
      sampledAt = atMs;

      const counted = answers();
      if (counted !== null) byPop = new Map();
      for (const count of counted ?? []) {
        const key = breakdownKey("pop", count.pop);
        // A hidden POP exists only for ALIAS records.
        if (!isHidden(count.pop)) byPop.set(key, (byPop.get(key) ?? 0) + count.answers);
      }

      const parts = new Map([...byPop, ...(kinds?.() ?? [])]);
      history.note({ atMs, queries: queries(), durations: durations(), parts });
    },
    pops: () =>
      listPopStatuses(core).map((status) => ({
        ...status,
        answersPerSecond: history.answersPerSecond(status.pop),
      })),
    policies: (policyTraffic = traffic()) => listPolicyStatuses(core, policyTraffic),
    destinations,
    history: history.list,
    columns: (query) => historyToColumns(history, query, Date.now()),
    breakdowns: history.breakdowns,
    steps: history.steps,
    busyAtMs: history.busyAtMs,
  };
}

/**
 * Leaves out the policies that are made internally: the branches of a policy with shares, and the
 * hidden ones of ALIAS records.
 */
function listPolicyStatuses(core: CoreView, traffic: Traffic): readonly PolicyStatus[] {
  return [...core.policies]
    .filter(([id]) => !isBranch(id) && !isHidden(id))
    .map(([policy, { structure }]) => {
      const rate = traffic.ofPolicy(policy);
      return {
        policy,
        map: structure.policy.map,
        regions: structure.regions.length,
        /** An unknown rate stays unknown. */
        queriesPerSecond: rate && roundRate(rate),
      };
    });
}

function listPopStatuses(core: CoreView): readonly Omit<PopStatus, "answersPerSecond">[] {
  const { endpoints: index } = servingConfiguration(core);
  const byPop = Map.groupBy(index.endpoints.keys(), (i) => index.endpoints[i]!.pop.id);
  return index.pops
    .filter(({ id }) => !isHidden(id))
    .map(({ id, latitude, longitude, country }) => {
      const { endpoints, fullRatio } = summarizeEndpoints(core, byPop.get(id) ?? []);
      return { pop: id, latitude, longitude, country, endpoints, fullRatio };
    });
}
