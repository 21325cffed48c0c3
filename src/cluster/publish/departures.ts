// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the followers that have left this server and have not appeared at another one. The result
 * of each change to the store lists them as absent. (absences.ts keeps the list that operators
 * see.) A *search* fetches the follower lists of the other servers. These are large, so it is done
 * only while a follower is missing.
 */
import type { AbsentFollower } from "../../state/revision/followers.ts";
import { byTime, REMEMBERED_MAX, REMEMBERED_MS } from "./absences.ts";
import { absentFollower, type Exception } from "./follower-progress.ts";

/**
 * A follower that has moved to another server appears there within SEARCHES searches, MOVE_MS
 * apart.
 */
const MOVE_MS = 1000;
const SEARCHES = 10;
/** More searches after a start, because the other servers may be starting too. */
const FIRST_SEARCHES = 60;
/** The least time between two searches that changes of the store trigger. */
const SEARCH_GAP_MS = 5000;

type Named = readonly { readonly name: string }[];

export interface Departures {
  /** These followers have lost their connection. Searches for them begin. */
  left(followers: Named): void;
  /**
   * Called at the start: the followers of the last run count as having left when they were last
   * seen.
   */
  expect(followers: readonly AbsentFollower[]): void;
  /** These followers are connected, here or at another server. */
  found(followers: Named): void;
  /** Forgets the removed followers, and searches unless that was done a moment ago. */
  search(): void;
  /**
   * Lists the missing followers. It first forgets those that left too long ago, or exceed the
   * limit.
   */
  absent(): readonly Exception[];
}

/** `listAllFollowers` returns the followers of all servers, including this one. */
export function createDepartures(
  listAllFollowers: () => Promise<Named>,
  onChange: () => void,
  isRemoved: (name: string) => boolean = () => false,
): Departures {
  /** When each follower left, the latest last. */
  const leftAtByName = new Map<string, number>();
  let searchedAt = Number.NEGATIVE_INFINITY;
  let isSearchScheduled = false;
  let searchesLeft = 0;

  const markFound = (followers: Named): void => {
    const before = leftAtByName.size;
    for (const { name } of followers) leftAtByName.delete(name);
    if (leftAtByName.size < before) onChange();
  };

  const search = (): void => {
    searchedAt = performance.now();
    if (leftAtByName.size > 0) listAllFollowers().then(markFound, () => {});
  };

  const searchLater = (): void => {
    isSearchScheduled = searchesLeft > 0 && leftAtByName.size > 0;
    if (!isSearchScheduled) return;
    searchesLeft -= 1;
    setTimeout(() => {
      search();
      searchLater();
    }, MOVE_MS).unref();
  };

  const markLeft = (followers: Named, leftAt = performance.now()): void => {
    if (followers.length === 0) return;
    for (const { name } of followers) {
      // Deleting it first moves the name to the end of the map.
      leftAtByName.delete(name);
      leftAtByName.set(name, leftAt);
    }

    onChange();
    searchesLeft = SEARCHES;
    if (!isSearchScheduled) searchLater();
  };

  return {
    found: markFound,
    left: markLeft,
    expect(followers) {
      // Converts `seenAt` from the wall clock to that of `performance.now()`.
      for (const follower of followers.toSorted(byTime))
        markLeft([follower], performance.now() - (Date.now() - Date.parse(follower.seenAt)));
      searchesLeft = FIRST_SEARCHES;
    },
    search() {
      markFound([...leftAtByName.keys()].filter(isRemoved).map((name) => ({ name })));
      if (performance.now() - searchedAt >= SEARCH_GAP_MS) search();
    },
    absent() {
      for (const [name, leftAt] of leftAtByName) {
        if (leftAtByName.size <= REMEMBERED_MAX && performance.now() - leftAt < REMEMBERED_MS)
          break;
        leftAtByName.delete(name);
      }

      return [...leftAtByName.keys()].filter((name) => !isRemoved(name)).map(absentFollower);
    },
  };
}
