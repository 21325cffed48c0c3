// SPDX-License-Identifier: Apache-2.0
/**
 * Followers: servers that follow a cluster without being a part of it. They take its configuration
 * and what it believes of endpoints, and only answer.
 */
import type { ClusterDocument } from "./documents.ts";
import type { Standing } from "./served.ts";

/** What a follower reports of itself. */
export interface FollowerStatus extends Standing {
  /** Only in what a follower sends of itself; not given by earlier versions. */
  readonly answersSurveys?: true;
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
export type FollowerDocument = NonNullable<ClusterDocument["subscribers"]>[number];

/** A follower that cannot be reached. */
export type AbsentFollower = NonNullable<ClusterDocument["absentSubscribers"]>[number];

/** The server that a follower follows. */
export type FollowingDocument = NonNullable<ClusterDocument["following"]>;
