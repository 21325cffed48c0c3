// SPDX-License-Identifier: Apache-2.0
/**
 * Subscribers: servers that follow a cluster without being a part of it. They take its configuration
 * and what it believes of endpoints, and only answer.
 */
import type { Standing } from "./served.ts";

/** What a subscriber reports of itself. */
export interface FollowerStatus extends Standing {
  readonly name: string;
  /** The server that it is connected to. */
  readonly follows: string;
  /** The last revision that it has served whole; 0 for none since its start. */
  readonly revision: number;
  /** Since when; milliseconds of UNIX time. */
  readonly sinceMs: number;
  /** Of the last table of health that it has accepted; "" for none. */
  readonly generation: string;
  /** Why it does not serve the latest revision, and what it refuses. */
  readonly reasons: readonly string[];
}

/** The same for operators. */
export interface FollowerDocument extends Omit<FollowerStatus, "sinceMs"> {
  /** ISO 8601. */
  readonly since: string;
}

/** A subscriber that cannot be reached. */
export interface AbsentFollower extends Pick<FollowerStatus, "name" | "follows" | "revision"> {
  /** When it was seen last; ISO 8601. */
  readonly seenAt: string;
}

/** Whom a subscriber follows. */
export interface FollowingDocument {
  /** Null while it has no connection. */
  readonly server: string | null;
  /** Of the last table of health that it has accepted; "" for none. */
  readonly generation: string;
  /** How old that is; null for none. */
  readonly ageSecs: number | null;
  /** Failures that the cluster reports and this server does not believe yet (guard.ts). */
  readonly doubted: number;
  /** Messages that were refused since the start, and why the last one was; "" if it was not. */
  readonly refused: number;
  readonly refusal: string;
  /** The last revision that it has served whole; not given by earlier versions. */
  readonly inForce?: number | undefined;
  /** Why it does not serve the latest one that it has. */
  readonly reasons?: readonly string[] | undefined;
  readonly report?: Standing["report"];
}
