// SPDX-License-Identifier: Apache-2.0
/** The documents about POPs, policies and rates for the console and `azimuth top`. */

import { isHidden } from "../../base/common/alias-id.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { keyOf } from "../../runtime/telemetry/breakdown.ts";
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
  groupRegions,
  type RegionGroups,
  withTraffic,
} from "../../steering/planning/destinations.ts";
import { summaryOf } from "../../steering/planning/endpoint-summary.ts";
import type { Destination } from "../../steering/planning/report-shapes.ts";
import { served } from "../../steering/planning/state.ts";
import { roundRate, type Traffic, trafficOf } from "../../steering/planning/traffic.ts";
import { isBranch } from "../../steering/resource/shares.ts";
import { columnsOf, type TrafficQuery } from "./columns.ts";

export interface OverviewInput {
  readonly core: CoreView;
  /** Since the start. */
  readonly queries: () => number;
  /** Answers since the start, by the time they took (src/base/layout/counters.ts). */
  readonly durations: () => ArrayLike<number>;
  /** Since the start, by policy and POP; null if they are the same as at the last call. */
  readonly answers: () => readonly { readonly pop: string; readonly answers: number }[] | null;
  /** Without it, the traffic of regions is unknown. */
  readonly traffic?: () => Traffic;
  /** Since the start, by response code and type, with the keys of a breakdown. */
  readonly kinds?: () => Iterable<readonly [string, number]>;
  /** Of an earlier run. */
  readonly points?: HistoryPoints | null;
  readonly breakdowns?: SavedBreakdowns | null;
}

export interface Overview extends Pick<History, "breakdowns" | "busyAtMs" | "steps"> {
  /** To be called often; counts every few seconds. */
  sample(atMs: number): void;
  pops(): readonly PopStatus[];
  /** `traffic`: another one than that of this server. */
  policies(traffic?: Traffic): readonly PolicyStatus[];
  destinations(policy: string, traffic?: Traffic): readonly Destination[] | null;
  history(span: HistorySpan): readonly HistoryPoint[];
  columns(query: TrafficQuery): TrafficDocument;
}

/** From one count to the next. Milliseconds. */
export const SAMPLE_MS = 5000;

/** Keeps the last answer while its reasons are the same: a page asks again and again. */
function createDestinations(core: CoreView, traffic: () => Traffic): Overview["destinations"] {
  let last: readonly unknown[] = [];
  let known: RegionGroups | null = null;
  return (policy, given) => {
    const now = [core.policies.get(policy), core.planned.strengths, core.planned.balance?.moved];
    if (now.some((one, i) => one !== last[i])) known = groupRegions(core, policy);
    last = now;
    return known && withTraffic(known, (given ?? traffic()).byRegion(policy));
  };
}

export function createOverview(input: OverviewInput): Overview {
  const { core, queries, durations, answers, kinds, points = null, breakdowns } = input;
  const history = createHistory(points, Date.now(), breakdowns);
  const { traffic = () => trafficOf(core, new Map()) } = input;
  const destinations = createDestinations(core, traffic);
  let byPop = new Map<string, number>();
  let sampledAt = Number.NEGATIVE_INFINITY;
  return {
    sample(atMs) {
      // A clock that was set back must not end the counting.
      if (atMs >= sampledAt && atMs < sampledAt + SAMPLE_MS) return;
      sampledAt = atMs;
      const counted = answers();
      if (counted !== null) byPop = new Map();
      for (const one of counted ?? []) {
        const key = keyOf("pop", one.pop);
        if (!isHidden(one.pop)) byPop.set(key, (byPop.get(key) ?? 0) + one.answers);
      }
      const parts = new Map([...byPop, ...(kinds?.() ?? [])]);
      history.note({ atMs, queries: queries(), durations: durations(), parts });
    },
    pops: () =>
      popStatuses(core).map((one) => ({
        ...one,
        answersPerSecond: history.answersPerSecond(one.pop),
      })),
    policies: (given = traffic()) => policyStatuses(core, given),
    destinations,
    history: history.list,
    columns: (query) => columnsOf(history, query, Date.now()),
    breakdowns: history.breakdowns,
    steps: history.steps,
    busyAtMs: history.busyAtMs,
  };
}

function policyStatuses(core: CoreView, traffic: Traffic): readonly PolicyStatus[] {
  return [...core.policies]
    .filter(([id]) => !isBranch(id) && !isHidden(id))
    .map(([policy, { structure }]) => {
      const rate = traffic.ofPolicy(policy);
      return {
        policy,
        map: structure.policy.map,
        regions: structure.regions.length,
        queriesPerSecond: rate && roundRate(rate),
      };
    });
}

function popStatuses(core: CoreView): readonly Omit<PopStatus, "answersPerSecond">[] {
  const { endpoints: index } = served(core);
  const byPop = Map.groupBy(index.endpoints.keys(), (i) => index.endpoints[i]!.pop.id);
  return index.pops
    .filter(({ id }) => !isHidden(id))
    .map(({ id, latitude, longitude, country }) => {
      const { endpoints, fullRatio } = summaryOf(core, byPop.get(id) ?? []);
      return { pop: id, latitude, longitude, country, endpoints, fullRatio };
    });
}
