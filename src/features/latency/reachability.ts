// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the failed fetches that browsers report, and stops sending a region's clients to a
 * destination (a POP or a CDN) that they cannot reach. The rules are in
 * src/steering/planning/reachability.ts.
 *
 * In each round a server writes its summary of suspect regions to the store. The same transaction
 * writes the decision that follows from the summaries of all servers. All servers and followers
 * steer by that one row. Without failures nothing is written. Both rows are leases, which expire,
 * so all destinations return to service if no server can write.
 */

import { randomUUID } from "node:crypto";
import { stripProvider } from "../../base/common/provider-region.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Prepared } from "../../reconciler/desired/store.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { createLeases, type LeaseHost, type Leases } from "../../reconciler/service-host/leases.ts";
import type { Service } from "../../reconciler/service-host/service.ts";
import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import {
  countSample,
  createTallies,
  type Decision,
  decideReachability,
  type Figures,
  listSuspectRegions,
  mergeSummaries,
  type PairSummary,
  pairKey,
  regionKey,
  selectRegionSummaries,
  summarizeTallies,
  type Tallies,
} from "../../steering/planning/reachability.ts";
import {
  indexDestinations,
  listInseparablePairs,
  type Unreached,
} from "../../steering/planning/unreached.ts";
import type { Reachability } from "../../steering/resource/types.ts";
import type { User } from "./users.ts";

export const REACHABILITY_SCOPE = "reachability";
const DECISION = "decision";
/**
 * The time between two writes, and the lifetime of a row, as fractions of the shortest counting
 * window.
 */
const ROUND_PART = 1 / 30;
const LEASE_PART = 1 / 2;
const ROUND_MS_MIN = 1000;

interface Summary {
  /**
   * Keys of the regions that this server finds suspect. The other servers then add their counts for
   * them.
   */
  readonly suspects: readonly string[];
  /** The counts of pairs. A pair is a region of a map and a destination. */
  readonly pairs: readonly PairSummary[];
}

export interface ReachabilityStatus extends Figures {
  /**
   * "left out": the region's clients are no longer sent there. "held back": they cannot reach it,
   * but are still sent there, because of a limit or because it cannot be separated from reachable
   * endpoints.
   */
  readonly state: "serves" | "left out" | "held back";
}

type Hooks = "onStore" | "onCommand" | "configured" | "tick" | "metrics" | "warnings";

export interface ReachabilityService extends Required<Pick<Service, Hooks>> {
  /**
   * Counts a browser's report; returns false if it is unusable. With `isPassedOn` it is only
   * checked, since another server counts it.
   */
  reported(
    user: Omit<User, "tag">,
    reached: readonly string[],
    failed: readonly string[],
    isPassedOn?: boolean,
  ): boolean;
  list(): readonly ReachabilityStatus[];
}

export type ReachabilityHost = LeaseHost & { readonly loop: Pick<Loop, "core" | "feed"> };

interface State {
  readonly host: ReachabilityHost;
  readonly leases: Leases<Summary | Decision>;
  /** This server's own counts of successes and failures. */
  readonly tallies: Tallies;
  /**
   * The key of this server's summary row. It is new at each start, and the old row counts until it
   * expires.
   */
  readonly key: string;
  /** The reachability settings of each map that has them. */
  rules: ReadonlyMap<string, Reachability>;
  /** Infinite while a write is in progress. */
  nextRoundAt: number;
  /** Why the last write failed; "" if it did not. */
  trouble: string;
}

