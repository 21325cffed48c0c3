// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the load of an endpoint from its reports.
 *
 * Clients are distributed by these numbers, so a wrong one does harm: a machine that seems idle
 * gets all clients, and one that seems full gets none. A value that cannot be a load is rejected
 * with a reason, and the last valid one is used until it is too old. Then the load is unknown,
 * which is not zero.
 *
 * Invariants
 *   L1  Without a report the load is unknown. Only an accepted report gives a number.
 *   L2  A number that is JUMP_RATIO times the last or more is accepted when it was seen JUMP_COUNT
 *       times in a row: a changed unit or an extra digit must not move all clients at once. Numbers
 *       below 1 count as 1 here, otherwise an idle machine could never get any load.
 *   L3  A number is forgotten LEASE_INTERVALS intervals after it was accepted.
 *   L4  For a counter, the growth per second is used. A counter that is smaller than before was
 *       reset, and gives no value until the next report.
 *   L5  A draining endpoint stays draining until a report says otherwise, because drained machines
 *       are usually switched off next.
 *
 * Smoothed by the time that passed, as the RTT of probes (track.ts): s ← s·λ^(Δt/T) + x·(1 − λ^(Δt/T)).
 */
import type { Figure, LoadQuery, LoadReading } from "./types.ts";

/** What steering gets to know of an endpoint. Both numbers have the same unit. */
export interface LoadFact {
  readonly load: number;
  /** What it can take: of the configuration, else as it reports; 0 if unknown. */
  readonly capacity: number;
  /** The same for further resources whose use is known, each in its own unit. */
  readonly resources?: Readonly<Record<string, Pick<LoadFact, "load" | "capacity">>> | undefined;
}

/** The latest reports of a load, not smoothed. */
export interface LoadTrend {
  readonly latest: number;
  /** The least of those that span HELD_MS: more than a short peak. */
  readonly held: number;
  /** The number has not changed for STILL_MS and STILL_COUNT reports. */
  readonly isStill: boolean;
  readonly resources?: Readonly<Record<string, LoadTrend>>;
}

/** Kinds of reasons why there is no number, for metrics. */
const loadCauses = ["waiting", "unanswered", "missing", "invalid", "outdated", "jump"] as const;

/**
 * waiting: no second value of a counter, or no report yet. unanswered: no usable answer. missing: the
 * answer does not have the number. invalid: it is none. outdated: it is from too long ago. jump: L2.
 */
export type LoadCause = (typeof loadCauses)[number];

/** Why a number was not accepted. */
export interface LoadRefusal {
  readonly cause: LoadCause;
  readonly reason: string;
}

/** What is believed of one number. */
export interface Gauge {
  /** Null: unknown. */
  readonly value: number | null;
  /** When a number was last accepted. */
  readonly seenAt: number | null;
  /** Of the last report; null if it was accepted. */
  readonly refusal: LoadRefusal | null;
  /** L2: a number that is not believed yet, and how often it was seen. */
  readonly jump: { readonly value: number; readonly count: number } | null;
  /** Of a load: the reports that span HELD_MS, the oldest first. */
  readonly recent?: readonly { readonly value: number; readonly at: number }[];
  /** Of a load: since when it is the same number, and in how many reports. */
  readonly same?: { readonly since: number; readonly count: number };
}

/** What is believed of one target. */
export interface LoadTrack {
  /** waiting: nothing has come, and it is not late yet. */
  readonly status: "waiting" | "known" | "unknown";
  /** When the status began. */
  readonly since: number;
  readonly load: Gauge;
  readonly capacity: Gauge;
  /** L4: the last value of a counter. */
  readonly counter: { readonly value: number; readonly at: number } | null;
  readonly draining: boolean;
  /** The follower that has passed on the report that last changed `draining`. */
  readonly drainFollower?: string | undefined;
  /** When a load was last accepted, also if it is forgotten by now; not given: never. */
  readonly knownAt?: number;
  /** By name: further resources. They do not change the status. */
  readonly resources?: Readonly<Record<string, LoadTrack>>;
}

/** How a target is asked. */
export interface LoadRule extends Pick<LoadQuery, "load" | "rate" | "capacity" | "resources"> {
  readonly intervalMs: number;
}

/** λ of the smoothing for each SMOOTHING_MS: a time constant of 31 s. */
const LOAD_LAMBDA = 0.85;
const SMOOTHING_MS = 5000;
/** Two reports at the usual interval, even if the second is a little early. */
const HELD_MS = 4000;
const RECENT_MAX = 64;
const STILL_MS = 30_000;
const STILL_COUNT = 4;
const JUMP_RATIO = 1000;
const JUMP_COUNT = 3;
const LEASE_INTERVALS = 3;
/** Clocks of two machines may differ by this much. Milliseconds. */
const CLOCKS_DIFFER_MS = 60_000;
/** A petabit per second; whatever is counted, more is a mistake. */
const LOAD_MAX = 1e15;
/** Characters of a text that is quoted in a reason. */
const QUOTED_MAX = 40;

