// SPDX-License-Identifier: Apache-2.0
/**
 * Health and plans as one function: an event in, its effects out.
 *
 * Invariants
 *   same-events-same-state  The result depends on the state and the event alone: no clock, no I/O, no
 *       randomness. The control thread relies on this for its copy of what the failover thread has.
 *   plans-keep-numbers  Plans in force keep the endpoint numbers that they were published with, until
 *       others are committed.
 *   probe-what-serves  Endpoints in service are probed and judged until others replace them, beside
 *       those of a configuration whose steering is not published yet, or was refused.
 *   first-round  Until each target of a start has an outcome, but no longer than `settleTime`, those that
 *       are up count as unknown like the others. Otherwise all clients would go to the first one.
 *   saved-table-follows  After the first round the rows of a saved table are planned in place, by its own
 *       rules and on the regions of its own maps. That waits for no configuration and no publication.
 */

import { unreachable } from "../base/assert.ts";
import { sameValue } from "../base/same-value.ts";
import { inheritTracks } from "../health/inherit.ts";
import { planTargets } from "../health/targets.ts";
import { keepTracks, observeOutcome, type Track } from "../health/track.ts";
import type { ProbeTarget } from "../health/types.ts";
import type { DesiredState } from "../resource/types.ts";
import { indexEndpoints } from "../steer/endpoints.ts";
import { countAnswers } from "./answers.ts";
import { inheritStates } from "./delays.ts";
import { recallTargets, replacingDown } from "./earlier.ts";
import { noteEffect, type SteeringEffect, type TransitionNote } from "./effect.ts";
import type {
  Forced,
  LoadReported,
  Prepare,
  ProbeReported,
  SteeringEvent,
  Wanted,
} from "./event.ts";
import { admitOutcome, awaitsCluster, follow, probedHere, takeFollowed } from "./following.ts";
import { forcedTable, noteForced } from "./forced.ts";
import { recallLearned } from "./learned.ts";
import { ageLoads, createLoadTable, reportLoads, wantLoads } from "./loads.ts";
import { isFirstRound, judgeAll, noteOverload, planAll, replan, retime } from "./plan.ts";
import { noteStarts } from "./starts.ts";
import { NOTHING_DESIRED, type SavedSteering, type SteeringCore, served } from "./state.ts";

/** Beyond a round of probes: spread of first rounds and the way of the message. Milliseconds. */
const SETTLE_SLACK_MS = 1500;
/** A probe that may take minutes must not keep a changed policy waiting for minutes. */
const SETTLE_MS_MAX = 5000;

export function createSteeringCore(): SteeringCore {
  const loadTable = createLoadTable();
  return {
    desired: NOTHING_DESIRED,
    endpoints: indexEndpoints(NOTHING_DESIRED),
    targets: planTargets(NOTHING_DESIRED),
    tracks: new Map(),
    vantages: null,
    agreed: new Map(),
    places: [],
    following: null,
    earlierPlaces: new Map(),
    earlierBalance: null,
    loads: loadTable.facts,
    drains: loadTable.draining,
    loadTable,
    answered: new Map(),
    gathered: null,
    sharedEstimate: null,
    scores: new Map(),
    measured: { browsers: new Map(), agents: new Map() },
    unreached: [],
    overloadedSince: null,
    byProbes: [],
    judged: [],
    verdicts: [],
    forced: [],
    unixOffsetMs: 0,
    returns: new Map(),
    starts: new Map(),
    delays: new Map(),
    ends: new Map(),
    serving: null,
    saved: null,
    probed: new Map(),
    recentLists: new Map(),
    mapFacts: new Map(),
    policies: new Map(),
    planned: {
      endpoints: indexEndpoints(NOTHING_DESIRED),
      verdicts: [],
      groups: [],
      strengths: [],
      relief: null,
      balance: null,
      overloadedSince: null,
    },
    prepared: null,
    firstRoundBy: null,
  };
}

export function stepSteering(core: SteeringCore, event: SteeringEvent): readonly SteeringEffect[] {
  switch (event.kind) {
    case "wanted":
      return onWanted(core, event);
    case "prepare":
      return onPrepare(core, event);
    case "commit":
      return onCommit(core, event.now);
    case "abort":
      core.prepared = null;
      return [];
    case "forced":
      return onForced(core, event);
    case "delays":
      core.delays = event.delays;
      if (core.serving !== null) core.serving.delays = event.delays;
      return onTick(core, event.now);
    case "vantages":
      core.vantages = event.vantages;
      return onTick(core, event.now);
    case "followed":
      takeFollowed(core, event.followed);
      return onTick(core, event.now);
    case "answers-counted":
      core.answered = countAnswers(core, event.answers, event.now);
      return [];
    case "answers-gathered":
      core.gathered = event.gathered;
      return [];
    case "estimate-shared":
      core.sharedEstimate = event.estimate;
      return [];
    case "scored":
      core.scores = event.scores;
      return [];
    case "latencies-measured":
      core.measured = event.latencies;
      return [];
    case "unreached":
      core.unreached = event.unreached;
      return [];
    case "overloaded":
      return noteEffect([noteOverload(core, event.since)]);
    case "probe-reported":
      return onProbeReported(core, event);
    case "load-reported":
      return onLoadReported(core, event);
    case "tick":
      return onTick(core, event.now);
    default:
      return unreachable(event);
  }
}

