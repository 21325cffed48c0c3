// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the load of an endpoint from its reports. A "figure" is a number as it was reported, a
 * "gauge" the accepted and smoothed value of one number, and a "track" all state of one endpoint's
 * reports. An endpoint may report further "resources", such as memory, each with a load and a
 * capacity.
 *
 * Clients are distributed by these numbers, so a wrong one does harm: a machine that seems idle
 * gets all clients, and one that seems full gets none. A value that cannot be a load is rejected
 * with a reason, and the last valid one is used until it is too old. Then the load is unknown,
 * which is not zero.
 *
 * Invariants
 *   L1  Without a report the load is unknown. Only an accepted report gives a number.
 *   L2  A jump, a number that is at least JUMP_RATIO times the last, is accepted only when it was
 *       seen JUMP_COUNT times in a row: a changed unit or an extra digit must not move all clients
 *       at once. A last number below 1 counts as 1 here, otherwise an idle machine could never get
 *       any load.
 *   L3  A number is forgotten LEASE_INTERVALS intervals after it was accepted.
 *   L4  For a counter, the growth per second is used. A counter that is smaller than before was
 *       reset, and gives no value until the next report.
 *   L5  A draining endpoint stays draining until a report ends the drain, because drained machines
 *       are usually switched off next.
 *
 * The load is smoothed by the time Δt that passed, like the RTT of probes (track.ts). With the
 * report x, λ = LOAD_LAMBDA and T = SMOOTHING_MS: s ← s·λ^(Δt/T) + x·(1 − λ^(Δt/T)).
 */

import {
  acceptIntoGauge,
  forget,
  type Gauge,
  HELD_MS,
  type LoadRefusal,
  readFigure,
} from "./gauge.ts";
import type { Figure, LoadQuery, LoadReading } from "./types.ts";

/** The load of an endpoint as steering uses it. Both numbers have the same unit. */
export interface LoadFact {
  readonly load: number;
  /** The configured capacity, or else the reported one. 0 if it is unknown. */
  readonly capacity: number;
  /** The same for further resources whose use is known, each in its own unit. */
  readonly resources?: Readonly<Record<string, Pick<LoadFact, "load" | "capacity">>> | undefined;
}

/** The latest reports of a load, not smoothed. */
export interface LoadTrend {
  /** The last report. */
  readonly latest: number;
  /** The lowest report of the last HELD_MS, so that a short peak does not count. */
  readonly held: number;
  /** The number has not changed for STILL_MS and STILL_COUNT reports. */
  readonly isStill: boolean;
  readonly resources?: Readonly<Record<string, LoadTrend>>;
}

/** The state of the reports of one load target. */
export interface LoadTrack {
  /** `waiting` means that no number has been accepted yet, and none is overdue. */
  readonly status: "waiting" | "known" | "unknown";
  /** When the status began. */
  readonly since: number;
  readonly load: Gauge;
  readonly capacity: Gauge;
  /** The last value of a counter, from which the next rate is computed (L4). */
  readonly counter: { readonly value: number; readonly at: number } | null;
  readonly draining: boolean;
  /**
   * If a follower has passed on the report that last changed `draining`: the name of that follower.
   */
  readonly drainFollower?: string | undefined;
  /** When a load was last accepted, even if it has expired since. Absent if none ever was. */
  readonly knownAt?: number;
  /** By name: further resources. They do not change the status. */
  readonly resources?: Readonly<Record<string, LoadTrack>>;
}

/**
 * What is read from the reports of a target, and how often they come. `load` and `capacity` are the
 * names of the numbers in a report, and `rate` says that the load is a counter.
 */
export interface LoadRule extends Pick<LoadQuery, "load" | "rate" | "capacity" | "resources"> {
  readonly intervalMs: number;
}

/** A load is "still" once it has been the same number for this time and in this many reports. */
const STILL_MS = 30_000;
const STILL_COUNT = 4;

const LEASE_INTERVALS = 3;
/** Clocks of two machines may differ by this much. Milliseconds. */
const CLOCKS_DIFFER_MS = 60_000;

const NO_REPORT_YET: LoadRefusal = { cause: "waiting", reason: "no report yet" };

