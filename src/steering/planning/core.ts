// SPDX-License-Identifier: Apache-2.0
/**
 * The state machine of health and plans. `stepSteering` takes one event, such as a probe result, a
 * tick or a new configuration, and returns the effects: probes to send, plans to write, notes to log.
 *
 * A new configuration passes three events. `wanted` starts its probes, `prepare` computes its
 * plans, and `commit` puts them in force. Until then the previous one is kept in `core.serving`,
 * while the fields of `core` itself describe the new one. A "target" is one distinct probe request,
 * and its "track" is the state of its outcomes. The "saved table" is the one that the previous
 * server process left, which serves right after a start.
 *
 * Invariants
 *   same-events-same-state  The result depends on the state and the event alone: no clock, no I/O, no
 *       randomness. The control thread relies on this to keep a copy of the failover thread's state.
 *   plans-keep-numbers  Plans in force keep the endpoint numbers that they were published with, until
 *       others are committed.
 *   probe-what-serves  The endpoints in service are still probed while a new configuration is
 *       unpublished or refused. Otherwise failover would stop during that time.
 *   first-round  After a start, healthy targets count as unknown until all have an outcome, but no
 *       longer than `computeSettleTime`. Otherwise all clients would go to the first one that passes.
 *   saved-table-follows  After the first round, the plans of a saved table are updated in place, by its
 *       own rules and maps. So failover works even if the configuration takes long to compile, or fails.
 */

import { unreachable } from "../../base/common/assert.ts";
import { planTargets } from "../health/targets.ts";
import { observeOutcome } from "../health/track.ts";
import { indexEndpoints } from "../rules/endpoints.ts";
import { countAnswers } from "./answers.ts";
import { recallTargets } from "./earlier.ts";
import { noteEffect, type SteeringEffect, type TransitionNote } from "./effect.ts";
import type {
  Forced,
  LoadReported,
  Prepare,
  ProbeReported,
  SteeringEvent,
  Wanted,
} from "./event.ts";
import { admitOutcome, applyFollowedHealth, awaitsCluster, takeFollowed } from "./following.ts";
import { buildForcedTable, noteForced } from "./forced.ts";
import { isFirstRound, judgeAll } from "./judge.ts";
import { recallLearned } from "./learned.ts";
import { ageLoads, createLoadTable, reportLoads } from "./loads.ts";
import { noteOverload, planAll, replan, replanRetimed } from "./plan.ts";
import { NOTHING_DESIRED, type SteeringCore, servingConfiguration } from "./state.ts";
import {
  computeSettleTime,
  isSameSteering,
  takeSaved,
  takeWanted,
  updateTargets,
} from "./wanted.ts";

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
    newcomers: new Set(),
    proven: new Set(),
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
  // At the first configuration, the tracks come from the previous server process.
  const isFirst = before === NOTHING_DESIRED;
  const initialTracks = isFirst ? recallTargets(core, event.earlier ?? [], now) : inherited;
  const saved = isFirst ? event.saved : null;
  if (saved) takeSaved(core, saved, !isSameSteering(saved.state, state));
  core.ends = event.ends;
  // The old verdicts have the old endpoint indices. They are made again below.
  core.verdicts = [];

  const effects = [updateTargets(core, now, initialTracks)];
  if (isFirst && event.recalled) recallLearned(core, event.recalled, event.earlier ?? [], now);
  effects.push(...followCluster(core, now));

  // Endpoints in service may have changed their status since the last tick.
  effects.push(...noteEffect(judgeAll(core, now)));
  if (isFirst) core.firstRoundBy = computeSettleTime(core, now);

  const forcedBefore = buildForcedTable(before, core.forced);
  const forced = buildForcedTable(state, core.forced);
  effects.push(...noteEffect(noteForced(forcedBefore, forced, "no longer configured")));

  // A new structure is planned by `prepare`. A list names the policies in which only TTLs have changed.
  if (change === "structure" || change.length === 0) return effects;
  return [...effects, ...planEffects(replanRetimed(core, now, change))];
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
  core.policies = prepared!.policies;
  core.planned = prepared!.planned;
  core.prepared = null;
  core.saved = null;
  core.serving = null;

  // Endpoints may have changed their status since `prepare`.
  const effects = planEffects(replan(core, now));
  return serving === null ? effects : [updateTargets(core, now), ...effects];
}

/** Updates the plans without waiting for a tick, so that the command's reply is already true. */
function onForced(core: SteeringCore, event: Forced): readonly SteeringEffect[] {
  const { states, why, now, unixMs } = event;
  core.unixOffsetMs = unixMs - now;
  const before = buildForcedTable(core.desired, core.forced);
  core.forced = states;
  const after = buildForcedTable(core.desired, states);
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

/** Expires old outcomes and loads, judges the endpoints, and updates the plans that depend on them. */
function onTick(core: SteeringCore, now: number): readonly SteeringEffect[] {
  const effects = followCluster(core, now);
  const notes = [...ageLoads(core.loadTable, now), ...judgeAll(core, now)];
  return [...effects, ...planEffects(planSaved(core, now) ?? replan(core, now), notes)];
}

/**
 * A follower gets its health from a cluster. Its first round begins only when it gives up waiting
 * for that, and probes by itself.
 */
function followCluster(core: SteeringCore, now: number): readonly SteeringEffect[] {
  const wasWaiting = awaitsCluster(core);
  const effects = applyFollowedHealth(core, now);
  if (wasWaiting && !awaitsCluster(core)) core.firstRoundBy = computeSettleTime(core, now);
  return effects;
}

/**
 * Plans the saved table once, after the first round, and returns all its groups and rows
 * (saved-table-follows). Otherwise null.
 */
function planSaved(core: SteeringCore, now: number): ReturnType<typeof replan> | null {
  const { saved } = core;
  if (saved === null || isFirstRound(core, now) || awaitsCluster(core)) return null;
  const { policies, planned } = planAll(
    core,
    now,
    servingConfiguration(core),
    (map) => saved.regions.get(map)!,
  );

  core.saved = null;
  core.policies = policies;
  core.planned = planned;

  return {
    groups: planned.strengths.map(({ shares }, group) => ({ group, shares })),
    rows: Array.from(policies, ([policy, { rows }]) => ({
      policy,
      regions: [...rows.lineOf.keys()],
      rows,
    })),
    notes: [],
  };
}

/** Converts changed plans to effects. Their notes are logged after the `earlier` ones. */
function planEffects(
  { groups, rows, notes }: ReturnType<typeof replan>,
  earlier: readonly TransitionNote[] = [],
): SteeringEffect[] {
  const noted = noteEffect([...earlier, ...notes]);
  return groups.length + rows.length > 0
    ? [{ kind: "write-plans", groups, rows }, ...noted]
    : noted;
}