const FIRST: LoadRefusal = { cause: "waiting", reason: "no report yet" };

export function newLoadTrack(now: number): LoadTrack {
  const none: Gauge = { value: null, seenAt: null, refusal: FIRST, jump: null };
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
  const resources = byResource(fact.resources, (one) => resumeLoad(newLoadTrack(now), one, now));
  return { ...track, status: "known", since: now, load: gauge(fact.load), capacity, ...resources };
}

/** As a field to be spread; none if `of` is not given. Resources that give null are left out. */
export function byResource<T, R>(
  of: Readonly<Record<string, T>> | undefined,
  make: (one: T, name: string) => R | null,
): { readonly resources?: Readonly<Record<string, R>> } {
  if (of === undefined) return {};
  const made = Object.entries(of).map(([name, one]) => [name, make(one, name)] as const);
  return {
    resources: Object.fromEntries(made.filter(([, one]) => one !== null)) as Record<string, R>,
  };
}

/** Folds one reading into a track. Readings older than the last one are ignored. */
export function observeLoad(track: LoadTrack, reading: LoadReading, rule: LoadRule): LoadTrack {
  const { at, figures, reason } = reading;
  if (Math.max(track.load.seenAt ?? at, track.counter?.at ?? at) > at) return track;
  if (figures === null) return refuse(track, { cause: "unanswered", reason });
  const { draining } = figures;
  const outdated = refuseAge(figures.ageMs, rule);
  if (outdated !== null) return refuse(track, outdated);
  const { load, counter } = loadOf(track, figures.load, at, rule);
  const next = {
    ...track,
    load,
    counter,
    draining,
    ...(draining !== track.draining && { drainFollower: reading.passedDrain?.follower }),
    ...(load.seenAt !== null && { knownAt: load.seenAt }),
    capacity: capacityOf(track, figures, at, rule),
    ...byResource(rule.resources, (own, name) => {
      const found = {
        load: null,
        capacity: null,
        ...figures.resources?.[name],
        draining,
        ageMs: null,
      };
      const before = track.resources?.[name] ?? newLoadTrack(at);
      return observeLoad(
        before,
        { ...reading, figures: found },
        { ...own, intervalMs: rule.intervalMs },
      );
    }),
  };
  // An old value is known until its lease ends.
  return load.value === null || track.status === "known"
    ? next
    : { ...next, status: "known", since: at };
}

/** The track as it stands at `now`: numbers whose lease has run out are unknown (L3). */
export function expireLoad(track: LoadTrack, now: number, intervalMs: number): LoadTrack {
  const next = expireOwn(track, now, intervalMs);
  const expire = (one: LoadTrack): LoadTrack => expireOwn(one, now, intervalMs);
  if (
    track.resources === undefined ||
    Object.values(track.resources).every((one) => expire(one) === one)
  )
    return next;
  return { ...next, ...byResource(track.resources, expire) };
}

function expireOwn(track: LoadTrack, now: number, intervalMs: number): LoadTrack {
  const endOf = (at: number): number => at + LEASE_INTERVALS * intervalMs;
  const isOver = ({ value, seenAt }: Gauge): boolean => value !== null && endOf(seenAt!) < now;
  // While nothing has come at all it is the prober that is late, as at a start.
  const wasAsked = track.load.refusal !== FIRST;
  const isLate = track.status === "waiting" && wasAsked && endOf(track.since) < now;
  if (!isOver(track.load) && !isOver(track.capacity) && !isLate) return track;
  const load = isOver(track.load) ? forget(track.load) : track.load;
  const capacity = isOver(track.capacity) ? forget(track.capacity) : track.capacity;
  const ends = isLate || (track.status === "known" && load.value === null);
  return { ...track, load, capacity, ...(ends ? { status: "unknown", since: now } : {}) };
}

/** Null if the load is unknown. `capacity` is that of the configuration, 0 for none. */
export function factOf(
  track: LoadTrack,
  capacity: number,
  capacities?: Readonly<Record<string, number>>,
): LoadFact | null {
  const { value } = track.load;
  if (value === null) return null;
  return {
    load: value,
    capacity: capacity > 0 ? capacity : (track.capacity.value ?? 0),
    ...byResource(track.resources, (one, name) => factOf(one, capacities?.[name] ?? 0)),
  };
}