export function newLoadTrack(now: number): LoadTrack {
  const none: Gauge = { value: null, seenAt: null, refusal: NO_REPORT_YET, jump: null };
  return {
    status: "waiting",
    since: now,
    load: none,
    capacity: none,
    counter: null,
    draining: false,
  };
}

/** A new track that goes on from numbers that were accepted before a restart. */
export function resumeLoad(track: LoadTrack, fact: LoadFact, now: number): LoadTrack {
  const gauge = (value: number): Gauge => ({ value, seenAt: now, refusal: null, jump: null });
  const capacity = fact.capacity > 0 ? gauge(fact.capacity) : track.capacity;
  const resources = mapResources(fact.resources, (amount) =>
    resumeLoad(newLoadTrack(now), amount, now),
  );
  return { ...track, status: "known", since: now, load: gauge(fact.load), capacity, ...resources };
}

/**
 * Maps each resource, and returns the field `resources` to be spread. It is empty without input.
 * Resources that give null are left out.
 */
export function mapResources<T, R>(
  resources: Readonly<Record<string, T>> | undefined,
  make: (resource: T, name: string) => R | null,
): { readonly resources?: Readonly<Record<string, R>> } {
  if (resources === undefined) return {};
  const made = Object.entries(resources).map(
    ([name, resource]) => [name, make(resource, name)] as const,
  );
  return {
    resources: Object.fromEntries(made.filter(([, result]) => result !== null)) as Record<
      string,
      R
    >,
  };
}

/** Folds one reading into a track. Readings older than the last one are ignored. */
export function observeLoad(track: LoadTrack, reading: LoadReading, rule: LoadRule): LoadTrack {
  const { at, figures, reason } = reading;
  // Compare with the times of the last accepted number and of the last value of a counter.
  if (Math.max(track.load.seenAt ?? at, track.counter?.at ?? at) > at) return track;
  if (figures === null) return refuse(track, { cause: "unanswered", reason });

  const { draining } = figures;
  const outdated = refuseAge(figures.ageMs, rule);
  if (outdated !== null) return refuse(track, outdated);

  const { load, counter } = readLoad(track, figures.load, at, rule);
  const next = {
    ...track,
    load,
    counter,
    draining,
    ...(draining !== track.draining && { drainFollower: reading.passedDrain?.follower }),
    ...(load.seenAt !== null && { knownAt: load.seenAt }),
    capacity: readCapacity(track, figures, at, rule),
    /**
     * Each further resource has a track of its own, and is read like a load. A number that the
     * report lacks is null.
     */
    ...mapResources(rule.resources, (resourceRule, name) => {
      const resourceFigures = {
        load: null,
        capacity: null,
        ...figures.resources?.[name],
        draining,
        ageMs: null,
      };
      const before = track.resources?.[name] ?? newLoadTrack(at);
      return observeLoad(
        before,
        { ...reading, figures: resourceFigures },
        { ...resourceRule, intervalMs: rule.intervalMs },
      );
    }),
  };

  // The first accepted value makes the load known. Only its expiry makes it unknown again.
  return load.value === null || track.status === "known"
    ? next
    : { ...next, status: "known", since: at };
}

/** Returns the track at `now`. Numbers that have not been renewed in time become unknown (L3). */
export function expireLoad(track: LoadTrack, now: number, intervalMs: number): LoadTrack {
  const next = expireGauges(track, now, intervalMs);
  const expire = (resource: LoadTrack): LoadTrack => expireGauges(resource, now, intervalMs);
  // Keep the object if no further resource has expired.
  if (
    track.resources === undefined ||
    Object.values(track.resources).every((resource) => expire(resource) === resource)
  )
    return next;
  return { ...next, ...mapResources(track.resources, expire) };
}

function expireGauges(track: LoadTrack, now: number, intervalMs: number): LoadTrack {
  const endOf = (at: number): number => at + LEASE_INTERVALS * intervalMs;
  const isExpired = ({ value, seenAt }: Gauge): boolean => value !== null && endOf(seenAt!) < now;

  // A waiting track becomes unknown after the same time, but only if a reading has come. Without
  // any, it is the prober that is late, as at a start, and not the endpoint.
  const wasAsked = track.load.refusal !== NO_REPORT_YET;
  const isLate = track.status === "waiting" && wasAsked && endOf(track.since) < now;
  if (!isExpired(track.load) && !isExpired(track.capacity) && !isLate) return track;

  const load = isExpired(track.load) ? forget(track.load) : track.load;
  const capacity = isExpired(track.capacity) ? forget(track.capacity) : track.capacity;
  const becomesUnknown = isLate || (track.status === "known" && load.value === null);
  return { ...track, load, capacity, ...(becomesUnknown ? { status: "unknown", since: now } : {}) };
}

