// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the table of load reports: which endpoints are polled, which reports are accepted, and
 * which changes are logged. A "target" is one request for load, which several endpoints may share,
 * and its "track" is the state of its reports. A "fact" is the accepted load and capacity of an
 * endpoint.
 *
 * `facts` contains an endpoint only while its load is known, so an unknown load cannot be mistaken
 * for zero. It is brought up to date with each report and each tick.
 *
 * One cause often ends the reports of all endpoints: a renamed metric, a lost token. A note for each of
 * ten thousand endpoints would push everything else out of the list of transitions, so after the first
 * ones of a minute only their number is noted.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { LoadRefusal } from "../health/gauge.ts";
import {
  expireLoad,
  type LoadFact,
  type LoadTrack,
  type LoadTrend,
  mapResources,
  newLoadTrack,
  observeLoad,
  readLoadFact,
  readLoadTrend,
  resumeLoad,
} from "../health/load.ts";
import { type LoadPlan, planLoads } from "../health/load-targets.ts";
import type { LoadReading, ProbedConfiguration } from "../health/types.ts";
import type { TransitionNote } from "./effect.ts";

/** A mutable record with one owner, the step function. */
export interface LoadTable {
  /** The targets, and which endpoint uses which. */
  plan: LoadPlan;
  /** By key of the target: the endpoints that share its answer. */
  users: ReadonlyMap<string, readonly string[]>;
  /** By key of the target. */
  readonly tracks: Map<string, LoadTrack>;
  /** By `pool/endpoint`: known loads. */
  readonly facts: Map<string, LoadFact>;
  /**
   * The last known load of each endpoint, so that a machine with a silent agent keeps its capacity.
   */
  readonly lastFacts: Map<string, LoadFact>;
  /** The latest reports of each endpoint, not smoothed. */
  readonly trends: Map<string, LoadTrend>;
  /** On a follower: the last loads from its cluster that it could read, and when they arrived. */
  followed: { readonly facts: ReadonlyMap<string, LoadFact>; readonly at: number } | null;
  /** Endpoints that want no new clients. */
  readonly draining: Set<string>;
  /** How many changes were logged since `minuteAt`, and (`unnoted`) how many were only counted. */
  noted: number;
  unnoted: number;
  minuteAt: number;
}

/** The most notes about single endpoints in a minute. */
export const NOTES_MAX = 20;
const MINUTE_MS = 60_000;

export function createLoadTable(): LoadTable {
  return {
    plan: planLoads([]),
    users: new Map(),
    tracks: new Map(),
    facts: new Map(),
    lastFacts: new Map(),
    trends: new Map(),
    followed: null,
    draining: new Set(),
    noted: 0,
    unnoted: 0,
    minuteAt: Number.NEGATIVE_INFINITY,
  };
}

/**
 * The load of an endpoint for status output, and why a report was refused. Null if it is not
 * polled.
 */
export function describeEndpointLoad(
  { plan, tracks, facts }: LoadTable,
  id: string,
): { readonly fact: LoadFact | null; readonly refusal: LoadRefusal | null } | null {
  const use = plan.endpoints.get(id);
  if (use === undefined) return null;
  const track = tracks.get(use.key ?? "");
  if (track === undefined) return { fact: null, refusal: NO_ADDRESS };

  const { load, capacity } = track;
  // A refused capacity matters only if none is configured.
  const refusal = load.refusal ?? (use.capacity > 0 ? null : capacity.refusal);
  return { fact: facts.get(id) ?? null, refusal };
}

/** The follower through which the agent of an endpoint has last begun or ended a drain. */
export function findDrainFollower({ plan, tracks }: LoadTable, id: string): string | undefined {
  return tracks.get(plan.endpoints.get(id)?.key ?? "")?.drainFollower;
}

