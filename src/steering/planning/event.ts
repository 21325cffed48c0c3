// SPDX-License-Identifier: Apache-2.0
/** What can happen to health and plans. Every event carries the time; the core has no clock. */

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

/** What a start knows from the server before it. Only the first state takes it. */
export interface Restored {
  /** What the table in force steers by, if its rows may be planned in place. */
  readonly saved?: SavedSteering | null;
  /** What that server has remembered of targets. */
  readonly earlier?: readonly EarlierTarget[];
  /** What it has learned. */
  readonly recalled?: Recalled | null;
}

/** These endpoints are to be probed and judged. Their plans come with `prepare`. */
export interface Wanted extends Restored {
  readonly kind: "wanted";
  readonly now: number;
  readonly state: DesiredState;
  /** By endpoint: when it goes out of service by its schedule (plannedEnds of src/steering/resource/periods.ts). */
  readonly ends: ReadonlyMap<string, number>;
  /** `structure`: it needs a publication. Otherwise the policies that only have other TTLs. */
  readonly change: "structure" | readonly Policy[];
}

/** Makes the plans of what is wanted, beside those in force. */
export interface Prepare {
  readonly kind: "prepare";
  readonly now: number;
  /** Those that differ from `mapFacts`. */
  readonly maps: ReadonlyMap<string, MapFacts>;
}

/** The prepared plans take the place of those in force, or are dropped. */
export interface PreparedEnded {
  readonly kind: "commit" | "abort";
  readonly now: number;
}

/** What operators force by verbs: the whole list, each subject once. */
export interface Forced {
  readonly kind: "forced";
  readonly now: number;
  readonly states: readonly ForcedState[];
  /** UNIX time at `now`: without it no gradual drain would ever begin. */
  readonly unixMs: number;
  /** Why states that are gone have ended; null if nothing is to be noted: the clock was set. */
  readonly why: string | null;
}

/** What is remembered of endpoints of pools with delays: kept by a server before, or changed by a verb. */
export interface DelaysChanged {
  readonly kind: "delays";
  readonly now: number;
  readonly delays: ReadonlyMap<string, EndpointDelays>;
}

/** What the other servers of the cluster believe of endpoints; null: this one judges alone. */
export interface VantagesReported {
  readonly kind: "vantages";
  readonly now: number;
  readonly vantages: Vantages | null;
}

/** An update from the cluster that this server follows; null: it has begun to follow one. */
export interface FollowedUpdate {
  readonly kind: "followed";
  readonly now: number;
  readonly followed: Followed | null;
}

/** All that the browsers of single regions cannot reach. */
export interface UnreachedChanged {
  readonly kind: "unreached";
  readonly now: number;
  readonly unreached: readonly Unreached[];
}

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

/** Answers since the policy's words were taken, by run of neighbouring regions; every few seconds. */
export interface AnswersCounted {
  readonly kind: "answers-counted";
  readonly now: number;
  readonly answers: ReadonlyMap<string, Float64Array>;
}

/** What the other servers of the cluster have answered; null: nothing is known. */
export interface AnswersGathered {
  readonly kind: "answers-gathered";
  readonly now: number;
  readonly gathered: GatheredAnswers | null;
}

/** Another server has estimated the demand; null: this one goes on by itself. */
export interface EstimateShared {
  readonly kind: "estimate-shared";
  readonly now: number;
  readonly estimate: SharedEstimate | null;
}

/** The operator's own strategies have scored all regions: by scoreKey. */
export interface RegionsScored {
  readonly kind: "scored";
  readonly now: number;
  readonly scores: ReadonlyMap<string, number | null>;
}

/** Latencies that were measured: all of them, by source. */
export interface LatenciesMeasured {
  readonly kind: "latencies-measured";
  readonly now: number;
  readonly latencies: MeasuredLatencies;
}

/** The server gets more queries than it can answer since then, or no longer (null). */
export interface Overloaded {
  readonly kind: "overloaded";
  readonly now: number;
  readonly since: number | null;
}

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