/** Null if the load is unknown. `capacity` is that of the configuration, 0 for none. */
export function readLoadFact(
  track: LoadTrack,
  capacity: number,
  capacities?: Readonly<Record<string, number>>,
): LoadFact | null {
  const { value } = track.load;
  if (value === null) return null;
  return {
    load: value,
    capacity: capacity > 0 ? capacity : (track.capacity.value ?? 0),
    ...mapResources(track.resources, (resource, name) =>
      readLoadFact(resource, capacities?.[name] ?? 0),
    ),
  };
}

/** Null if the load is unknown, or has not been reported since a restart. */
export function readLoadTrend(track: LoadTrack): LoadTrend | null {
  const { value, recent, same, seenAt } = track.load;
  if (value === null || recent === undefined || same === undefined) return null;
  const least = Math.min(...recent.map((report) => report.value));
  return {
    latest: recent.at(-1)!.value,
    /**
     * Until the reports span HELD_MS, the smoothed load counts too, so that a peak in the first
     * report does not count as lasting.
     */
    held: seenAt! - recent[0]!.at >= HELD_MS ? least : Math.min(least, value),
    isStill: same.count >= STILL_COUNT && seenAt! - same.since >= STILL_MS,
    ...mapResources(track.resources, readLoadTrend),
  };
}

function refuse(track: LoadTrack, refusal: LoadRefusal): LoadTrack {
  const { load, capacity } = track;
  return { ...track, load: { ...load, refusal }, capacity: { ...capacity, refusal } };
}

/**
 * Refuses a report whose own time is too old or in the future. `ageMs` is null if it gives no time.
 */
function refuseAge(ageMs: number | null, { intervalMs }: LoadRule): LoadRefusal | null {
  if (ageMs === null) return null;
  const secs = Math.round(Math.abs(ageMs) / 1000);
  if (ageMs > LEASE_INTERVALS * intervalMs + CLOCKS_DIFFER_MS) {
    return { cause: "outdated", reason: `the report is ${secs} seconds old` };
  }
  if (ageMs >= -CLOCKS_DIFFER_MS) return null;
  const reason = `the report has a time ${secs} seconds in the future: compare the clocks`;
  return { cause: "outdated", reason };
}

/** Reads the load of a report. For a counter it is the growth per second (L4). */
function readLoad(
  track: LoadTrack,
  figure: Figure,
  at: number,
  rule: LoadRule,
): Pick<LoadTrack, "load" | "counter"> {
  const { load, counter } = track;
  const read = readFigure(figure, rule.load);
  if (typeof read !== "number") return { load: { ...load, refusal: read }, counter };
  // `true` marks the value as a load, which is smoothed.
  if (!rule.rate) return { load: acceptIntoGauge(load, read, at, true), counter: null };

  const next = { value: read, at };
  const wait = (reason: string) => {
    const refusal: LoadRefusal = { cause: "waiting", reason };
    return { load: { ...load, refusal }, counter: next };
  };

  if (counter === null) return wait("waiting for a second value of the counter");
  if (read < counter.value) return wait("the counter was reset");
  const secs = (at - counter.at) / 1000;
  if (secs === 0) return { load, counter };
  return { load: acceptIntoGauge(load, (read - counter.value) / secs, at, true), counter: next };
}

function readCapacity(
  { capacity }: LoadTrack,
  figures: { readonly capacity: Figure },
  at: number,
  rule: LoadRule,
): Gauge {
  // A missing capacity is no fault if the configuration names none.
  if (figures.capacity === null && rule.capacity === "") return { ...capacity, refusal: null };
  const read = readFigure(figures.capacity, rule.capacity || "capacity");
  if (typeof read !== "number") return { ...capacity, refusal: read };
  return acceptIntoGauge(capacity, read, at, false);
}