export function createReachability(host: ReachabilityHost): ReachabilityService {
  const { loop, now } = host;
  const leases = createLeases(host, {
    scope: REACHABILITY_SCOPE,
    isValue: isRow,
    onChange: () => applyDecision(state),
  });
  const state: State = {
    host,
    leases,
    tallies: createTallies(),
    key: randomUUID(),
    rules: new Map(),
    nextRoundAt: 0,
    trouble: "",
  };
  return {
    onStore: leases.onStore,
    onCommand: leases.onCommand,
    configured(_, { maps }) {
      state.rules = new Map(
        maps.flatMap(({ id, reachability }) => (reachability ? [[id, reachability]] : [])),
      );
      if (state.rules.size === 0) state.tallies.clear();
      applyDecision(state);
    },
    tick() {
      leases.tick();
      if (now() >= state.nextRoundAt && state.rules.size > 0) void runRound(state);
    },
    reported({ network, slot, regions }, reached, failed, isPassedOn = false) {
      if (state.rules.size === 0) return false;

      const destinationIndex = indexDestinations(loop.core.endpoints);
      const destinations = [...new Set([...reached, ...failed])].filter((id) =>
        destinationIndex.has(id),
      );
      // Without any success the fault may be the browser's. A report on a single destination would
      // count only successes.
      if (destinations.length < 2 || destinations.every((id) => failed.includes(id))) return false;

      for (const { map, region: located } of isPassedOn ? [] : regions) {
        // Counted apart, a region and its providers might each have too few reports.
        const region = stripProvider(located);
        const windowMs = windowMsOf(state, map);
        // The region `default` is skipped, since clients that the map does not know can be
        // anywhere.
        if (windowMs === 0 || region === "default") continue;
        for (const destination of destinations) {
          const sample = { network, slot, failed: failed.includes(destination) };
          countSample(state.tallies, { map, region, destination }, sample, now(), windowMs);
        }
      }
      return true;
    },
    list: () => listStatuses(state),
    metrics: () => (state.rules.size === 0 ? [] : buildMetrics(readEffectiveDecision(state))),
    warnings: () => listWarnings(state),
  };
}

function isRow(value: unknown): value is Summary | Decision {
  const { suspects, pairs, leftOut, heldBack } = (value ?? {}) as Record<string, unknown>;
  return [suspects, pairs].every(Array.isArray) || [leftOut, heldBack].every(Array.isArray);
}

const windowMsOf = ({ rules }: State, map: string): number =>
  1000 * (rules.get(map)?.windowSecs ?? 0);

const shortestWindowMs = (state: State): number =>
  Math.min(...Array.from(state.rules.keys(), (map) => windowMsOf(state, map)));

const summarizeLocalCounts = (state: State): readonly PairSummary[] =>
  summarizeTallies(state.tallies, state.host.now(), (map) => windowMsOf(state, map));

function listOtherSummaries({ leases, key: ownKey }: State): readonly Summary[] {
  return [...leases.entries()].flatMap(([key, { value }]) =>
    key !== ownKey && "pairs" in value ? [value] : [],
  );
}

/** Returns the stored decision, limited to the maps that still have reachability settings. */
function readDecision({ leases, rules }: State): Decision {
  const value = leases.get(DECISION)?.value;
  const { leftOut = [], heldBack = [] } = value !== undefined && "leftOut" in value ? value : {};
  return {
    leftOut: leftOut.filter(({ map }) => rules.has(map)),
    heldBack: heldBack.filter(({ map }) => rules.has(map)),
  };
}

/**
 * Returns the decision as it affects clients. A destination that cannot be separated from reachable
 * endpoints counts as held back.
 */
function readEffectiveDecision(state: State): Decision {
  const { endpoints, unreached } = state.host.loop.core;
  const staying = new Set(listInseparablePairs(endpoints, unreached).map(pairKey));
  const { leftOut, heldBack } = readDecision(state);
  return {
    leftOut: leftOut.filter((pair) => !staying.has(pairKey(pair))),
    heldBack: [...heldBack, ...leftOut.filter((pair) => staying.has(pairKey(pair)))],
  };
}

function applyDecision(state: State): void {
  const { loop, now } = state.host;
  const unreached = readDecision(state)
    .leftOut.map(
      (pair): Unreached => ({ ...pair, pools: state.rules.get(pair.map)!.pools ?? null }),
    )
    .sort((a, b) => (pairKey(a) < pairKey(b) ? -1 : 1));
  if (sameValue(unreached, loop.core.unreached)) return;
  loop.feed({ kind: "unreached", now: now(), unreached });
}

async function runRound(state: State): Promise<void> {
  const { store, now, isFollower } = state.host;
  const roundMs = Math.max(ROUND_MS_MIN, ROUND_PART * shortestWindowMs(state));
  const localSummaries = summarizeLocalCounts(state);

  let trouble = "";
  if (isFollower) {
    if (localSummaries.length > 0)
      trouble =
        "this server is a follower, and cannot share them with the cluster; send the reports to a server of the cluster";
  } else if ("transaction" in prepareWrites(state, localSummaries)) {
    // The call above only tests whether there is anything to write. The commit prepares it anew.
    state.nextRoundAt = Number.POSITIVE_INFINITY;
    const result = await store.commit(() => prepareWrites(state, localSummaries));
    if (result.kind === "unavailable") trouble = result.reason;
  }

  state.trouble = trouble;
  state.nextRoundAt = now() + roundMs;
}

