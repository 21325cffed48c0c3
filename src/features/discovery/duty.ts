// SPDX-License-Identifier: Apache-2.0
/**
 * Which server looks up, and which one writes.
 *
 * The leader does both. Another server of the cluster stands in for single lookups that the leader
 * cannot make. A server that does not get the cluster's rows looks up for itself.
 */

import type { StoredLookup } from "../../state/store/lookup-rows.ts";
import type { Watch } from "../../steering/discovery/watch.ts";

/** `leader`: also a single server. */
export type Duty = "leader" | "member" | "follower" | "alone";

/** A lookup that has failed for so long, or has no rows, is tried by the other servers. Milliseconds. */
export const STAND_IN_AFTER_MS = 10_000;
/** A stand-in writes its head so often, and counts as gone after three times as long. Milliseconds. */
export const STAND_IN_RENEWAL_MS = 30_000;

type Head = Pick<StoredLookup, "state" | "writer" | "isForeign">;

export interface Self {
  readonly name: string;
  readonly duty: Duty;
  /** UNIX time in milliseconds. */
  readonly nowMs: number;
}

/** The rows show that nobody makes this lookup with success. */
export const needsHelp = (stored: Head | undefined): boolean =>
  stored === undefined || stored.state.failure !== undefined;

export const standsIn = (stored: Head | undefined, name: string): boolean =>
  stored?.writer.isStandIn === true && stored.writer.by === name;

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
