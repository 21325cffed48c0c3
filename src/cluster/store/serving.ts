// SPDX-License-Identifier: Apache-2.0
/**
 * Waits until the other servers and all followers serve a change of the store, and lists those that
 * do not. Each server pushes its progress report to all others whenever it changes, so a change
 * needs no requests of its own.
 *
 * Invariants
 *   G1  A server or follower that does not apply a change in time is reported as late. Later changes do
 *       not wait for it until it has that change.
 *   late-after-its-server  The timeout of a follower starts when its server serves the change. Steering
 *       may take seconds on both, for a map or for the first probe of a new machine.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import {
  checkChangeServed,
  compileMsOf,
  failsOnlyByDisk,
  NO_PROGRESS,
  type Progress,
  type StoredChange,
  type Unserved,
} from "../../state/store/progress.ts";
import {
  type FollowersProgress,
  listUnservedFollowers,
  NO_FOLLOWERS,
  UNREACHABLE,
} from "../publish/follower-progress.ts";
import type { StoreFile } from "./file.ts";
import { awaitUnless, stopwatch } from "./waiting.ts";

/** How long another server has to start compiling a change, and a follower to serve it. */
const TAKEN_MS = 2000;
/**
 * How long a change waits for a server's report on its followers. The server reports late ones
 * sooner, unless it has stalled itself.
 */
const FOLLOWED_MS = 5000;

export interface Report {
  readonly progress: Progress;
  /** Absent until the server has had a follower. */
  readonly followers?: FollowersProgress;
}

export interface Serving {
  own(): Report;
  /** The listener is called when this server's report has changed. */
  onChange(listener: () => void): void;
  /** Takes this server's progress from the control thread. */
  progressed(progress: Progress): void;
  /** Takes the progress of this server's followers. */
  followed(followers: FollowersProgress): void;
  /** Takes the report of another server. */
  take(name: string, report: Report): void;
  /** Waits for a change, and returns the other servers and the followers that do not serve it. */
  served(change: StoredChange): Promise<readonly Unserved[]>;
  /** Servers and followers that are known to be disconnected. It asks and awaits none of them. */
  unreachable(): readonly string[];
  /** The highest version that another server has reported. */
  latest(): number;
}

export interface ServingOptions {
  readonly file: Pick<StoreFile, "head" | "isShared" | "onChange">;
  /** The other servers, each with the reason why it is not waited for, or "". */
  readonly others: () => ReadonlyMap<string, string>;
}

/**
 * Returns a function that lists the followers of a server that do not serve a change, or returns
 * null while the change must wait for them.
 */
function createFollowerJudge() {
  /** By server and follower: the change that was not served in time (G1). */
  const missed = new Map<string, StoredChange>();

  /** `ms` is the time since the server began to serve the change. */
  return (server: string, followers: FollowersProgress, change: StoredChange, ms: number) => {
    const unserved = listUnservedFollowers(followers, change);
    if (unserved === null) {
      const reason = "they have not reported";
      const allFollowers = {
        name: `followers of ${server}`,
        reason,
        isAbsent: true,
        isLate: true,
      } as const;
      return ms < FOLLOWED_MS ? null : [allFollowers];
    }

    // A late follower gets TAKEN_MS for this change, unless it still lacks a change that it missed
    // before (G1).
    const newlyLate = unserved.filter(({ name, isLate }) => {
      const earlier = missed.get(`${server} ${name}`);
      const { progress } = followers.exceptions.find((follower) => follower.name === name)!;
      return isLate && (earlier === undefined || checkChangeServed(progress, earlier) !== false);
    });
    if (newlyLate.length > 0 && ms < TAKEN_MS) return null;

    for (const { name } of newlyLate) missed.set(`${server} ${name}`, change);
    return unserved;
  };
}

/**
 * Returns a function that checks whether another server serves a change. Its result is empty if so,
 * null while the change must wait, and otherwise has the reason.
 */