/** Null if the load is unknown, or has not been reported since a restart. */
export function trendOf(track: LoadTrack): LoadTrend | null {
  const { value, recent, same, seenAt } = track.load;
  if (value === null || recent === undefined || same === undefined) return null;
  const least = Math.min(...recent.map((one) => one.value));
  return {
    latest: recent.at(-1)!.value,
    held: seenAt! - recent[0]!.at >= HELD_MS ? least : Math.min(least, value),
    isStill: same.count >= STILL_COUNT && seenAt! - same.since >= STILL_MS,
    ...byResource(track.resources, trendOf),
  };
}

function withReport({ recent = [], same }: Gauge, value: number, at: number) {
  const first = recent.findLastIndex((one) => at - one.at >= HELD_MS);
  const isSame = same !== undefined && recent.at(-1)!.value === value;
  return {
    // Reports may be pushed at any rate.
    recent: [...recent.slice(Math.max(0, first, recent.length - RECENT_MAX)), { value, at }],
    same: isSame ? { since: same.since, count: same.count + 1 } : { since: at, count: 1 },
  };
}

function forget(gauge: Gauge): Gauge {
  const refusal = gauge.refusal ?? { cause: "unanswered", reason: "no recent report" };
  return { value: null, seenAt: null, refusal, jump: null };
}

function refuse(track: LoadTrack, refusal: LoadRefusal): LoadTrack {
  const { load, capacity } = track;
  return { ...track, load: { ...load, refusal }, capacity: { ...capacity, refusal } };
}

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

/** L4 */
function loadOf(
  track: LoadTrack,
  figure: Figure,
  at: number,
  rule: LoadRule,
): Pick<LoadTrack, "load" | "counter"> {
  const { load, counter } = track;
  const read = readFigure(figure, rule.load);
  if (typeof read !== "number") return { load: { ...load, refusal: read }, counter };
  if (!rule.rate) return { load: accept(load, read, at, true), counter: null };
  const next = { value: read, at };
  const wait = (reason: string) => {
    const refusal: LoadRefusal = { cause: "waiting", reason };
    return { load: { ...load, refusal }, counter: next };
  };
  if (counter === null) return wait("waiting for a second value of the counter");
  if (read < counter.value) return wait("the counter was reset");
  const secs = (at - counter.at) / 1000;
  if (secs === 0) return { load, counter };
  return { load: accept(load, (read - counter.value) / secs, at, true), counter: next };
}

function capacityOf(
  { capacity }: LoadTrack,
  figures: { readonly capacity: Figure },
  at: number,
  rule: LoadRule,
): Gauge {
  // Nobody has promised one.
  if (figures.capacity === null && rule.capacity === "") return { ...capacity, refusal: null };
  const read = readFigure(figures.capacity, rule.capacity || "capacity");
  if (typeof read !== "number") return { ...capacity, refusal: read };
  return accept(capacity, read, at, false);
}

function readFigure(figure: Figure, name: string): number | LoadRefusal {
  const invalid = (reason: string): LoadRefusal => ({ cause: "invalid", reason });
  if (figure === null) return { cause: "missing", reason: `the report has no ${name}` };
  if (typeof figure === "string") {
    const isPlain = /^[ -~]*$/.test(figure) && figure.length <= QUOTED_MAX;
    return invalid(`${name} is ${isPlain ? JSON.stringify(figure) : "a text"} and not a number`);
  }
  if (Number.isNaN(figure)) return invalid(`${name} is not a number`);
  if (figure < 0) return invalid(`${name} is negative`);
  // A counter may be larger: what counts is its growth.
  return Number.isFinite(figure) ? figure : invalid(`${name} is infinite`);
}

/** L2 */
function accept(gauge: Gauge, value: number, at: number, smooth: boolean): Gauge {
  if (value > LOAD_MAX) {
    return { ...gauge, refusal: { cause: "invalid", reason: `${value} is implausibly large` } };
  }
  const { value: last, seenAt, jump } = gauge;
  const accepted = (next: number): Gauge => ({
    value: next,
    seenAt: at,
    refusal: null,
    jump: null,
    ...(smooth && withReport(gauge, value, at)),
  });
  if (last === null || seenAt === null) return accepted(value);
  if (value >= JUMP_RATIO * Math.max(1, last)) {
    const isAgain =
      jump !== null && value < jump.value * JUMP_RATIO && value > jump.value / JUMP_RATIO;
    const count = isAgain ? jump.count + 1 : 1;
    if (count === JUMP_COUNT) return accepted(value);
    const times = Math.round(value / Math.max(1, last));
    const reason = `${value} is ${times} times the last value, and is accepted once it is seen ${JUMP_COUNT} times`;
    return { ...gauge, refusal: { cause: "jump", reason }, jump: { value, count } };
  }
  if (!smooth) return accepted(value);
  const keep = LOAD_LAMBDA ** ((at - seenAt) / SMOOTHING_MS);
  return accepted(last * keep + value * (1 - keep));
}
