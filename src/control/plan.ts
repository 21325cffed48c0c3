// SPDX-License-Identifier: Apache-2.0
/**
 * Computes plans from health: verdicts → rows, and which rows changed.
 *
 * Level, not edge: each time, everything that may have changed is computed from the present state
 * and compared with the previous result. A lost message costs a tick, never correctness.
 */
import { sameValue } from "../base/same-value.ts";
import type { Region } from "../geo/types.ts";
import { agreeOnTracks, speakersOf, targetList } from "../health/agree.ts";
import { alignReports, rememberList } from "../health/recent-lists.ts";
import type { EndpointTargets } from "../health/targets.ts";
import { expireTrack, periodOf, type Track } from "../health/track.ts";
import type { HealthStatus } from "../health/types.ts";
import { type EndpointVerdict, judgeEndpoint, VERDICT_UNPROBED } from "../health/verdict.ts";
import { planStates } from "../layout/plan.ts";
import { isBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { withItsBranches } from "../steer/branches.ts";
import { structuresOf } from "../steer/compose.ts";
import { createGroups, type Group } from "../steer/groups.ts";
import type { PolicyStructure } from "../steer/lines.ts";
import { createPlanner } from "../steer/plans.ts";
import type { RegionBranch, RegionPlan } from "../steer/region-plan.ts";
import { relieve } from "../steer/relief.ts";
import { type Strength, strengthOf } from "../steer/strength.ts";
import {
  balanceOf,
  isBalanced,
  reliefOf,
  sharedRelief,
  shareRows,
  silentLoads,
} from "./balance.ts";
import { delayVerdicts } from "./delays.ts";
import { agreedBefore, forgetEarlierPlaces } from "./earlier.ts";
import type { GroupChange, RowChange, TransitionNote } from "./effect.ts";
import { downForOf, isRoutine, regionText } from "./endpoint-status.ts";
import { followOtherFamily } from "./families.ts";
import { agreeWithFollowed } from "./following.ts";
import { forcedTable, forceVerdicts } from "./forced.ts";
import { handOver } from "./handover.ts";
import { judgePlaces } from "./places.ts";
import { judgeStarts } from "./starts.ts";
import {
  type Judged,
  type PlannedWith,
  type PlanSet,
  type PolicyRecord,
  type SteeringCore,
  served,
} from "./state.ts";
import { judgeUnreached } from "./unreached.ts";

/** Lets leases run out and judges every endpoint again; gives notes on those that turned. */
export function judgeAll(core: SteeringCore, now: number): readonly TransitionNote[] {
  // What a cluster has said holds until it says something else (W1 of following.ts).
  const expiring = core.following === null ? core.tracks : [];
  for (const [key, track] of expiring) {
    const expired: Track = expireTrack(track, now, periodOf(core.probed.get(key)!.probe));
    if (expired !== track) core.tracks.set(key, expired);
  }
  const tracks = tracksOfAll(core, now);
  const wanted = judge(core, core, tracks, now);
  if (core.serving === null) return wanted;
  const { at } = core.serving.endpoints;
  const isOther = ({ subject, name }: TransitionNote) => subject === "endpoint" && !at.has(name);
  return [...judge(core.serving, core, tracks, now), ...wanted.filter(isOther)];
}

/** Whether a target has no outcome yet. */
export function isAwaitingOutcomes({ tracks }: Pick<SteeringCore, "tracks">): boolean {
  for (const { status, provisional, abstained, noVerdict } of tracks.values()) {
    if ((status === "unknown" || provisional) && !abstained && !noVerdict) return true;
  }
  return false;
}

/** first-round of core.ts. */
export function isFirstRound(core: SteeringCore, now: number): boolean {
  if (core.firstRoundBy === null) return false;
  if (now < core.firstRoundBy && isAwaitingOutcomes(core)) return true;
  core.firstRoundBy = null;
  return false;
}

/** What steering goes by. */
function settledVerdicts(
  core: SteeringCore,
  endpoints: Judged["endpoints"],
  judged: readonly EndpointVerdict[],
  now: number,
): readonly EndpointVerdict[] {
  const verdicts = followOtherFamily(endpoints, judged);
  if (!isFirstRound(core, now)) return verdicts;
  const settle = <T>(status: T): T | "unknown" => (status === "up" ? "unknown" : status);
  return verdicts.map((one) => {
    // Nobody probes it, or an operator has decided.
    if (one.upSince === undefined || one.forced !== null) return one;
    return { ...one, status: settle(one.status), v4: settle(one.v4), v6: settle(one.v6) };
  });
}

/** What is believed of targets, by all servers of a cluster together. */
function tracksOfAll(core: SteeringCore, now: number): ReadonlyMap<string, Track> {
  const { tracks, recentLists } = core;
  if (core.vantages === null) {
    agreeWithFollowed(core);
    return tracks;
  }
  const list = rememberList(recentLists, targetList(core.probed));
  const vantages = alignReports(core.vantages, list, recentLists);
  const speakers = speakersOf(list, vantages);
  const before = agreedBefore(core, speakers === null);
  core.agreed = agreeOnTracks(list, tracks, vantages, before, now);
  if (speakers !== null) {
    core.places = speakers.map(({ place }) => place);
    forgetEarlierPlaces(core);
  }
  return believedTracks(core);
}

/** What counts of the tracks: those that the servers have agreed on, or the own ones. */
export function believedTracks({
  agreed,
  tracks,
  vantages,
}: Pick<SteeringCore, "agreed" | "tracks" | "vantages">): ReadonlyMap<string, Track> {
  return vantages === null ? tracks : new Map([...agreed].map(([key, { track }]) => [key, track]));
}

/** The same for the endpoints of one configuration. */
function judge(
  of: Judged,
  core: SteeringCore,
  tracks: ReadonlyMap<string, Track>,
  now: number,
): readonly TransitionNote[] {
  const before = of.verdicts;
  const common = targetsInOrder(of).map((targets) =>
    targets === undefined ? VERDICT_UNPROBED : judgeEndpoint(targets, tracks),
  );
  const placed = judgePlaces(of, core.agreed, core.places, common);
  of.byProbes = judgeStarts(of.endpoints, core.starts, placed, now);
  const forced = forcedTable(of.desired, core.forced, of.drains);
  const delayed = delayVerdicts(of.endpoints, of.byProbes, of.delays, forced, now);
  of.judged = judgeUnreached(of.endpoints, core.unreached, delayed.judged);
  of.delays = delayed.delays;
  const clock = { now, unixOffsetMs: core.unixOffsetMs };
  const after = withEnds(of, handOver(of, forceVerdicts(of, core.forced, clock)));
  of.verdicts = after;
  const notes: TransitionNote[] = [];
  if (before.length !== after.length) return notes;
  of.endpoints.endpoints.forEach(({ id, endpoint }, i) => {
    if (before[i] === after[i]) return;
    const { lingers = 0 } = before[i]!;
    const { reason, lingers: left = 0 } = after[i]!;
    const [from, status] = [statusText(before[i]!), statusText(after[i]!)];
    // Its clients leave later than it went down.
    const to = from === "down" && status === "down" && left < lingers ? "out of service" : status;
    // Endpoints from outside may arrive by the hundred, and would push all else out of the history.
    if (from === to || (endpoint.from && isRoutine(before[i]!, after[i]!))) return;
    notes.push({ subject: "endpoint", name: id, from, to, reason: reason || "probes pass" });
  });
  return notes.length === 0 ? notes : [...notes, ...notePops(of, before)];
}

const ordered = new WeakMap<object, readonly (EndpointTargets | undefined)[]>();

/** By the index of each endpoint. A configuration gets its index and its targets together. */
function targetsInOrder({ endpoints, targets }: Judged): readonly (EndpointTargets | undefined)[] {
  const list =
    ordered.get(targets) ?? endpoints.endpoints.map(({ id }) => targets.endpoints.get(id));
  ordered.set(targets, list);
  return list;
}

/** `up`, `down for EU`. */
function statusText(verdict: EndpointVerdict): string {
  const regions = downForOf(verdict).map(({ region }) => regionText(region));
  return regions.length === 0 ? verdict.status : `down for ${regions.join(", ")}`;
}

/** Sets the end of the schedule for each endpoint in service. */
function withEnds(
  { endpoints, ends }: Judged,
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (ends.size === 0) return verdicts;
  return verdicts.map((verdict, i) => {
    const endsAt = ends.get(endpoints.endpoints[i]!.id);
    return endsAt === undefined || verdict.forced !== null ? verdict : { ...verdict, endsAt };
  });
}

/** One note for a POP, however many of its endpoints have turned. */
function notePops({ endpoints, verdicts }: Judged, before: Judged["verdicts"]): TransitionNote[] {
  const written = endpoints.endpoints
    .keys()
    .filter((i) => endpoints.endpoints[i]!.parent === undefined);
  const places = Map.groupBy(written, (i) => endpoints.endpoints[i]!.pop.id);
  return [...places].flatMap(([name, members]): TransitionNote[] => {
    const own = members.map((i) => verdicts[i]!);
    const from = popText(members.map((i) => before[i]!));
    const to = popText(own);
    if (from === to) return [];
    const up = own.filter(({ status }) => status === "up").length;
    const counts = `${up} of ${members.length} endpoints are up`;
    const reason = own.every(({ downFor }) => downFor !== undefined) ? own[0]!.reason : counts;
    return [{ subject: "pop", name, from, to, reason }];
  });
}

/** The status of a POP; if all its endpoints are down for the same regions, that. */
function popText(endpoints: readonly EndpointVerdict[]): string {
  const [text, ...others] = new Set(endpoints.map(statusText));
  const isDivided = others.length === 0 && endpoints[0]!.downFor !== undefined;
  return isDivided ? text! : popStatus(endpoints.map(({ status }) => status));
}

/** Up if all its endpoints are that are known, degraded if some are not, else what keeps them out. */
export function popStatus(endpoints: readonly HealthStatus[]): HealthStatus {
  const is = (status: HealthStatus): boolean => endpoints.includes(status);
  const isOut = is("down") || is("draining");
  if (is("up") || is("degraded")) return isOut || is("degraded") ? "degraded" : "up";
  if (is("unknown")) return "unknown";
  return is("down") ? "down" : "draining";
}

/** Groups, structure and rows of every policy of a configuration, for publication. */
export function planAll(
  core: SteeringCore,
  now: number,
  { desired, endpoints, verdicts: judged }: Judged = core,
  regionsOf: (map: string) => readonly Region[] = (map) => core.mapFacts.get(map)!.regions,
): PlanSet {
  const table = createGroups(endpoints);
  const structures = structuresOf(desired.policies, regionsOf, table).flatMap(withItsBranches);
  const { groups } = table;
  const verdicts = settledVerdicts(core, endpoints, judged, now);
  const silent = silentLoads(core, { endpoints, verdicts });
  const relief =
    core.loads.size === 0
      ? null
      : (sharedRelief(core, endpoints) ?? relieve(groups, endpoints, core.loads, null, silent));
  const strengths = groups.map((group) => strengthOf(group, endpoints, verdicts, now, relief));
  const { overloadedSince } = core;
  const state = { relief, balance: null, overloadedSince };
  const planned = { endpoints, verdicts, groups, strengths, ...state };
  const known = isPlannedAlike(core.planned, planned) ? core.policies : null;
  const records = structures.map((structure) => {
    const before = known?.get(structure.policy.id);
    if (before !== undefined && isPlanOf(before, structure, now)) return before;
    return planAnew(structure, planned, now);
  });
  const balance = balanceOf(core, planned, records, now);
  const shared = { ...planned, balance };
  const policies = new Map(
    records.map((record) => {
      const { id } = record.structure.policy;
      return [id, shareRows(record, shared, now, known?.get(id), false)];
    }),
  );
  return { policies, planned: shared };
}

/** What plans of all policies depend on is the same: then another TTL makes new plans of one. */
function isPlannedAlike(a: PlannedWith, b: PlannedWith): boolean {
  return (
    a.overloadedSince === b.overloadedSince &&
    sameValue(a.endpoints.pops, b.endpoints.pops) &&
    sameValue(a.endpoints.endpoints, b.endpoints.endpoints) &&
    sameValue(a.groups, b.groups) &&
    sameValue(a.strengths, b.strengths)
  );
}

function isPlanOf(record: PolicyRecord, { policy, regions, named }: PolicyStructure, now: number) {
  const { structure, nextChangeAt } = record;
  return (
    nextChangeAt > now &&
    structure.regions === regions &&
    sameValue(structure.policy, policy) &&
    sameValue(structure.named, named)
  );
}

/** The plans of all regions of a policy. */
function planAnew(
  structure: PolicyStructure,
  { strengths, overloadedSince }: PlannedWith,
  now: number,
): PolicyRecord {
  const plan = createPlanner(structure, strengths, now, overloadedSince);
  const plans = structure.regions.map((_, region) => plan(region));
  return recordOf(structure, plans);
}

function recordOf(structure: PolicyStructure, plans: readonly RegionPlan[]): PolicyRecord {
  const nextChangeAt = plans.reduce(
    (next, row) => Math.min(next, row.nextChangeAt),
    Number.POSITIVE_INFINITY,
  );
  return { structure, plans, rows: plans, moved: null, nextChangeAt };
}

/** Verdicts by the numbers of the policies in force; an endpoint that is gone keeps its last one. */
function plannedVerdicts(core: SteeringCore): readonly EndpointVerdict[] {
  const { endpoints, verdicts } = core.planned;
  const now = served(core);
  if (endpoints === now.endpoints) return now.verdicts;
  return endpoints.endpoints.map(({ id }, i) => {
    const at = now.endpoints.at.get(id);
    return (at === undefined ? undefined : now.verdicts[at]) ?? verdicts[i] ?? VERDICT_UNPROBED;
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

/** What is different of a group: anything, or even in which families and ways it lives. */
const CHANGED = 1;
const LIVES_OTHERWISE = 2;

/** Brings the strengths up to date, and returns the changes of each group. */
function restrengthen(
  core: SteeringCore,
  now: number,
): { readonly groups: readonly GroupChange[]; readonly changed: Uint8Array } {
  const { endpoints, groups, strengths: before } = core.planned;
  const verdicts = settledVerdicts(core, endpoints, plannedVerdicts(core), now);
  const turned = verdicts.map((verdict, i) => !sameVerdict(core.planned.verdicts[i], verdict));
  const relief = reliefOf(core, now);
  const isRelieved = (i: number): boolean => relief?.[i] !== core.planned.relief?.[i];
  const isDue = (group: Group, strength: Strength): boolean =>
    strength.nextStepAt <= now ||
    group.endpoints.some((endpoint) => turned[endpoint]! || isRelieved(endpoint));
  const changed = new Uint8Array(groups.length);
  const changes: GroupChange[] = [];
  const strengths = groups.map((group, i) => {
    const old = before[i]!;
    if (!isDue(group, old)) return old;
    const next = strengthOf(group, endpoints, verdicts, now, relief);
    const lives =
      next.thin === old.thin &&
      next.partlyDown === old.partlyDown &&
      next.serves.every((flags, way) => flags === old.serves[way]) &&
      sameValue(next.absent, old.absent);
    changed[i] = lives ? CHANGED : CHANGED | LIVES_OTHERWISE;
    if (!sameShares(old, next)) changes.push({ group: i, shares: next.shares });
    return next;
  });
  const isSame = changed.every((one) => one === 0);
  core.planned = { ...core.planned, verdicts, relief, strengths: isSame ? before : strengths };
  return { groups: changes, changed };
}

function sameShares(a: Strength, b: Strength): boolean {
  return a.shares.every(({ ramp, answers }, i) => {
    const other = b.shares[i]!;
    return ramp === other.ramp && answers === other.answers;
  });
}

/** Takes in that the server is overloaded since then, or not (null); the TTLs follow with the next plans. */
export function noteOverload(core: SteeringCore, since: number | null): TransitionNote {
  core.overloadedSince = since;
  const about = { subject: "table", name: "queries" } as const;
  return since === null
    ? { ...about, from: "too many", to: "answered in time", reason: "none was dropped for a while" }
    : { ...about, from: "answered in time", to: "too many", reason: "some are dropped: TTLs grow" };
}

/**
 * Computes the strengths and rows that facts or time may have changed; gives what differs. A row is
 * looked at only if a group that it depends on has changed, or its own time has come: the death of a
 * machine costs one group, that of a POP the regions that it served.
 */
export function replan(
  core: SteeringCore,
  now: number,
): {
  readonly groups: readonly GroupChange[];
  readonly rows: readonly RowChange[];
  readonly notes: readonly TransitionNote[];
} {
  const { groups, changed } = restrengthen(core, now);
  const { strengths } = core.planned;
  const { overloadedSince } = core;
  const isOtherwise = overloadedSince !== core.planned.overloadedSince;
  const anything = isOtherwise || changed.some((one) => one !== 0);
  if (!anything && isAtRest(core, now)) return { groups, rows: [], notes: [] };
  const isDue = ({ considered, gates, nextChangeAt }: RegionPlan): boolean =>
    isOtherwise ||
    nextChangeAt <= now ||
    considered.some((group) => changed[group] !== 0) ||
    gates.some((group) => (changed[group]! & LIVES_OTHERWISE) !== 0);
  const present = [...core.policies.values()];
  const records = present.map((record) => {
    if (!anything && record.nextChangeAt > now) return record;
    const { structure } = record;
    const plan = createPlanner(structure, strengths, now, overloadedSince);
    const plans = record.plans.map((old, region) => (isDue(old) ? plan(region) : old));
    const isSame = plans.every((one, region) => one === record.plans[region]);
    const next = recordOf(structure, isSame ? record.plans : plans);
    return { ...next, rows: record.rows };
  });
  const balance = balanceOf(core, core.planned, records, now);
  const isAll = anything || balance !== core.planned.balance;
  core.planned = { ...core.planned, balance, overloadedSince };
  const due = isAll ? records : records.filter((record, i) => record !== present[i]);
  return { groups, ...putRecords(core, due, now, anything) };
}

/** Neither time nor a balance can change a plan. Most ticks end here, and look at no policy. */
function isAtRest(core: SteeringCore, now: number): boolean {
  const { balance, nextChangeAt } = core.planned;
  if (balance === null ? core.loads.size > 0 : !isBalanced(core, balance, now)) return false;
  if (nextChangeAt !== undefined) return now < nextChangeAt;
  let next = Number.POSITIVE_INFINITY;
  for (const record of core.policies.values()) next = Math.min(next, record.nextChangeAt);
  core.planned = { ...core.planned, nextChangeAt: next };
  return now < next;
}

/** Plans these policies anew for their other TTLs (retime.ts), and looks at no other. */
export function retime(
  core: SteeringCore,
  now: number,
  retimed: readonly Policy[],
): ReturnType<typeof replan> {
  const records = retimed.map((policy) => {
    const structure = { ...core.policies.get(policy.id)!.structure, policy };
    return planAnew(structure, core.planned, now);
  });
  return { groups: [], ...putRecords(core, records, now, false) };
}

/** Puts records with new plans in the place of the old ones. `isTurned`: strengths are others. */
function putRecords(
  core: SteeringCore,
  records: readonly PolicyRecord[],
  now: number,
  isTurned: boolean,
): { readonly rows: readonly RowChange[]; readonly notes: readonly TransitionNote[] } {
  const changes: RowChange[] = [];
  const notes: TransitionNote[] = [];
  core.planned = { ...core.planned, nextChangeAt: undefined };
  for (const record of records) {
    const { id } = record.structure.policy;
    const before = core.policies.get(id)!;
    const next = shareRows(record, core.planned, now, before, isTurned);
    if (next === before) continue;
    let turned = false;
    next.rows.forEach((content, region) => {
      const old = before.rows[region]!;
      if (old === content || sameRow(old, content)) return;
      changes.push({ policy: id, region, content });
      turned ||= old.state !== content.state;
    });
    if (turned && !isBranch(id)) notes.push(...noteOf(core, id, before.rows, next.rows));
    core.policies.set(id, next);
  }
  return { rows: changes, notes };
}

/** planStates, the worst last. */
const BY_SEVERITY: readonly number[] = [
  planStates.NORMAL,
  planStates.RECOVERING,
  planStates.DEGRADED,
  planStates.ALL_DOWN,
];

/**
 * A policy is as well as the worst of its regions. An outage turns one region after the other; that
 * is one event for its operator.
 */
function noteOf(
  core: SteeringCore,
  name: string,
  before: readonly RegionPlan[],
  after: readonly RegionPlan[],
): TransitionNote[] {
  const worstOf = (rows: readonly RegionPlan[]): number =>
    rows.reduce((worst, { state }) => Math.max(worst, BY_SEVERITY.indexOf(state)), 0);
  const [old, worst] = [worstOf(before), worstOf(after)];
  if (old === worst) return [];
  const [from, to] = [stateText(BY_SEVERITY[old]!), stateText(BY_SEVERITY[worst]!)];
  const rows = after.filter(({ state }) => state === BY_SEVERITY[worst]);
  const where = worst === 0 ? "" : `${rows.length} of ${after.length} regions: `;
  return [{ subject: "policy", name, from, to, reason: where + reasonOf(core, rows[0]!) }];
}

/** Endpoints that a reason names. */
const NAMED_MAX = 5;

/** Which endpoints that concern the region are not up, for the log. */
function reasonOf({ planned }: SteeringCore, { considered }: RegionPlan): string {
  const { endpoints, verdicts, groups } = planned;
  const concerned = new Set(considered.flatMap((group) => groups[group]!.endpoints));
  const parts = [...concerned].flatMap((endpoint) => {
    const { status, reason } = verdicts[endpoint]!;
    return status === "up" ? [] : [`${endpoints.endpoints[endpoint]!.id} ${status}: ${reason}`];
  });
  if (parts.length === 0) return "all endpoints are up";
  const more = parts.length - NAMED_MAX;
  return `${parts.slice(0, NAMED_MAX).join("; ")}${more > 0 ? `; and ${more} more` : ""}`;
}

function stateText(state: number): string {
  const found = Object.entries(planStates).find(([, value]) => value === state);
  return (found?.[0] ?? "?").toLowerCase().replaceAll("_", "-");
}

function sameRow(a: RegionPlan, b: RegionPlan): boolean {
  if (a.ttlSecs !== b.ttlSecs || a.state !== b.state || a.by !== b.by) return false;
  if (a.entries.length !== b.entries.length) return false;
  const isSame = ({ weight, families }: RegionBranch, i: number): boolean =>
    weight === b.branches?.[i]?.weight && families === b.branches[i].families;
  if (a.branches?.every(isSame) === false) return false;
  return a.entries.every(({ group, families, part }, i) => {
    const other = b.entries[i]!;
    return group === other.group && families === other.families && part === other.part;
  });
}