function onWanted(core: SteeringCore, event: Wanted): readonly SteeringEffect[] {
  const { state, change, now } = event;
  const before = core.desired;
  const inherited = takeWanted(core, state, change === "structure", now);
  const isFirst = before === NOTHING_DESIRED;
  const beliefs = isFirst ? recallTargets(core, event.earlier ?? [], now) : inherited;
  const saved = isFirst ? event.saved : null;
  if (saved) takeSaved(core, saved, !isSameSteering(saved.state, state));
  core.ends = event.ends;
  core.verdicts = [];
  const effects = [probe(core, now, beliefs)];
  if (isFirst && event.recalled) recallLearned(core, event.recalled, event.earlier ?? [], now);
  effects.push(...followCluster(core, now));
  // What serves may have turned since the last tick.
  effects.push(...noteEffect(judgeAll(core, now)));
  if (isFirst) core.firstRoundBy = settleTime(core, now);
  const forcedBefore = forcedTable(before, core.forced);
  const forced = forcedTable(state, core.forced);
  effects.push(...noteEffect(noteForced(forcedBefore, forced, "no longer configured")));
  if (change === "structure" || change.length === 0) return effects;
  return [...effects, ...planEffects(retime(core, now, change))];
}

/**
 * probe-what-serves: takes the configuration that is wanted, and sets aside the one that serves if its steering
 * `isOther`. Gives what is believed of new targets because of what was asked before.
 */
function takeWanted(
  core: SteeringCore,
  state: DesiredState,
  isOther: boolean,
  now: number,
): ReadonlyMap<string, Track> {
  const { desired, endpoints, targets, judged, verdicts, returns } = core;
  const next = { configuration: state, plan: planTargets(state, targets) };
  // What serves goes last: it was judged for longer than what was refused.
  const beliefs = [...new Set([core, served(core)])].flatMap((old) => {
    const before = { configuration: old.desired, plan: old.targets };
    return [...inheritTracks(before, core.tracks, next, now)];
  });
  if (core.serving === null) {
    const { byProbes, delays, drains, ends } = core;
    const kept = { desired, endpoints, targets, byProbes, judged, verdicts, delays, drains, ends };
    const before = { ...kept, returns: new Map(returns) };
    // A saved table serves before it has plans here.
    if (isOther && (core.policies.size > 0 || core.saved !== null)) core.serving = before;
  } else if (isSameSteering(core.serving.desired, state)) {
    core.returns = core.serving.returns;
    core.delays = core.serving.delays;
    core.serving = null;
  }
  core.desired = state;
  core.endpoints = indexEndpoints(state);
  core.delays = inheritStates(core.delays, core.endpoints);
  core.returns = new Map(inheritStates(core.returns, core.endpoints));
  core.targets = next.plan;
  noteStarts(core, { desired, endpoints, verdicts }, now);
  return new Map([...replacingDown(core, core.tracks, now), ...beliefs]);
}

/** probe-what-serves: has everything asked that is wanted or serves, and forgets what was known of others. */
function probe(
  core: SteeringCore,
  now: number,
  beliefs?: ReadonlyMap<string, Track>,
): SteeringEffect {
  const probed = new Map<string, ProbeTarget>();
  for (const { targets } of new Set([served(core), core])) {
    for (const target of targets.targets) probed.set(target.key, target);
  }
  core.probed = probed;
  for (const key of core.tracks.keys()) if (!probed.has(key)) core.tracks.delete(key);
  const added = probed.keys().filter((key) => !core.tracks.has(key));
  for (const [key, track] of keepTracks(core.tracks, added, now, beliefs))
    core.tracks.set(key, track);
  // What is wanted goes first: an endpoint has one load.
  wantLoads(core.loadTable, [core.desired, served(core).desired], now);
  return { kind: "probe", targets: probedHere(core) };
}

/** A drain changes words of plans and no structure. */
export function isSameSteering(before: DesiredState, state: DesiredState): boolean {
  if (before === NOTHING_DESIRED) return false;
  const parts = ["pops", "pools", "maps", "policies"] as const;
  return parts.every((part) => sameValue(before[part], state[part], "drain", "phase"));
}

