// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the failed fetches of browsers, and has destinations left out for the regions that cannot reach
 * them. The rules are in src/steering/planning/reachability.ts.
 *
 * A server writes its summary of suspect regions to the store, and in the same transaction the decision that
 * follows from the summaries of all servers. All servers and followers steer by that one row. Without
 * failures nothing is written. Both rows are leases, so all destinations return if nobody can write.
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
  type Decision,
  decide,
  type Figures,
  mergeSummaries,
  type PairSummary,
  pairKey,
  regionKey,
  summariesOf,
  summarize,
  suspectRegions,
  type Tallies,
} from "../../steering/planning/reachability.ts";
import {
  indexDestinations,
  inseparable,
  type Unreached,
} from "../../steering/planning/unreached.ts";
import type { Reachability } from "../../steering/resource/types.ts";
import type { User } from "./users.ts";

export const REACHABILITY_SCOPE = "reachability";
const DECISION = "decision";
/** Of the shortest window: the time between two writes, and the duration of a row. */
const ROUND_PART = 1 / 30;
const LEASE_PART = 1 / 2;
const ROUND_MS_MIN = 1000;

interface Summary {
  /** Keys of the regions that this server finds suspect. The others add what they have about them. */
  readonly suspects: readonly string[];
  readonly pairs: readonly PairSummary[];
}

export interface ReachabilityStatus extends Figures {
  readonly state: "serves" | "left out" | "held back";
}

type Hooks = "onStore" | "onCommand" | "configured" | "tick" | "metrics" | "warnings";

export interface ReachabilityService extends Required<Pick<Service, Hooks>> {
  /** False if the report does not count. `isPassedOn`: another server counts it. */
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
  readonly tallies: Tallies;
  /** Of the own summary. That from before a restart counts until it ends. */
  readonly key: string;
  /** By map. */
  rules: ReadonlyMap<string, Reachability>;
  nextRoundAt: number;
  /** Why the last write failed; "" if it did not. */
  trouble: string;
}