/** Lists the further resources of an endpoint, including those whose use is unknown. */
export function listEndpointResources({ plan, tracks, facts }: LoadTable, id: string) {
  const key = plan.endpoints.get(id)?.key ?? "";
  return Object.keys(plan.targets.get(key)?.load?.resources ?? {}).map((name) => {
    const fact = facts.get(id)?.resources?.[name] ?? null;
    const refusal = tracks.get(key)?.resources?.[name]?.load.refusal ?? null;
    return { name, fact, refusal };
  });
}

const NO_ADDRESS: LoadRefusal = {
  cause: "unanswered",
  reason: "the endpoint has no address: add probeAddress",
};

/** Sets the targets to those of these configurations, and forgets what was known of all others. */
export function setLoadTargets(
  table: LoadTable,
  configurations: readonly ProbedConfiguration[],
  now: number,
): void {
  const plan = planLoads(configurations);
  if (
    sameEntries(plan.endpoints, table.plan.endpoints) &&
    sameEntries(plan.targets, table.plan.targets)
  )
    return;

  const users = new Map<string, string[]>([...plan.targets.keys()].map((key) => [key, []]));
  for (const [id, { key }] of plan.endpoints) if (key !== null) users.get(key)!.push(id);
  table.plan = plan;
  table.users = users;

  for (const key of table.tracks.keys()) if (!users.has(key)) table.tracks.delete(key);
  table.facts.clear();
  table.trends.clear();
  for (const id of table.lastFacts.keys()) if (!plan.endpoints.has(id)) table.lastFacts.delete(id);

  const drained = new Set(table.draining);
  table.draining.clear();
  for (const key of users.keys()) {
    // A drained machine stays drained when the request for its load is changed.
    const draining = users.get(key)!.some((id) => drained.has(id));
    const track = table.tracks.get(key) ?? { ...newLoadTrack(now), draining };
    table.tracks.set(key, track);
    putFacts(table, key, track);
  }
}

/** The order must be equal too, since servers number endpoints by it. */
function sameEntries<T>(a: ReadonlyMap<string, T>, b: ReadonlyMap<string, T>): boolean {
  return a.size === b.size && sameValue([...a], [...b]);
}

/**
 * Resets the polled targets when a follower starts or stops polling by itself. Their old reports
 * would otherwise expire as failures.
 */
export function forgetAskedLoads({ plan, tracks, trends, users }: LoadTable, now: number): void {
  for (const [key, { load }] of plan.targets) {
    if (load?.format === "push") continue;
    tracks.set(key, newLoadTrack(now));
    for (const id of users.get(key)!) trends.delete(id);
  }
}

/** The last load of an endpoint, saved for the next server process. */
export interface LearnedLoad extends LoadFact {
  readonly endpoint: string;
  /** The report has not expired. */
  readonly isKnown: boolean;
  /** Key of the target that has reported it. Null if it came from a cluster, or is not known. */
  readonly target: string | null;
}

export function listLearnedLoads(table: LoadTable): readonly LearnedLoad[] {
  const { plan, tracks, facts, lastFacts } = table;
  return [...new Map([...lastFacts, ...facts])].map(([endpoint, fact]) => {
    const key = plan.endpoints.get(endpoint)?.key ?? "";
    const target = tracks.get(key)?.status === "known" ? key : null;
    return { endpoint, ...fact, isKnown: facts.has(endpoint), target };
  });
}

/**
 * Restores the loads saved before a restart. `now` is null if they are too old to count as known.
 */
