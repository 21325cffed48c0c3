// SPDX-License-Identifier: Apache-2.0
/**
 * The events that `stepSteering` (core.ts) takes. Every event carries the time as `now`, in
 * milliseconds on a monotonic clock, because the core has no clock.
 */

import type { EndpointDelays } from "../health/delay.ts";
import type { LoadReading, Outcome, Vantages } from "../health/types.ts";
import type { ForcedState } from "../health/verdict.ts";
import type { DesiredState, Policy } from "../resource/types.ts";
import type { EarlierTarget } from "./earlier.ts";
import type { Recalled } from "./learned.ts";
import type {
  Followed,
  GatheredAnswers,
  MapFacts,
  MeasuredLatencies,
  SavedSteering,
  SharedEstimate,
} from "./state.ts";
import type { Unreached } from "./unreached.ts";

/** The state that the previous server process has saved. Only the first `wanted` event uses it. */
export interface Restored {
  /** The configuration and regions of the saved table, if its rows may be planned in place. */
  readonly saved?: SavedSteering | null;
  /** The saved health of probe targets. */
  readonly earlier?: readonly EarlierTarget[];
  /** The saved statuses, loads, shares and scores. */
  readonly recalled?: Recalled | null;
}

/**
 * A new configuration, whose endpoints are to be probed and judged. Its plans are made at
 * `prepare`.
 */
export interface Wanted extends Restored {
  readonly kind: "wanted";
  readonly now: number;
  readonly state: DesiredState;
  /** By endpoint: when it goes out of service by its schedule (listPlannedEnds of src/steering/resource/periods.ts). */
  readonly ends: ReadonlyMap<string, number>;
  /**
   * `structure` if the change needs a new table. Otherwise the policies in which only TTLs have
   * changed.
   */
  readonly change: "structure" | readonly Policy[];
}

/** Makes the plans of the wanted configuration, while the old ones stay in force. */
export interface Prepare {
  readonly kind: "prepare";
  readonly now: number;
  /** The maps that differ from `core.mapFacts`. */
  readonly maps: ReadonlyMap<string, MapFacts>;
}

/** The prepared plans take the place of those in force, or are dropped. */
export interface PreparedEnded {
  readonly kind: "commit" | "abort";
  readonly now: number;
}

/** The states that operators have forced by commands: the whole list, with each subject once. */
export interface Forced {
  readonly kind: "forced";
  readonly now: number;
  readonly states: readonly ForcedState[];
  /** UNIX time at `now`. Gradual drains are scheduled in UNIX time, so they need it to begin. */
  readonly unixMs: number;
  /**
   * The reason to log for states that have ended. Null logs nothing, as when only the clock was
   * set.
   */
  readonly why: string | null;
}

/**
 * The failover and failback delays of endpoints were restored after a restart, or changed by a
 * command.
 */
export interface DelaysChanged {
  readonly kind: "delays";
  readonly now: number;
  readonly delays: ReadonlyMap<string, EndpointDelays>;
}

/** The probe results of the other servers of the cluster. Null if this server judges alone. */
export interface VantagesReported {
  readonly kind: "vantages";
  readonly now: number;
  readonly vantages: Vantages | null;
}

/**
 * An update from the cluster that this server follows. Null when it has just begun to follow one.
 */
export interface FollowedUpdate {
  readonly kind: "followed";
  readonly now: number;
  readonly followed: Followed | null;
}

/** The complete list of what browsers in single regions cannot reach. */
export interface UnreachedChanged {
  readonly kind: "unreached";
  readonly now: number;
  readonly unreached: readonly Unreached[];
}

/** Rounds of probes have ended. */
export interface ProbeReported {
  readonly kind: "probe-reported";
  readonly now: number;
  readonly outcomes: readonly Outcome[];
}

/** Endpoints were asked for their load. */
export interface LoadReported {
  readonly kind: "load-reported";
  readonly now: number;
  readonly readings: readonly LoadReading[];
}

/**
 * Sent every few seconds: the total answers of each policy since its counters were allocated, by
 * run of adjacent regions.
 */
export interface AnswersCounted {
  readonly kind: "answers-counted";
  readonly now: number;
  readonly answers: ReadonlyMap<string, Float64Array>;
}

/** The answer counts of the other servers of the cluster. Null if none are known. */
export interface AnswersGathered {
  readonly kind: "answers-gathered";
  readonly now: number;
  readonly gathered: GatheredAnswers | null;
}

/** Another server has estimated the demand. Null if this server should estimate by itself. */
export interface EstimateShared {
  readonly kind: "estimate-shared";
  readonly now: number;
  readonly estimate: SharedEstimate | null;
}

/** The operator's strategies have scored all regions. The keys are those of `scoreKey`. */
export interface RegionsScored {
  readonly kind: "scored";
  readonly now: number;
  readonly scores: ReadonlyMap<string, number | null>;
}

/** The complete set of measured latencies, by source. */
export interface LatenciesMeasured {
  readonly kind: "latencies-measured";
  readonly now: number;
  readonly latencies: MeasuredLatencies;
}

/** The server has had more queries than it can answer since `since`. Null when that has ended. */
export interface Overloaded {
  readonly kind: "overloaded";
  readonly now: number;
  readonly since: number | null;
}

/** Time has passed: old outcomes and loads expire, and the plans are brought up to date. */
export interface Tick {
  readonly kind: "tick";
  readonly now: number;
}

export type SteeringEvent =
  | Wanted
  | Prepare
  | PreparedEnded
  | Forced
  | DelaysChanged
  | ProbeReported
  | UnreachedChanged
  | VantagesReported
  | FollowedUpdate
  | LoadReported
  | AnswersCounted
  | AnswersGathered
  | EstimateShared
  | RegionsScored
  | LatenciesMeasured
  | Overloaded
  | Tick;