function prepareWrites(state: State, localSummaries: readonly PairSummary[]): Prepared<null> {
  const { leases, key, host, rules } = state;
  if (rules.size === 0) return { declined: null };

  const others = listOtherSummaries(state);
  const leftOutBefore = readDecision(state).leftOut;
  const suspects = listSuspectRegions(localSummaries);
  // Counts are shared only for regions that are left out already, or that some server suspects.
  const regionsOfInterest = [
    ...leftOutBefore.map(regionKey),
    ...suspects,
    ...others.flatMap((summary) => summary.suspects),
  ];
  const pairs = selectRegionSummaries(localSummaries, regionsOfInterest);
  if (pairs.length === 0 && leases.get(key) === undefined) return { declined: null };

  const figures = mergeSummaries([...pairs, ...others.flatMap((summary) => summary.pairs)]);
  const alive = figures.filter(createIsAliveTest(state));
  const decisions = Array.from(rules, ([id, rule]) => {
    const regions = host.loop.core.maps.get(id)?.regions.length ?? 0;
    const ofMap = alive.filter(({ map }) => map === id);
    return decideReachability(ofMap, leftOutBefore, rule, regions);
  });

  const leftOut = decisions.flatMap((decision) => decision.leftOut);
  const heldBack = decisions.flatMap((decision) => decision.heldBack);

  const forMs = LEASE_PART * shortestWindowMs(state);
  const write = (row: string, value: Summary | Decision, isEmpty: boolean) =>
    isEmpty ? leases.remove(row) : leases.put(row, { value, forMs, endsAt: host.now() + forMs });
  const writes = [
    write(key, { suspects, pairs }, pairs.length === 0),
    write(DECISION, { leftOut, heldBack }, leftOut.length + heldBack.length === 0),
  ];
  return { transaction: { reads: [{ scope: REACHABILITY_SCOPE, prefix: "" }], writes } };
}

/**
 * Returns a test for whether a destination has an endpoint that is not down. One that is down fails
 * everywhere, and would use up the limit of regions.
 */
function createIsAliveTest({ host }: State): (figures: Figures) => boolean {
  const { endpoints, byProbes } = host.loop.core;
  const known = indexDestinations(endpoints);
  return ({ destination }) =>
    known.get(destination)?.some((i) => byProbes[i]?.status !== "down") ?? false;
}

function listStatuses(state: State): readonly ReachabilityStatus[] {
  const { leftOut, heldBack } = readEffectiveDecision(state);
  const states = new Map<string, ReachabilityStatus["state"]>([
    ...leftOut.map((pair) => [pairKey(pair), "left out"] as const),
    ...heldBack.map((pair) => [pairKey(pair), "held back"] as const),
  ]);
  const others = listOtherSummaries(state).flatMap((summary) => summary.pairs);
  return mergeSummaries([...summarizeLocalCounts(state), ...others]).map((figures) => ({
    ...figures,
    failureRatio: Math.round(figures.failureRatio * 1000) / 1000,
    state: states.get(pairKey(figures)) ?? "serves",
  }));
}

function buildMetrics({ leftOut, heldBack }: Decision): readonly Family[] {
  return [
    family(
      "azimuth_browsers_left_out",
      leftOut.map((pair) => ({ labels: { ...pair }, value: 1 })),
    ),
    single("azimuth_browsers_held_back", heldBack.length),
  ];
}

function listWarnings(state: State): readonly string[] {
  const [first, ...more] = readDecision(state).heldBack;
  const warnings: string[] = [];
  if (first !== undefined) {
    const others = more.length === 0 ? "" : `, and ${more.length} more`;
    const problem = `browsers in ${first.region} cannot reach ${first.destination}${others}`;
    warnings.push(
      `${problem}, but are still sent there, because the map ${first.map} may not leave out more: raise popsMax or regionsMaxRatio in its reachability`,
    );
  }

  const { endpoints, unreached } = state.host.loop.core;
  for (const { region, destination } of listInseparablePairs(endpoints, unreached).slice(0, 1)) {
    const why =
      "it stays in service, because it shares pool and POP with reachable endpoints: give it a POP of its own";
    warnings.push(`browsers in ${region} cannot reach ${destination}, but ${why}`);
  }

  if (state.trouble !== "" && state.rules.size > 0) {
    warnings.push(`the failures that browsers report here are ignored: ${state.trouble}`);
  }
  return warnings;
}
