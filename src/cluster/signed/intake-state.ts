// SPDX-License-Identifier: Apache-2.0
/**
 * The state of the intake of signed zones, and its time limits. The words and the invariants T1 to
 * T4 are in intake.ts.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { FetchesOptions } from "./fetch-job.ts";
import type { Fetches } from "./fetches.ts";
import type { Cursor, Stamp } from "./messages.ts";

export interface IntakeOptions extends Omit<FetchesOptions, "isAwaited" | "onFailure" | "onDone"> {
  readonly log: Pick<Log, "info" | "warn">;
  /** For tests. */
  readonly pause?: (ms: number) => Promise<void>;
}

/** Milliseconds. */
export const TIMES = {
  /** The pause before a failed request is repeated. */
  again: 300,
  /** A failure is reported after this time. A follower finds another server sooner. */
  failing: 5000,
  /** A zone that the core waits for gets a fault after this time (T2). */
  awaited: 10_000,
  /** A source that lags is reported after this time. Signing millions of records takes tens of seconds. */
  behind: 60_000,
  /** The shortest and the longest pause between switches of the source (T3). */
  switchMin: 10_000,
  switchMax: 300_000,
  /** The next page of offers waits this long for the downloads of the last, so that it gathers more changes. */
  fetching: 250,
};

export interface IntakeState extends IntakeOptions {
  readonly pause: (ms: number) => Promise<void>;
  readonly fetches: Fetches;
  /** The position in the source's list of changes, after which offers are requested. */
  cursor: Cursor;
  /** The zones that the core has asked for, by apex (T1). */
  readonly awaited: Map<string, Awaited>;
  /** The stamp that all zones should reach next. */
  goal: Goal;
  /** The current failure of each of the two kinds of request. */
  readonly failures: Map<"offers" | "pieces", Failure>;
  /** The trouble that the source has reported of itself, and the revision that it had then. */
  sourceTrouble: string;
  sourceRevision: number;
  /** The earliest time of the next switch to another source, and the switches in a row (T3). */
  nextSwitch: { readonly at: number; readonly count: number } | null;
  /**
   * By apex: the earliest time at which the basis of the zone is requested again. The basis is the
   * data against which changes of the zone are prepared.
   */
  readonly basesAsked: Map<string, number>;
  /** The zone whose fault makes the core refuse the new steering (T2). */
  refusal: { readonly apex: string; readonly fault: Fault } | null;
  /** The trouble at the last tick, so that only its start and its end are logged. */
  loggedTrouble: string;
  isClosed: boolean;
}

interface Failure {
  /** "" if the server answers again, but has sent nothing new yet. */
  reason: string;
  readonly since: number;
}

/** A stamp to reach, and when it was set. */
export interface Goal extends Stamp {
  readonly since: number;
}

export interface Awaited extends Goal {
  /**
   * True for a zone of the table that was saved by the last run. The core does not wait for it, but
   * it must be offered too.
   */
  readonly isSaved: boolean;
  /** When the source first reached the stamp of this goal. */
  reachedAt?: number;
  /** The reason of the fault that the zone was given; "" for none. */
  reason: string;
  /** True if that reason names a cause, instead of only stating that the zone is late. */
  hasCause: boolean;
}

export const reaches = (stamp: Stamp, goal: Stamp): boolean =>
  stamp.revision >= goal.revision && stamp.version >= goal.version;
