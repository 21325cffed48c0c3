// SPDX-License-Identifier: Apache-2.0
/**
 * The planning pipeline: from probe results to verdicts on endpoints (`judgeAll`), and from
 * verdicts to the strengths of groups and the plans of regions (`planAll` for a new configuration,
 * `replan` on each tick).
 *
 * Each tick computes everything that may have changed from the present state, and compares it with
 * the previous result. So a lost message delays a change by one tick, and never leaves a wrong plan.
 */
import { nameWithFollower } from "../../base/common/follower-text.ts";
import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Region } from "../geo/types.ts";
import {
  agreeOnTracks,
  findActiveSpeakers,
  findTargetList,
  listAgreedTracks,
} from "../health/agree.ts";
import { isRoutineChange, listRegionalOutages, regionText } from "../health/endpoint-status.ts";
import { alignReports, rememberList } from "../health/recent-lists.ts";
import { computeRoundPeriod, expireTrack, type Track } from "../health/track.ts";
import type { HealthStatus } from "../health/types.ts";
import { type EndpointVerdict, VERDICT_UNPROBED } from "../health/verdict.ts";
import type { Policy } from "../resource/types.ts";
import { createGroups, type Group } from "../rules/groups.ts";
import { computeReliefSteps } from "../rules/relief.ts";
import { computeGroupStrength, type Strength } from "../rules/strength.ts";
import {
  findSharedRelief,
  isBalanceCurrent,
  listSilentLoads,
  updateBalance,
  updateRelief,
} from "./balance.ts";
import { createRowSharer } from "./balanced-rows.ts";
import { applyPoolDelays } from "./delays.ts";
import { forgetEarlierPlaces, restoreAgreedPlaces } from "./earlier.ts";
import type { GroupChange, RowChange, TransitionNote } from "./effect.ts";
import { followOtherFamily } from "./families.ts";
import { agreeWithFollowed } from "./following.ts";
import { buildForcedTable, forceVerdicts } from "./forced.ts";
import { lingerUntilReplaced } from "./handover.ts";
import { findDrainFollower, type LoadTable } from "./loads.ts";
import { markNewcomers } from "./newcomers.ts";
import { judgePlaces } from "./places.ts";
import { putRecords } from "./plan-changes.ts";
import {
  classifyChange,
  compareGroups,
  createRecordUpdater,
  matchRecords,
} from "./plan-records.ts";
import { judgeByProbes } from "./probe-verdicts.ts";
import { judgeStarts } from "./starts.ts";
import {
  type Judged,
  type PlanSet,
  type PolicyRecord,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";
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
 * The verdicts that plans use. An unprobed family follows the other one, and in the first round
 * "up" counts as unknown.
 */
function settledVerdicts(
  core: SteeringCore,
  endpoints: Judged["endpoints"],
  judged: readonly EndpointVerdict[],
  now: number,
): readonly EndpointVerdict[] {
  const verdicts = followOtherFamily(endpoints, judged);
  if (!isFirstRound(core, now)) return verdicts;

  const settle = <T>(status: T): T | "unknown" => (status === "up" ? "unknown" : status);
  return verdicts.map((verdict) => {
    const isDecidedByProbes = verdict.upSince !== undefined && verdict.forced === null;
    if (!isDecidedByProbes) return verdict;
    const { status, v4, v6 } = verdict;
    return { ...verdict, status: settle(status), v4: settle(v4), v6: settle(v6) };
  });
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
  configuration.verdicts = markNewcomers(configuration.endpoints, core.newcomers, after);
  return noteTransitions(configuration, before, core.loadTable);
}

/**
 * Returns a note for each endpoint and POP whose status has changed. There are none right after a
 * new configuration, when `before` has another length.
 */
function noteTransitions(
  judged: Judged,
  before: Judged["verdicts"],
  loads: LoadTable,
): readonly TransitionNote[] {
  const after = judged.verdicts;
  const notes: TransitionNote[] = [];
  if (before === after || before.length !== after.length) return notes;

  judged.endpoints.endpoints.forEach(({ id, endpoint }, i) => {
    if (before[i] === after[i]) return;

    const { lingers = 0 } = before[i]!;
    const { reason, lingers: lingersAfter = 0 } = after[i]!;
    const [from, status] = [statusText(before[i]!), statusText(after[i]!)];
    // With a failover delay, an endpoint first goes down and only later loses its clients.
    // `lingers` has the families in which it still keeps them.
    const to =
      from === "down" && status === "down" && lingersAfter < lingers ? "out of service" : status;

    // Discovered endpoints come and go by the hundred, and would push everything else out of the history.
    if (from === to || (endpoint.from && isRoutineChange(before[i]!, after[i]!))) return;

    const [wasByAgent, isByAgent] = [before, after].map(
      (verdicts) => verdicts[i]!.forced?.source === "agent",
    );
    // If the agent has begun or ended a drain through a follower, the note names that follower.
    const follower = wasByAgent === isByAgent ? undefined : findDrainFollower(loads, id);
    const cause = reason || (follower === undefined ? "probes pass" : "its agent ended the drain");
    notes.push({
      subject: "endpoint",
      name: id,
      from,
      to,
      reason: nameWithFollower(cause, follower),
    });
  });
  return notes.length === 0 ? notes : [...notes, ...notePops(judged, before)];
}

/** The status for the log, such as `up` or `down for EU`. */
function statusText(verdict: EndpointVerdict): string {
  const regions = listRegionalOutages(verdict).map(({ region }) => regionText(region));
  return regions.length === 0 ? verdict.status : `down for ${regions.join(", ")}`;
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

/** One note for each POP whose status has changed. */
function notePops({ endpoints, verdicts }: Judged, before: Judged["verdicts"]): TransitionNote[] {
  // The configured endpoints, without the addresses that host names resolved to.
  const written = endpoints.endpoints
    .keys()
    .filter((i) => endpoints.endpoints[i]!.parent === undefined);
  const places = Map.groupBy(written, (i) => endpoints.endpoints[i]!.pop.id);
  return [...places].flatMap(([name, members]): TransitionNote[] => {
    if (members.every((i) => verdicts[i] === before[i])) return [];

    const popVerdicts = members.map((i) => verdicts[i]!);
    const from = popText(members.map((i) => before[i]!));
    const to = popText(popVerdicts);
    if (from === to) return [];

    const upCount = popVerdicts.filter(({ status }) => status === "up").length;
    const counts = `${upCount} of ${members.length} endpoints are up`;
    const reason = popVerdicts.every(({ downFor }) => downFor !== undefined)
      ? popVerdicts[0]!.reason
      : counts;
    return [{ subject: "pop", name, from, to, reason }];
  });
}

/** The status of a POP, or `down for EU` if all its endpoints are down for the same regions. */
function popText(endpoints: readonly EndpointVerdict[]): string {
  const [text, ...others] = new Set(endpoints.map(statusText));
  const isDownRegionally = others.length === 0 && endpoints[0]!.downFor !== undefined;
  return isDownRegionally ? text! : computePopStatus(endpoints.map(({ status }) => status));
}

/**
 * A POP with serving endpoints is up, or degraded if any is down, degraded or draining. Without
 * serving ones it is unknown, down or draining, in this order.
 */
export function computePopStatus(endpoints: readonly HealthStatus[]): HealthStatus {
  const has = (status: HealthStatus): boolean => endpoints.includes(status);
  const isOut = has("down") || has("draining");
  if (has("up") || has("degraded")) return isOut || has("degraded") ? "degraded" : "up";
  if (has("unknown")) return "unknown";
  return has("down") ? "down" : "draining";
}

/**
 * Computes the groups and the plans of every policy of a configuration, for publication. Plans in
 * force are reused where nothing has changed.
 */
export function planAll(
  core: SteeringCore,
  now: number,
  { desired, endpoints, verdicts: judged }: Judged = core,
  regionsOf: (map: string) => readonly Region[] = (map) => core.mapFacts.get(map)!.regions,
): PlanSet {
  const table = createGroups(endpoints);
  const matches = matchRecords(core.policies, desired.policies, regionsOf, table);
  const { groups } = table;

  const verdicts = settledVerdicts(core, endpoints, judged, now);
  const silent = listSilentLoads(core, { endpoints, verdicts });
  // By endpoint: the steps of its weight that its load allows. A server that estimates for the
  // cluster may have sent them.
  const relief =
    core.loads.size === 0
      ? null
      : (findSharedRelief(core, endpoints) ??
        computeReliefSteps(groups, endpoints, core.loads, null, silent));
  const strengths = groups.map((group) =>
    computeGroupStrength(group, endpoints, verdicts, now, relief),
  );

  const { overloadedSince } = core;
  const state = { relief, balance: null, overloadedSince };
  const planned = { endpoints, verdicts, groups, strengths, ...state };

  const changed = compareGroups(core.planned, planned);
  const update = createRecordUpdater(planned, changed, now);
  const hasSameGroups = changed !== null && sameValue(core.planned.groups, groups);
  // `before` is the record in force of a policy with unchanged rules. It keeps its structure if the
  // groups are the same too; otherwise it takes that of `model`.
  const existing = matches.map(({ policy, model, before }) => {
    if (before === undefined) return null;
    return update(hasSameGroups ? before.structure : { ...model, policy }, before);
  });
  // New policies come last, so that they find the plans of all others.
  const records = existing.map((record, i) => record ?? update(matches[i]!.model));

  const balanced = { ...planned, balance: updateBalance(core, planned, records, now) };
  const policies = new Map<string, PolicyRecord>();
  // Applies load sharing to a record. `false`: its shared rows need not be made again for changed
  // strengths.
  const shareRows = createRowSharer(balanced, now, false);
  matches.forEach(({ policy, before }, i) => {
    const record = records[i]!;
    policies.set(policy.id, shareRows(record, record === before ? before : undefined));
  });
  return { policies, planned: balanced };
}

/** The verdicts, indexed as in the published plans. A removed endpoint keeps its last verdict. */
function plannedVerdicts(core: SteeringCore): readonly EndpointVerdict[] {
  const { endpoints, verdicts } = core.planned;
  const serving = servingConfiguration(core);
  if (endpoints === serving.endpoints) return serving.verdicts;

  return endpoints.endpoints.map(({ id }, i) => {
    const servingIndex = serving.endpoints.at.get(id);
    return (
      (servingIndex === undefined ? undefined : serving.verdicts[servingIndex]) ??
      verdicts[i] ??
      VERDICT_UNPROBED
    );
  });
}

function sameVerdict(a: EndpointVerdict | undefined, b: EndpointVerdict): boolean {
  if (a === b) return true;
  return (
    a !== undefined &&
    a.status === b.status &&
    a.v4 === b.v4 &&
    a.v6 === b.v6 &&
    a.phase === b.phase &&
    a.isNew === b.isNew &&
    a.suspect === b.suspect &&
    a.lingers === b.lingers &&
    a.returnMs === b.returnMs &&
    a.upSince === b.upSince &&
    a.endsAt === b.endsAt &&
    sameValue(a.leaving, b.leaving) &&
    a.recoveredAt === b.recoveredAt &&
    a.returnedAt === b.returnedAt &&
    a.forced?.state === b.forced?.state &&
    sameValue(a.downFor, b.downFor)
  );
}

/**
 * Brings the strengths up to date. Returns the groups whose members have other weights or families
 * now, and (`changed`) by group the bits of `classifyChange`.
 */
function updateStrengths(
  core: SteeringCore,
  now: number,
): { readonly groups: readonly GroupChange[]; readonly changed: Uint8Array } {
  const { endpoints, groups, strengths: before } = core.planned;
  const verdicts = settledVerdicts(core, endpoints, plannedVerdicts(core), now);
  const hasNewVerdict = (i: number): boolean =>
    !sameVerdict(core.planned.verdicts[i], verdicts[i]!);
  const relief = updateRelief(core, now);
  // Whether its load allows it another weight than before, be it more or less.
  const isRelieved = (i: number): boolean => relief?.[i] !== core.planned.relief?.[i];
  const hasSameFacts = verdicts === core.planned.verdicts && relief === core.planned.relief;
  const isDue = (group: Group, strength: Strength): boolean =>
    strength.nextStepAt <= now ||
    (!hasSameFacts &&
      group.endpoints.some((endpoint) => hasNewVerdict(endpoint) || isRelieved(endpoint)));

  const changed = new Uint8Array(groups.length);
  const changes: GroupChange[] = [];
  const strengths = groups.map((group, i) => {
    const old = before[i]!;
    if (!isDue(group, old)) return old;
    const next = computeGroupStrength(group, endpoints, verdicts, now, relief);
    changed[i] = classifyChange(old, next);
    if (!sameShares(old, next)) changes.push({ group: i, shares: next.shares });
    return next;
  });

  const isSame = changed.every((change) => change === 0);
  core.planned = { ...core.planned, verdicts, relief, strengths: isSame ? before : strengths };
  return { groups: changes, changed };
}

function sameShares(a: Strength, b: Strength): boolean {
  return a.shares.every(({ ramp, answers }, i) => {
    const other = b.shares[i]!;
    return ramp === other.ramp && answers === other.answers;
  });
}

/** Records the start of an overload, or its end (null). The next tick adjusts the TTLs. */
export function noteOverload(core: SteeringCore, since: number | null): TransitionNote {
  core.overloadedSince = since;
  const note = { subject: "table", name: "queries" } as const;
  return since === null
    ? {
        ...note,
        from: "too many",
        to: "answered in time",
        reason: "no query was dropped recently",
      }
    : {
        ...note,
        from: "answered in time",
        to: "too many",
        reason: "queries are being dropped, so steered answers get longer TTLs",
      };
}

/**
 * Recomputes the strengths and rows that may have changed, and returns the differences. A row is
 * visited only if one of its groups has changed, or its timer is due. So a failed machine costs one
 * group, and a failed POP the regions that it served.
 */
export function replan(
  core: SteeringCore,
  now: number,
): {
  readonly groups: readonly GroupChange[];
  readonly rows: readonly RowChange[];
  readonly notes: readonly TransitionNote[];
} {
  const { groups, changed } = updateStrengths(core, now);
  const { strengths } = core.planned;
  const { overloadedSince } = core;
  const hasOverloadChanged = overloadedSince !== core.planned.overloadedSince;
  const hasChanges = hasOverloadChanged || changed.some((change) => change !== 0);
  if (!hasChanges && isAtRest(core, now)) return { groups, rows: [], notes: [] };

  const update = createRecordUpdater(
    { strengths, overloadedSince },
    hasOverloadChanged ? null : changed,
    now,
  );

  const present = [...core.policies.values()];
  const records = present.map((record) => update(record.structure, record));
  const balance = updateBalance(core, core.planned, records, now);
  const affectsAll = hasChanges || balance !== core.planned.balance;
  core.planned = { ...core.planned, balance, overloadedSince };
  const due = affectsAll ? records : records.filter((record, i) => record !== present[i]);
  return { groups, ...putRecords(core, due, now, hasChanges) };
}

/**
 * True if no timer is due and load sharing is steady. Most ticks end here, without visiting a
 * policy. It caches the earliest timer in `core.planned.nextChangeAt`.
 */
function isAtRest(core: SteeringCore, now: number): boolean {
  const { balance, nextChangeAt } = core.planned;
  // Without a balance, load reports call for one. With a balance, it must still be current.
  if (balance === null ? core.loads.size > 0 : !isBalanceCurrent(core, balance, now)) return false;
  if (nextChangeAt !== undefined) return now < nextChangeAt;

  let next = Number.POSITIVE_INFINITY;
  for (const record of core.policies.values()) next = Math.min(next, record.nextChangeAt);
  core.planned = { ...core.planned, nextChangeAt: next };
  return now < next;
}

/** Recomputes the plans of the policies whose TTLs have changed (retime.ts). */
export function replanRetimed(
  core: SteeringCore,
  now: number,
  retimed: readonly Policy[],
): ReturnType<typeof replan> {
  const update = createRecordUpdater(core.planned, null, now);
  const records = retimed.map((policy) =>
    update({ ...core.policies.get(policy.id)!.structure, policy }),
  );
  return { groups: [], ...putRecords(core, records, now, false) };
}