export function createReachability(host: ReachabilityHost): ReachabilityService {
  const { loop, now } = host;
  const leases = createLeases(host, {
    scope: REACHABILITY_SCOPE,
    isValue: isRow,
    onChange: () => steer(state),
  });
  const state: State = {
    host,
    leases,
    tallies: new Map(),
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
      steer(state);
    },
    tick() {
      leases.tick();
      if (now() >= state.nextRoundAt && state.rules.size > 0) void runRound(state);
    },
    reported({ network, slot, regions }, reached, failed, isPassedOn = false) {
      if (state.rules.size === 0) return false;
      const known = indexDestinations(loop.core.endpoints);
      const all = [...new Set([...reached, ...failed])].filter((one) => known.has(one));
      // Without a success the fault may be the browser's. With one destination a failure is never sent.
      if (all.length < 2 || all.every((one) => failed.includes(one))) return false;
      for (const { map, region: located } of isPassedOn ? [] : regions) {
        // Counted apart, a region and its providers might each have too few reports.
        const region = stripProvider(located);
        const windowMs = windowMsOf(state, map);
        // Clients that the map does not know can be anywhere.
        if (windowMs === 0 || region === "default") continue;
        for (const destination of all) {
          const sample = { network, slot, failed: failed.includes(destination) };
          countSample(state.tallies, { map, region, destination }, sample, now(), windowMs);
        }
      }
      return true;
    },
    list: () => listOf(state),
    metrics: () => (state.rules.size === 0 ? [] : familiesOf(effectOf(state))),
    warnings: () => warningsOf(state),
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

const ownSummaries = (state: State): readonly PairSummary[] =>
  summarize(state.tallies, state.host.now(), (map) => windowMsOf(state, map));

function otherSummaries({ leases, key: own }: State): readonly Summary[] {
  return [...leases.entries()].flatMap(([key, { value }]) =>
    key !== own && "pairs" in value ? [value] : [],
  );
}

/** The one in force, as far as the configuration still asks for it. */
function decisionOf({ leases, rules }: State): Decision {
  const value = leases.get(DECISION)?.value;
  const { leftOut = [], heldBack = [] } = value !== undefined && "leftOut" in value ? value : {};
  return {
    leftOut: leftOut.filter(({ map }) => rules.has(map)),
    heldBack: heldBack.filter(({ map }) => rules.has(map)),
  };
}

/** The same as clients see it. */
function effectOf(state: State): Decision {
  const { endpoints, unreached } = state.host.loop.core;
  const staying = new Set(inseparable(endpoints, unreached).map(pairKey));
  const { leftOut, heldBack } = decisionOf(state);
  return {
    leftOut: leftOut.filter((one) => !staying.has(pairKey(one))),
    heldBack: [...heldBack, ...leftOut.filter((one) => staying.has(pairKey(one)))],
  };
}

/** Passes the decision on to the plans. */
function steer(state: State): void {
  const { loop, now } = state.host;
  const unreached = decisionOf(state)
    .leftOut.map((one): Unreached => ({ ...one, pools: state.rules.get(one.map)!.pools ?? null }))
    .sort((a, b) => (pairKey(a) < pairKey(b) ? -1 : 1));
  if (sameValue(unreached, loop.core.unreached)) return;
  loop.feed({ kind: "unreached", now: now(), unreached });
}

async function runRound(state: State): Promise<void> {
  const { store, now, isFollower } = state.host;
  const roundMs = Math.max(ROUND_MS_MIN, ROUND_PART * shortestWindowMs(state));
  const own = ownSummaries(state);
  let trouble = "";
  if (isFollower) {
    if (own.length > 0)
      trouble =
        "this server is a follower, and cannot share them with the cluster; send the reports to a server of the cluster";
  } else if ("transaction" in prepare(state, own)) {
    state.nextRoundAt = Number.POSITIVE_INFINITY;
    const result = await store.commit(() => prepare(state, own));
    if (result.kind === "unavailable") trouble = result.reason;
  }
  state.trouble = trouble;
  state.nextRoundAt = now() + roundMs;
}

function prepare(state: State, own: readonly PairSummary[]): Prepared<null> {
  const { leases, key, host, rules } = state;
  if (rules.size === 0) return { declined: null };
  const others = otherSummaries(state);
  const before = decisionOf(state).leftOut;
  const suspects = suspectRegions(own);
  const asked = [...before.map(regionKey), ...suspects, ...others.flatMap((one) => one.suspects)];
  const pairs = summariesOf(own, asked);
  if (pairs.length === 0 && leases.get(key) === undefined) return { declined: null };

  const figures = mergeSummaries([...pairs, ...others.flatMap((one) => one.pairs)]);
  const alive = figures.filter(createLifeTest(state));
  const decisions = Array.from(rules, ([id, rule]) => {
    const regions = host.loop.core.maps.get(id)?.regions.length ?? 0;
    const ofMap = alive.filter(({ map }) => map === id);
    return decide(ofMap, before, rule, regions);
  });
  const leftOut = decisions.flatMap((one) => one.leftOut);
  const heldBack = decisions.flatMap((one) => one.heldBack);
  const forMs = LEASE_PART * shortestWindowMs(state);
  const write = (row: string, value: Summary | Decision, isEmpty: boolean) =>
    isEmpty ? leases.remove(row) : leases.put(row, { value, forMs, endsAt: host.now() + forMs });
  const writes = [
    write(key, { suspects, pairs }, pairs.length === 0),
    write(DECISION, { leftOut, heldBack }, leftOut.length + heldBack.length === 0),
  ];
  return { transaction: { reads: [{ scope: REACHABILITY_SCOPE, prefix: "" }], writes } };
}

/** A destination that probes find down fails everywhere, and would use up the bound on regions. */
function createLifeTest({ host }: State): (figures: Figures) => boolean {
  const { endpoints, byProbes } = host.loop.core;
  const known = indexDestinations(endpoints);
  return ({ destination }) =>
    known.get(destination)?.some((i) => byProbes[i]?.status !== "down") ?? false;
}

function listOf(state: State): readonly ReachabilityStatus[] {
  const { leftOut, heldBack } = effectOf(state);
  const states = new Map<string, ReachabilityStatus["state"]>([
    ...leftOut.map((one) => [pairKey(one), "left out"] as const),
    ...heldBack.map((one) => [pairKey(one), "held back"] as const),
  ]);
  const others = otherSummaries(state).flatMap((one) => one.pairs);
  return mergeSummaries([...ownSummaries(state), ...others]).map((one) => ({
    ...one,
    failureRatio: Math.round(one.failureRatio * 1000) / 1000,
    state: states.get(pairKey(one)) ?? "serves",
  }));
}

function familiesOf({ leftOut, heldBack }: Decision): readonly Family[] {
  return [
    family(
      "azimuth_browsers_left_out",
      leftOut.map((one) => ({ labels: { ...one }, value: 1 })),
    ),
    single("azimuth_browsers_held_back", heldBack.length),
  ];
}

function warningsOf(state: State): readonly string[] {
  const [first, ...more] = decisionOf(state).heldBack;
  const warnings: string[] = [];
  if (first !== undefined) {
    const others = more.length === 0 ? "" : `, and ${more.length} more`;
    const what = `browsers in ${first.region} cannot reach ${first.destination}${others}`;
    warnings.push(
      `${what}, but are still sent there, because the map ${first.map} may not leave out more: raise popsMax or regionsMaxRatio in its reachability`,
    );
  }
  const { endpoints, unreached } = state.host.loop.core;
  for (const { region, destination } of inseparable(endpoints, unreached).slice(0, 1)) {
    const why =
      "it stays in service, because it shares pool and POP with reachable endpoints: give it a POP of its own";
    warnings.push(`browsers in ${region} cannot reach ${destination}, but ${why}`);
  }
  if (state.trouble !== "" && state.rules.size > 0) {
    warnings.push(`the failures that browsers report here are ignored: ${state.trouble}`);
  }
  return warnings;
}
