// SPDX-License-Identifier: Apache-2.0
/**
 * The status of followers: servers that copy the configuration and the health of endpoints from a
 * cluster, and answer queries, but are not members of it.
 */
import type { ClusterDocument } from "./documents.ts";
import type { ServerSyncStatus } from "./served.ts";

export interface FollowerStatus extends ServerSyncStatus {
  readonly name: string;
  /** The server that it is connected to. */
  readonly follows: string;
  /** The last revision that it has served completely; 0 for none since its start. */
  readonly revision: number;
  /** When it began to serve that revision, in milliseconds of UNIX time. */
  readonly sinceMs: number;
  /** The generation (generation.ts) of the last health table that it has accepted; "" for none. */
  readonly generation: string;
  /** Why it does not serve the latest revision, and what it refuses. */
  readonly reasons: readonly string[];
}

export type FollowerDocument = NonNullable<ClusterDocument["subscribers"]>[number];

/** A follower that cannot be reached. */
export type AbsentFollower = NonNullable<ClusterDocument["absentSubscribers"]>[number];

/** The server that a follower follows. */
export type FollowingDocument = NonNullable<ClusterDocument["following"]>;
