// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers followers, so that one that has lost its connection is named, and does not just vanish from
 * the list.
 */
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import { refusesAsOlder } from "../fixed-texts.ts";

/** After that it counts as removed for good. Milliseconds. */
export const REMEMBERED_MS = 24 * 3600 * 1000;
export const REMEMBERED_MAX = 10_000;

export const byTime = (a: AbsentFollower, b: AbsentFollower): number =>
  a.seenAt < b.seenAt ? -1 : 1;

export interface Absences {
  /** These are connected now, or were until a moment ago. */
  seen(statuses: readonly FollowerStatus[]): void;
  /** Those that were seen, here or by others, and are not `present`. Sorted by name. */
  absent(present: readonly FollowerStatus[]): readonly AbsentFollower[];
  /** Those that other servers miss, which may be lost themselves. */
  learn(others: readonly AbsentFollower[]): void;
  knows(follower: Pick<FollowerStatus, "name">): boolean;
}

function toAbsent(status: FollowerStatus, seenAt: string): AbsentFollower {
  const { name, follows, revision } = status;
  const reasons = status.reasons.filter(refusesAsOlder);
  const signedUntil = status.report?.signedUntil;
  return {
    name,
    follows,
    revision,
    seenAt,
    ...(reasons.length > 0 && { reasons }),
    ...(signedUntil !== undefined && { signedUntil }),
  };
}

/** `saved`: those from before the start. */
export function createAbsences(
  isRemoved: (name: string) => boolean = () => false,
  saved: readonly AbsentFollower[] = [],
): Absences {
  /** By name; the latest last. */
  const known = new Map(saved.toSorted(byTime).map((one) => [one.name, one]));
  return {
    learn(others) {
      for (const one of others) {
        const isLater = one.seenAt > (known.get(one.name)?.seenAt ?? "");
        if (isLater && (known.size < REMEMBERED_MAX || known.has(one.name)))
          known.set(one.name, one);
      }
    },
    knows: ({ name }) => known.has(name),
    seen(statuses) {
      const seenAt = new Date().toISOString();
      for (const status of statuses) {
        known.delete(status.name);
        known.set(status.name, toAbsent(status, seenAt));
      }
      for (const name of known.keys()) {
        if (known.size <= REMEMBERED_MAX) break;
        known.delete(name);
      }
    },
    absent(present) {
      const oldest = new Date(Date.now() - REMEMBERED_MS).toISOString();
      const connected = new Set(present.map(({ name }) => name));
      return [...known.values()]
        .filter(({ name, seenAt }) => seenAt > oldest && !isRemoved(name) && !connected.has(name))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
    },
  };
}
