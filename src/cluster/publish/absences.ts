// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers the followers that have been connected, so that one that has lost its connection is
 * listed as absent instead of vanishing from the list.
 */
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";

/** After this time, an absent follower is forgotten. */
export const REMEMBERED_MS = 24 * 3600 * 1000;
export const REMEMBERED_MAX = 10_000;

export const byTime = (a: AbsentFollower, b: AbsentFollower): number =>
  a.seenAt < b.seenAt ? -1 : 1;

export interface Absences {
  /** Records followers that are connected, or were until a moment ago. */
  seen(statuses: readonly FollowerStatus[]): void;
  /**
   * Lists the followers that this or another server has seen, and that are not `present`. Sorted by
   * name.
   */
  absent(present: readonly FollowerStatus[]): readonly AbsentFollower[];
  /** Adopts the absent followers of other servers, because those servers may fail too. */
  learn(others: readonly AbsentFollower[]): void;
  knows(follower: Pick<FollowerStatus, "name">): boolean;
}

function toAbsent(status: FollowerStatus, seenAt: string): AbsentFollower {
  const { name, follows, revision, refusal } = status;
  const signedUntil = status.report?.signedUntil;
  return {
    name,
    follows,
    revision,
    seenAt,
    ...(refusal?.isOlder && { reasons: [refusal.reason] }),
    ...(signedUntil !== undefined && { signedUntil }),
  };
}

/** `saved` lists the followers from before this server's start. */
export function createAbsences(
  isRemoved: (name: string) => boolean = () => false,
  saved: readonly AbsentFollower[] = [],
): Absences {
  /** By name; the latest last. */
  const known = new Map(saved.toSorted(byTime).map((follower) => [follower.name, follower]));

  return {
    learn(others) {
      for (const follower of others) {
        const isLater = follower.seenAt > (known.get(follower.name)?.seenAt ?? "");
        if (isLater && (known.size < REMEMBERED_MAX || known.has(follower.name)))
          known.set(follower.name, follower);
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
