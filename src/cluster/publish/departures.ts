// SPDX-License-Identifier: Apache-2.0
/**
 * Followers that have left this server and have not appeared at another one. Each change names them as
 * absent. The lists of other servers are large, so they are fetched only while somebody is missing.
 */
import type { AbsentFollower } from "../../state/revision/followers.ts";
import { byTime, REMEMBERED_MAX, REMEMBERED_MS } from "./absences.ts";
import { absentFollower, type Exception, UNREACHABLE } from "./follower-progress.ts";

/** A follower that has changed its server is known there within so many searches, this far apart. Milliseconds. */
const MOVE_MS = 1000;
const SEARCHES = 10;
/** At a start the other servers may be starting too. */
const FIRST_SEARCHES = 60;
/** Between two searches that changes of the store cause. */
const AGAIN_MS = 5000;

type Named = readonly { readonly name: string }[];

export interface Departures {
  left(followers: Named): void;
  /** At the start: those from before it count as having left when they were last seen. */
  expect(followers: readonly AbsentFollower[]): void;
  found(followers: Named): void;
  /** Asks the other servers, unless that was done a moment ago. */
  search(): void;
  absent(): readonly Exception[];
}

/** `everywhere` gives the followers of all servers, this one too. */
export function createDepartures(
  everywhere: () => Promise<Named>,
  onChange: () => void,
  isRemoved: (name: string) => boolean = () => false,
): Departures {
  /** By name: when it left. The latest last. */
  const gone = new Map<string, number>();
  let searchedAt = Number.NEGATIVE_INFINITY;
  let isDue = false;
  let searchesLeft = 0;
  const found = (followers: Named): void => {
    const before = gone.size;
    for (const { name } of followers) gone.delete(name);
    if (gone.size < before) onChange();
  };
  const search = (): void => {
    searchedAt = performance.now();
    if (gone.size > 0) everywhere().then(found, () => {});
  };
  const searchLater = (): void => {
    isDue = searchesLeft > 0 && gone.size > 0;
    if (!isDue) return;
    searchesLeft -= 1;
    setTimeout(() => {
      search();
      searchLater();
    }, MOVE_MS).unref();
  };
  const left = (followers: Named, at = performance.now()): void => {
    if (followers.length === 0) return;
    for (const { name } of followers) {
      gone.delete(name);
      gone.set(name, at);
    }
    onChange();
    searchesLeft = SEARCHES;
    if (!isDue) searchLater();
  };
  return {
    found,
    left,
    expect(followers) {
      for (const one of followers.toSorted(byTime))
        left([one], performance.now() - (Date.now() - Date.parse(one.seenAt)));
      searchesLeft = FIRST_SEARCHES;
    },
    search() {
      found([...gone.keys()].filter(isRemoved).map((name) => ({ name })));
      if (performance.now() - searchedAt >= AGAIN_MS) search();
    },
    absent() {
      for (const [name, leftAt] of gone) {
        if (gone.size <= REMEMBERED_MAX && performance.now() - leftAt < REMEMBERED_MS) break;
        gone.delete(name);
      }
      return [...gone.keys()]
        .filter((name) => !isRemoved(name))
        .map((name) => absentFollower(name, UNREACHABLE));
    },
  };
}
