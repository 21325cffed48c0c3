// SPDX-License-Identifier: Apache-2.0
/**
 * The steps by which the state machine takes in a new configuration or a saved table, and updates
 * the targets to probe. The invariants that are cited by name are in core.ts.
 *
 * The fields of `core` describe the "wanted" configuration, the latest one. It serves only once it
 * is published, and it may be refused instead. Meanwhile the one in service is set aside in
 * `core.serving`. `servingConfiguration` returns that one, or `core` itself if none is set aside.
 * A "target" is one distinct probe request, and its "track" is the state of its outcomes. The
 * "saved table" is the one that the previous server process left.
 *
 * Each of the two configurations has this state of its endpoints (`Judged` in state.ts):
 *   byProbes  the verdicts of the probes alone
 *   judged    the same after the failover and failback delays of pools
 *   verdicts  the same after the states that an operator has forced
 *   delays    the progress of those delays
 *   returns   when an endpoint came back from a forced state, for its slow start
 *   ends      when an endpoint leaves service by its schedule
 *   drains    the endpoints whose agents ask for no new clients; both share this set
 */

import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { inheritTracks } from "../health/inherit.ts";
import { planTargets, type TargetPlan } from "../health/targets.ts";
import { keepTracks, type Track } from "../health/track.ts";
import type { ProbeTarget } from "../health/types.ts";
import type { DesiredState } from "../resource/types.ts";
import { indexEndpoints } from "../rules/endpoints.ts";
import { inheritEndpointStates } from "./delays.ts";
import { inheritDownTracks } from "./earlier.ts";
import type { SteeringEffect } from "./effect.ts";
import { listLocalProbeTargets } from "./following.ts";
import { setLoadTargets } from "./loads.ts";
import { noteNewcomers } from "./newcomers.ts";
import { noteStarts } from "./starts.ts";
import {
  NOTHING_DESIRED,
  type SavedSteering,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";

/** Added to the length of a round: first rounds are spread over a second, and their results take time. */
const SETTLE_SLACK_MS = 1500;
/** A probe that may take minutes must not keep a changed policy waiting for minutes. */
const SETTLE_MS_MAX = 5000;

/**
 * Stores the new configuration. If its steering differs, the one in service is kept in
 * `core.serving`, so that it is still probed (probe-what-serves). Returns the tracks that new
 * targets inherit from their predecessors.
 */
export function takeWanted(
  core: SteeringCore,
  state: DesiredState,
  hasOtherSteering: boolean,
  now: number,
): ReadonlyMap<string, Track> {
  const { desired, endpoints, targets, judged, verdicts, returns } = core;
  const next = { configuration: state, plan: planTargets(state, targets) };
  // Tracks are inherited from the previous wanted configuration and from the one in service, which
  // may be the same. The one in service comes last, and so wins: it has been probed for longer.
  const inherited = [...new Set([core, servingConfiguration(core)])].flatMap((old) => {
    const previous = { configuration: old.desired, plan: old.targets };
    return [...inheritTracks(previous, core.tracks, next, now)];
  });

  if (core.serving === null) {
    // The configuration in `core` is in service. It is set aside if the new one steers otherwise.
    const { byProbes, delays, drains, ends } = core;
    const kept = { desired, endpoints, targets, byProbes, judged, verdicts, delays, drains, ends };
    // `returns` is copied because it is changed in place. The others are replaced, or shared.
    const aside = { ...kept, returns: new Map(returns) };
    // A saved table is in service even before `core.policies` has its plans.
    if (hasOtherSteering && (core.policies.size > 0 || core.saved !== null)) core.serving = aside;
  } else if (isSameSteering(core.serving.desired, state)) {
    // The edit was taken back before its publication, so nothing needs to stay aside. `returns` and
    // `delays` hold history and are restored. Verdicts and `ends` are made anew for `state`.
    core.returns = core.serving.returns;
    core.delays = core.serving.delays;
    core.serving = null;
  }

  core.desired = state;
  core.endpoints = indexEndpoints(state);
  core.delays = inheritEndpointStates(core.delays, core.endpoints);
  core.returns = new Map(inheritEndpointStates(core.returns, core.endpoints));
  core.targets = next.plan;

  // Endpoints that a source has just discovered (starts) or an operator has just added (newcomers)
  // must not count as failed while they come up.
  noteStarts(core, { desired, endpoints, verdicts }, now);
  noteNewcomers(core, desired);

  // A target without an inherited track begins as down if it replaces one that was down at the same
  // address and port.
  return new Map([...inheritDownTracks(core, core.tracks, now), ...inherited]);
}

const indexByKey = remembered(
  ({ targets }: TargetPlan): ReadonlyMap<string, ProbeTarget> =>
    new Map(targets.map((target) => [target.key, target])),
);

/**
 * Probes the targets of both the new and the serving configuration (probe-what-serves), and drops
 * the tracks of all others.
 */
export function updateTargets(
  core: SteeringCore,
  now: number,
  initialTracks?: ReadonlyMap<string, Track>,
): SteeringEffect {
  const [old, next] = [servingConfiguration(core), core].map(({ targets }) => indexByKey(targets));
  const probed = old === next ? next! : new Map([...old!, ...next!]);
  core.probed = probed;

  for (const key of core.tracks.keys()) if (!probed.has(key)) core.tracks.delete(key);
  const added = probed.keys().filter((key) => !core.tracks.has(key));
  for (const [key, track] of keepTracks(core.tracks, added, now, initialTracks))
    core.tracks.set(key, track);

  // An endpoint has only one load. If both configurations ask for it, the new one decides how.
  setLoadTargets(core.loadTable, [core.desired, servingConfiguration(core).desired], now);
  return { kind: "probe", targets: listLocalProbeTargets(core) };
}

/**
 * Ignores `drain` and `phase` (such as "leaving" or "failing", from a discovery source). They
 * change only plans and need no new table.
 */
export function isSameSteering(before: DesiredState, state: DesiredState): boolean {
  if (before === NOTHING_DESIRED) return false;
  const parts = ["pops", "pools", "maps", "policies"] as const;
  return parts.every((part) => sameValue(before[part], state[part], "drain", "phase"));
}

/** `hasOtherSteering`: the configuration differs from the saved table, so both must be probed. */
export function takeSaved(
  core: SteeringCore,
  saved: SavedSteering,
  hasOtherSteering: boolean,
): void {
  core.saved = saved;
  if (!hasOtherSteering) return;

  // The files were edited while no server ran.
  noteNewcomers(core, saved.state);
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

/** The time by which every target should have its first outcome; null without targets. */
export function computeSettleTime(core: SteeringCore, now: number): number | null {
  let longest = 0;
  for (const { probe } of core.targets.targets) {
    // All attempts may time out, each with a pause of up to 150 ms (RETRY_GAP_MAX_MS of track.ts).
    longest = Math.max(longest, (probe.retries + 1) * (probe.timeoutMs + 150));
  }
  return longest === 0 ? null : now + Math.min(longest + SETTLE_SLACK_MS, SETTLE_MS_MAX);
}