function createServerJudge() {
  /** By server: the version that it did not apply in time (G1). */
  const missed = new Map<string, number>();

  return (
    name: string,
    progress: Progress,
    change: StoredChange,
    ms: number,
  ): Unserved[] | null => {
    // True: it serves the change. False: not yet. A text: the reason why it will not. `ms` is the
    // time since the change.
    const serving = checkChangeServed(progress, change);
    if (serving === true) return [];
    if (serving !== false)
      return [{ name, reason: serving, isAbsent: failsOnlyByDisk(progress, change) }];

    // It has applied the change, and is compiling it.
    if (progress.version >= change.version) {
      return ms < compileMsOf(change)
        ? null
        : [{ name, reason: "it is still being compiled", isAbsent: false }];
    }

    // It has not applied the change. It gets TAKEN_MS, unless it still lacks a version that it
    // missed before (G1).
    if (progress.version >= (missed.get(name) ?? 0)) {
      if (ms < TAKEN_MS) return null;
      missed.set(name, change.version);
    }
    return [{ name, reason: "it is behind, or does not answer", isAbsent: true, isLate: true }];
  };
}

/**
 * Returns a factory of one check for each change. The check lists the servers and followers that do
 * not serve the change, or returns null while it must wait for any.
 */
function createJudges(reports: ReadonlyMap<string, Report>, readOwn: () => Report) {
  const [judgeServer, judgeFollowers] = [createServerJudge(), createFollowerJudge()];

  return (change: StoredChange) => {
    const elapsed = stopwatch();
    /** By server: when it was first seen to be done with the change. */
    const doneAtMs = new Map<string, number>();

    // The time of the followers starts when their server serves the change, has refused it, or has
    // used up its own time.
    const listFollowers = (server: string, { progress, followers = NO_FOLLOWERS }: Report) => {
      const ms = elapsed();
      const isDone = checkChangeServed(progress, change) !== false || ms >= compileMsOf(change);
      const since = isDone ? getOrCompute(doneAtMs, server, () => ms) : ms;
      return judgeFollowers(server, followers, change, ms - since);
    };
    const listUnserved = (name: string) => {
      const report = reports.get(name) ?? { progress: NO_PROGRESS };
      const unserved = judgeServer(name, report.progress, change, elapsed());
      return unserved?.length === 0 ? listFollowers(name, report) : unserved;
    };

    return (servers: ReadonlyMap<string, string>): readonly Unserved[] | null => {
      const verdicts = [...servers].map(([name, reason]) =>
        reason === "" ? listUnserved(name) : [{ name, reason, isAbsent: true }],
      );
      verdicts.push(listFollowers("this server", readOwn()));
      if (!verdicts.every((list) => list !== null)) return null;

      // A follower that has moved to another server may be reported as absent by both.
      return [
        ...new Map(
          verdicts.flat().map((unserved) => [`${unserved.name} ${unserved.isAbsent}`, unserved]),
        ).values(),
      ];
    };
  };
}

function listUnreachable(
  servers: ReadonlyMap<string, string>,
  reports: ReadonlyMap<string, Report>,
  own: Report,
): string[] {
  const gone = [...servers.keys()].filter((name) => servers.get(name) === UNREACHABLE);
  // The last report of an unreachable server is outdated.
  const currentReports = [...servers.keys()].flatMap((name) =>
    gone.includes(name) ? [] : (reports.get(name) ?? []),
  );
  const followers = [own, ...currentReports]
    .flatMap(({ followers = NO_FOLLOWERS }) => followers.exceptions)
    .filter(({ isUnreachable }) => isUnreachable);
  return [...new Set([...gone, ...followers.map(({ name }) => name)])];
}

export function createServing({ file, others }: ServingOptions): Serving {
  const reports = new Map<string, Report>();
  const createJudge = createJudges(reports, () => own);
  const waiters = new Set<(servers: ReadonlyMap<string, string>) => boolean>();
  const listeners: (() => void)[] = [];
  // The progress that the control thread reported last.
  let reported = NO_PROGRESS;
  let own: Report = { progress: NO_PROGRESS };

  const update = (): void => {
    // With a file that is not shared, or is behind the report, the progress refers to a different
    // store and does not count.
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
      const judge = createJudge(change);
      const check = (servers: ReadonlyMap<string, string>): boolean => {
        const unserved = judge(servers);
        if (unserved === null) return false;
        waiters.delete(check);
        resolve(unserved);
        return true;
      };

      waiters.add(check);
      // Each new report runs the check. It is also polled, because timeouts pass without a report.
      if (!check(others())) await awaitUnless(promise, () => check(others()));
      return promise;
    },
    unreachable: () => listUnreachable(others(), reports, own),
    latest: () => Math.max(0, ...[...reports.values()].map(({ progress }) => progress.version)),
  };
}
