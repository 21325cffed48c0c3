// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the tracks of probes into verdicts on endpoints. `judgeConfiguration` lists the steps, and
 * plan.ts makes plans from the result.
 */

import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import {
  agreeOnTracks,
  findActiveSpeakers,
  findTargetList,
  listAgreedTracks,
} from "../health/agree.ts";
import { alignReports, rememberList } from "../health/recent-lists.ts";
import { computeRoundPeriod, expireTrack, type Track } from "../health/track.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import { applyPoolDelays } from "./delays.ts";
import { forgetEarlierPlaces, restoreAgreedPlaces } from "./earlier.ts";
import type { TransitionNote } from "./effect.ts";
import { agreeWithFollowed } from "./following.ts";
import { buildForcedTable } from "./forced.ts";
import { forceVerdicts } from "./forced-verdicts.ts";
import { lingerUntilReplaced } from "./handover.ts";
import { markNewcomers, mergeMachineMarks } from "./newcomers.ts";
import { judgePlaces } from "./places.ts";
import { judgeByProbes } from "./probe-verdicts.ts";
import { judgeStarts } from "./starts.ts";
import type { Judged, SteeringCore } from "./state.ts";
import { noteTransitions } from "./transitions.ts";
import { judgeUnreached } from "./unreached.ts";

/** Expires old outcomes and judges every endpoint again. Returns a note for each change of status. */
export function judgeAll(core: SteeringCore, now: number): readonly TransitionNote[] {
  // On a follower, the health from the cluster does not expire (W1 of following.ts).
  if (core.following === null) expireTracks(core, now);
  const tracks = combineTracks(core, now);
  // `core` itself holds the newest configuration, and `core.serving` the one in service, if that is
  // another.
  const wanted = judgeConfiguration(core, core, tracks, now);
  if (core.serving === null) return wanted;

  // An endpoint of both configurations is reported once, by the one in service.
  const { at } = core.serving.endpoints;
  const isNewEndpoint = ({ subject, name }: TransitionNote) =>
    subject === "endpoint" && !at.has(name);
  return [...judgeConfiguration(core.serving, core, tracks, now), ...wanted.filter(isNewEndpoint)];
}

const findShortestPeriod = remembered((probed: SteeringCore["probed"]) =>
  probed
    .values()
    .reduce((ms, { probe }) => Math.min(ms, computeRoundPeriod(probe)), Number.POSITIVE_INFINITY),
);

function expireTracks({ tracks, probed }: SteeringCore, now: number): void {
  const shortestMs = findShortestPeriod(probed);
  tracks.forEach((track, key) => {
    // A track that is recent even by the shortest period needs no lookup of its probe.
    if (expireTrack(track, now, shortestMs) === track) return;
    tracks.set(key, expireTrack(track, now, computeRoundPeriod(probed.get(key)!.probe)));
  });
}

/**
 * Whether any target still has no outcome of its own. One that cannot be probed (`abstained`), or
 * whose outside verdict is missing (`noVerdict`), is not waited for.
 */
export function isAwaitingOutcomes({ tracks }: Pick<SteeringCore, "tracks">): boolean {
  for (const { status, provisional, abstained, noVerdict } of tracks.values()) {
    if ((status === "unknown" || provisional) && !abstained && !noVerdict) return true;
  }
  return false;
}

/**
 * Whether the server is still waiting for the first outcomes after its start (first-round in
 * core.ts). Once false, it stays false.
 */
export function isFirstRound(core: SteeringCore, now: number): boolean {
  if (core.firstRoundBy === null) return false;
  if (now < core.firstRoundBy && isAwaitingOutcomes(core)) return true;
  core.firstRoundBy = null;
  return false;
}

/**
 * Combines this server's tracks with the reports of the other servers (`vantages`), if there are
 * any. It also updates `core.agreed` and `core.places`.
 */
function combineTracks(core: SteeringCore, now: number): ReadonlyMap<string, Track> {
  const { tracks, recentLists } = core;
  if (core.vantages === null) {
    agreeWithFollowed(core);
    return tracks;
  }

  const list = rememberList(recentLists, findTargetList(core.probed));
  const vantages = alignReports(core.vantages, list, recentLists);
  // The servers that report for each place; null if this server has too few reports.
  const speakers = findActiveSpeakers(list, vantages);
  const before = restoreAgreedPlaces(core, speakers === null);
  core.agreed = agreeOnTracks(list, tracks, vantages, before, now);
  if (speakers !== null) {
    core.places = speakers.map(({ place }) => place);
    forgetEarlierPlaces(core);
  }
  return believedTracks(core);
}

/** The tracks that decide: those that the servers have agreed on, or without a cluster this server's. */
export function believedTracks({
  agreed,
  tracks,
  vantages,
}: Pick<SteeringCore, "agreed" | "tracks" | "vantages">): ReadonlyMap<string, Track> {
  return vantages === null ? tracks : listAgreedTracks(agreed);
}

/**
 * Judges the endpoints of one configuration. The steps build on each other: probes, health by region,
 * new endpoints, delays, reports of browsers, forced states, schedules, machines that have never been up.
 */
function judgeConfiguration(
  configuration: Judged,
  core: SteeringCore,
  tracks: ReadonlyMap<string, Track>,
  now: number,
): readonly TransitionNote[] {
  const before = configuration.verdicts;
  const common = judgeByProbes(configuration, tracks);
  const placed = judgePlaces(configuration, core.agreed, core.places, common);
  configuration.byProbes = judgeStarts(configuration.endpoints, core.starts, placed, now);

  const forced = buildForcedTable(configuration.desired, core.forced, configuration.drains);
  const delayed = applyPoolDelays(
    configuration.endpoints,
    configuration.byProbes,
    configuration.delays,
    forced,
    now,
  );
  configuration.judged = judgeUnreached(configuration.endpoints, core.unreached, delayed.judged);
  configuration.delays = delayed.delays;

  const clock = { now, unixOffsetMs: core.unixOffsetMs };
  const after = addScheduledEnds(
    configuration,
    lingerUntilReplaced(configuration, forceVerdicts(configuration, core.forced, clock)),
  );
  if (configuration === core) mergeMachineMarks(core, after);
  const marked = markNewcomers(configuration.endpoints, core.newcomers, after);
  // An unchanged list stays the same object, which ends most ticks early.
  if (!sameValue(marked, before)) configuration.verdicts = marked;
  return noteTransitions(configuration, before, core.loadTable);
}

/** Sets the end of the schedule for each endpoint in service. */
function addScheduledEnds(
  { endpoints, ends }: Judged,
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (ends.size === 0) return verdicts;
  return verdicts.map((verdict, i) => {
    const endsAt = ends.get(endpoints.endpoints[i]!.id);
    return endsAt === undefined || verdict.forced !== null ? verdict : { ...verdict, endsAt };
  });
}