/** `isOther`: something else is wanted by now, and what serves is judged beside it. */
function takeSaved(core: SteeringCore, saved: SavedSteering, isOther: boolean): void {
  core.saved = saved;
  if (!isOther) return;
  const { delays, drains } = core;
  core.serving = {
    desired: saved.state,
    endpoints: indexEndpoints(saved.state),
    targets: planTargets(saved.state),
    byProbes: [],
    judged: [],
    verdicts: [],
    returns: new Map(),
    delays,
    ends: new Map(),
    drains,
  };
}

/** The latest time at which the first outcome of every target should be there. */
export function settleTime(core: SteeringCore, now: number): number | null {
  let longest = 0;
  for (const { probe } of core.targets.targets) {
    longest = Math.max(longest, (probe.retries + 1) * (probe.timeoutMs + 150));
  }
  return longest === 0 ? null : now + Math.min(longest + SETTLE_SLACK_MS, SETTLE_MS_MAX);
}

function onPrepare(core: SteeringCore, { maps, now }: Prepare): readonly SteeringEffect[] {
  const known = core.mapFacts;
  core.mapFacts = new Map(
    core.desired.maps.flatMap(({ id }) => {
      const facts = maps.get(id) ?? known.get(id);
      return facts === undefined ? [] : [[id, facts]];
    }),
  );
  const notes = judgeAll(core, now);
  core.prepared = planAll(core, now);
  return noteEffect(notes);
}

function onCommit(core: SteeringCore, now: number): readonly SteeringEffect[] {
  const { prepared, serving } = core;
  core.policies = new Map(prepared!.policies);
  core.planned = prepared!.planned;
  core.prepared = null;
  core.saved = null;
  core.serving = null;
  // Endpoints may have turned since they were prepared.
  const turned = planEffects(replan(core, now));
  return serving === null ? turned : [probe(core, now), ...turned];
}

/** In force at once: the verb that asked for it reports what is so. */
function onForced(core: SteeringCore, event: Forced): readonly SteeringEffect[] {
  const { states, why, now, unixMs } = event;
  core.unixOffsetMs = unixMs - now;
  const before = forcedTable(core.desired, core.forced);
  core.forced = states;
  const after = forcedTable(core.desired, states);
  const notes = why === null ? [] : noteForced(before, after, why);
  return [...noteEffect(notes), ...onTick(core, now)];
}

function onProbeReported(core: SteeringCore, event: ProbeReported): readonly SteeringEffect[] {
  for (const outcome of event.outcomes) {
    const track = core.tracks.get(outcome.key);
    const rule = core.probed.get(outcome.key)?.probe;
    if (track === undefined || rule === undefined) continue;
    if (!admitOutcome(core, outcome)) continue;
    core.tracks.set(outcome.key, observeOutcome(track, outcome, rule));
  }
  return [];
}

function onLoadReported(core: SteeringCore, event: LoadReported): readonly SteeringEffect[] {
  return noteEffect(reportLoads(core.loadTable, event.readings, event.now));
}

/** Leases, verdicts, plans. */
function onTick(core: SteeringCore, now: number): readonly SteeringEffect[] {
  const effects = followCluster(core, now);
  const notes = [...ageLoads(core.loadTable, now), ...judgeAll(core, now)];
  return [...effects, ...planEffects(planSaved(core, now) ?? replan(core, now), notes)];
}

/** first-round: that of a follower begins when it has waited for its cluster in vain, and starts to probe. */
function followCluster(core: SteeringCore, now: number): readonly SteeringEffect[] {
  const wasWaiting = awaitsCluster(core);
  const effects = follow(core, now);
  if (wasWaiting && !awaitsCluster(core)) core.firstRoundBy = settleTime(core, now);
  return effects;
}

/** saved-table-follows. Gives all groups and rows, once. */
function planSaved(core: SteeringCore, now: number): ReturnType<typeof replan> | null {
  const { saved } = core;
  if (saved === null || isFirstRound(core, now) || awaitsCluster(core)) return null;
  const { policies, planned } = planAll(core, now, served(core), (map) => saved.regions.get(map)!);
  core.saved = null;
  core.policies = new Map(policies);
  core.planned = planned;
  return {
    groups: planned.strengths.map(({ shares }, group) => ({ group, shares })),
    rows: [...policies].map(([policy, { rows }]) => ({ policy, regions: [...rows.keys()], rows })),
    notes: [],
  };
}

/** The notes of the plans follow `earlier` ones. */
function planEffects(
  { groups, rows, notes }: ReturnType<typeof replan>,
  earlier: readonly TransitionNote[] = [],
): SteeringEffect[] {
  const noted = noteEffect([...earlier, ...notes]);
  return groups.length + rows.length > 0
    ? [{ kind: "write-plans", groups, rows }, ...noted]
    : noted;
}
