// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which server of a cluster writes the result of a discovery lookup to the store.
 *
 * Normally the leader looks up and writes. Another member acts as a stand-in for single lookups
 * that fail on the leader. A server that does not receive the cluster's rows looks up for itself.
 */

import type { StoredLookup } from "../../state/store/lookup-rows.ts";
import type { Watch } from "../../steering/discovery/watch.ts";

/** A single server also counts as `leader`. */
export type Duty = "leader" | "member" | "follower" | "alone";

/** A lookup that has failed for so long, or has no rows, is tried by the other servers. Milliseconds. */
export const STAND_IN_AFTER_MS = 10_000;
/**
 * A stand-in rewrites the head row of its lookup at this interval, and counts as gone after three
 * intervals. Milliseconds.
 */
export const STAND_IN_RENEWAL_MS = 30_000;

type Head = Pick<StoredLookup, "state" | "writer" | "isForeign">;

export interface Self {
  readonly name: string;
  readonly duty: Duty;
  /** UNIX time in milliseconds. */
  readonly nowMs: number;
}

/** Whether the store shows that no server makes this lookup successfully. */
export const needsHelp = (stored: Head | undefined): boolean =>
  stored === undefined || stored.state.failure !== undefined;

/** Whether the server `name` wrote this lookup as a stand-in. */
export const standsIn = (stored: Head | undefined, name: string): boolean =>
  stored?.writer.isStandIn === true && stored.writer.by === name;

/**
 * Whether this server may store its result. A leader whose lookup fails does not overwrite a
 * stand-in that is still active.
 */
export function mayWrite(
  { name, duty, nowMs }: Self,
  { state, hasReported }: Pick<Watch, "state" | "hasReported">,
  stored: Head | undefined,
): boolean {
  if (!hasReported || stored?.isForeign) return false;

  const works = state.failure === undefined;
  if (duty === "member") return standsIn(stored, name) || (works && needsHelp(stored));
  if (duty !== "leader") return false;

  if (works || !stored?.writer.isStandIn || stored.writer.by === name) return true;
  return Math.abs(nowMs - stored.writer.atMs) > 3 * STAND_IN_RENEWAL_MS;
}
