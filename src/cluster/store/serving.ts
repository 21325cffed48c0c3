// SPDX-License-Identifier: Apache-2.0
/**
 * Waits until the other servers and all followers serve a change. Each server sends its report to all others whenever that
 * changes, so nothing is asked for a single change.
 *
 * Invariant
 *   G1  A server that does not take a change in time is named as absent, and is not waited for again
 *       until it has that change.
 */
import {
  compileMsOf,
  failsOfDisk,
  type Made,
  NO_PROGRESS,
  type Progress,
  servingOf,
  type Unserved,
} from "../../store/progress.ts";
import {
  type FollowersProgress,
  NO_FOLLOWERS,
  unservedFollowers,
} from "../publish/follower-progress.ts";
import type { StoreFile } from "./file.ts";
import { stopwatch, unless } from "./waiting.ts";

/** Until another server has begun to bring a change into force. Milliseconds. */
const TAKEN_MS = 2000;
/** A server names its late followers before that, unless it has stalled itself. */
const FOLLOWED_MS = 5000;

export interface Report {
  readonly progress: Progress;
  /** Not given as long as it has had no follower. */
  readonly followers?: FollowersProgress;
}

export interface Serving {
  own(): Report;
  /** Called when the own report is another one. */
  onChange(listener: () => void): void;
  /** From the control thread. */
  progressed(progress: Progress): void;
  /** Of the followers of this server. */
  followed(followers: FollowersProgress): void;
  take(name: string, report: Report): void;
  /** Servers and followers that do not serve it, without this one. */
  served(change: Made): Promise<readonly Unserved[]>;
  /** The highest version that another server has reported. */
  latest(): number;
}

export interface ServingOptions {
  readonly file: Pick<StoreFile, "head" | "isShared" | "onChange">;
  /** The other servers, each with the reason why it is not waited for, or "". */
  readonly others: () => ReadonlyMap<string, string>;
}

/** The followers of a server that do not serve a change; null while they are awaited. */
function behind(
  server: string,
  followers: FollowersProgress | undefined,
  change: Made,
  ms: number,
): readonly Unserved[] | null {
  const found = unservedFollowers(followers ?? NO_FOLLOWERS, change);
  if (found !== null || ms < FOLLOWED_MS) return found;
  return [{ name: `followers of ${server}`, reason: "they have not reported", isAbsent: true }];
}

/** The result names who of one server and its followers does not serve a change; null while it is awaited. */
function createJudge(reports: ReadonlyMap<string, Report>) {
  /** G1: by name, the version that was not taken. */
  const missed = new Map<string, number>();
  return (name: string, change: Made, ms: number): readonly Unserved[] | null => {
    const { progress = NO_PROGRESS, followers } = reports.get(name) ?? {};
    const serving = servingOf(progress, change);
    if (serving === true) return behind(name, followers, change, ms);
    if (serving !== false)
      return [{ name, reason: serving, isAbsent: failsOfDisk(progress, change) }];
    if (progress.version >= change.version) {
      return ms < compileMsOf(change)
        ? null
        : [{ name, reason: "it is still being compiled", isAbsent: false }];
    }
    if (progress.version >= (missed.get(name) ?? 0)) {
      if (ms < TAKEN_MS) return null;
      missed.set(name, change.version);
    }
    return [{ name, reason: "it is behind, or does not answer", isAbsent: true }];
  };
}

export function createServing({ file, others }: ServingOptions): Serving {
  const reports = new Map<string, Report>();
  const unservedOn = createJudge(reports);
  const waiters = new Set<(servers: ReadonlyMap<string, string>) => boolean>();
  const listeners: (() => void)[] = [];
  let reported = NO_PROGRESS;
  let own: Report = { progress: NO_PROGRESS };
  const update = (): void => {
    // Otherwise it is the progress in another store.
    const isValid = file.isShared() && reported.version <= file.head().version;
    const progress = isValid ? reported : NO_PROGRESS;
    if (progress === own.progress) return;
    own = { ...own, progress };
    for (const listener of listeners) listener();
  };
  const checkAll = (): void => {
    if (waiters.size === 0) return;
    const servers = others();
    for (const check of waiters) check(servers);
  };
  file.onChange(update);
  return {
    own: () => own,
    onChange: (listener) => void listeners.push(listener),
    progressed(progress) {
      reported = progress;
      update();
    },
    followed(followers) {
      own = { ...own, followers };
      for (const listener of listeners) listener();
      checkAll();
    },
    take(name, report) {
      reports.set(name, report);
      checkAll();
    },
    async served(change) {
      const { promise, resolve } = Promise.withResolvers<readonly Unserved[]>();
      const elapsed = stopwatch();
      const check = (servers: ReadonlyMap<string, string>): boolean => {
        const all = [...servers].map(([name, reason]) =>
          reason === "" ? unservedOn(name, change, elapsed()) : [{ name, reason, isAbsent: true }],
        );
        all.push(behind("this server", own.followers, change, elapsed()));
        if (!all.every((one) => one !== null)) return false;
        waiters.delete(check);
        // A follower that has changed its server may be missed by both.
        const byName = new Map(all.flat().map((one) => [`${one.name} ${one.isAbsent}`, one]));
        resolve([...byName.values()]);
        return true;
      };
      waiters.add(check);
      if (!check(others())) await unless(promise, () => check(others()));
      return promise;
    },
    latest: () => Math.max(0, ...[...reports.values()].map(({ progress }) => progress.version)),
  };
}