export function recallLoads(
  table: LoadTable,
  learned: { readonly loads: readonly LearnedLoad[]; readonly draining: readonly string[] },
  now: number | null,
): void {
  const { plan, tracks } = table;
  const updateTrack = (key: string, update: (track: LoadTrack) => LoadTrack): void => {
    tracks.set(key, update(tracks.get(key)!));
    putFacts(table, key, tracks.get(key)!);
  };

  for (const endpoint of learned.draining) {
    const key = plan.endpoints.get(endpoint)?.key ?? null;
    if (key !== null) updateTrack(key, (track) => ({ ...track, draining: true }));
  }

  for (const { endpoint, isKnown, target, ...fact } of learned.loads) {
    const use = plan.endpoints.get(endpoint);
    if (use === undefined) continue;
    table.lastFacts.set(endpoint, fact);
    if (!isKnown || now === null) continue;

    // A configured capacity must not be restored as a reported one.
    const reported = {
      load: fact.load,
      capacity: use.capacity > 0 ? 0 : fact.capacity,
      ...mapResources(fact.resources, (amount, name) =>
        use.capacities?.[name] ? { ...amount, capacity: 0 } : amount,
      ),
    };
    // A load without a target came from a cluster, and is restored as it is. One from the same
    // target resumes its track. One from a target that has changed is dropped.
    if (target === null) table.facts.set(endpoint, fact);
    else if (target === use.key) updateTrack(target, (track) => resumeLoad(track, reported, now));
  }
}

export function reportLoads(
  table: LoadTable,
  readings: readonly LoadReading[],
  now: number,
): readonly TransitionNote[] {
  const notes: TransitionNote[] = [];
  for (const reading of readings) {
    const before = table.tracks.get(reading.key);
    const target = table.plan.targets.get(reading.key);
    // The target was removed in the meantime.
    if (before === undefined || target?.load === undefined) continue;

    const { intervalMs } = target.probe;
    const after = observeLoad(before, reading, { ...target.load, intervalMs });
    notes.push(...putTrack(table, reading.key, before, after, now));
  }
  return notes;
}

/** Expires old reports, and logs the number of changes that were not logged singly. */
export function ageLoads(table: LoadTable, now: number): readonly TransitionNote[] {
  const notes: TransitionNote[] = [];
  for (const [id, fact] of table.facts) table.lastFacts.set(id, fact);
  for (const [key, before] of table.tracks) {
    const after = expireLoad(before, now, table.plan.targets.get(key)!.probe.intervalMs);
    if (after !== before) notes.push(...putTrack(table, key, before, after, now));
  }

  if (table.unnoted > 0 && now >= table.minuteAt + MINUTE_MS) {
    const to = `${table.unnoted} more changes`;
    const reason = "too many loads became known or unknown within a minute to list them all";
    notes.push({ subject: "load", name: "endpoints", from: "", to, reason });
    table.unnoted = 0;
  }
  return notes;
}

/** Stores a track, and returns notes if its load has become known or unknown. */
function putTrack(
  table: LoadTable,
  key: string,
  before: LoadTrack,
  after: LoadTrack,
  now: number,
): readonly TransitionNote[] {
  table.tracks.set(key, after);
  putFacts(table, key, after);

  const { status: from } = before;
  const { status: to } = after;
  // The arrival of the first report is not logged.
  if (from === to || (from === "waiting" && to === "known")) return [];

  if (now >= table.minuteAt + MINUTE_MS) {
    table.minuteAt = now;
    table.noted = 0;
  }

  const reason = to === "known" ? "its reports are accepted" : after.load.refusal!.reason;
  return table.users.get(key)!.flatMap((name): TransitionNote[] => {
    if (table.noted === NOTES_MAX) {
      table.unnoted += 1;
      return [];
    }
    table.noted += 1;
    return [{ subject: "load", name, from, to, reason }];
  });
}

/**
 * Copies the state of a track to the facts, trends and drains of all endpoints that share its
 * target.
 */
function putFacts(table: LoadTable, key: string, track: LoadTrack): void {
  const { plan, users, facts, trends, draining } = table;
  const trend = readLoadTrend(track);
  for (const id of users.get(key)!) {
    if (trend === null) trends.delete(id);
    else trends.set(id, trend);
    if (track.draining) draining.add(id);
    else draining.delete(id);
    const { capacity, capacities } = plan.endpoints.get(id)!;
    const fact = readLoadFact(track, capacity, capacities);
    if (fact === null) facts.delete(id);
    else facts.set(id, fact);
  }
}
