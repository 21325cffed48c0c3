// SPDX-License-Identifier: Apache-2.0
/**
 * Waits until the other servers and all followers serve a change. Each server sends its report to all others whenever that
 * changes, so nothing is asked for a single change.
 *
 * Invariants
 *   G1  A server or follower that does not take a change in time is named as late, and is not waited for
 *       again until it has that change.
 *   late-after-its-server  The time of a follower begins when its server serves the change. Steering may
 *       take seconds on both, for a map or for the first probe of a new machine.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import {
  compileMsOf,
  failsOfDisk,
  type Made,
  NO_PROGRESS,
  type Progress,
  servingOf,
  type Unserved,
} from "../../state/store/progress.ts";
import {
  type FollowersProgress,
  NO_FOLLOWERS,
  UNREACHABLE,
  unservedFollowers,
} from "../publish/follower-progress.ts";
import type { StoreFile } from "./file.ts";
import { stopwatch, unless } from "./waiting.ts";

/** Until another server has begun to bring a change into force, or a follower serves it. Milliseconds. */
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

/** Gives the followers of a server that do not serve a change; null while they are awaited. */
function createFollowerJudge() {
  /** G1: by server and follower, the change that was not served in time. */
  const missed = new Map<string, Made>();

  /** `ms`: since the server serves the change. */
  return (server: string, followers: FollowersProgress, change: Made, ms: number) => {
    const found = unservedFollowers(followers, change);
    if (found === null) {
      const reason = "they have not reported";
      const all = { name: `followers of ${server}`, reason, isAbsent: true, isLate: true } as const;
      return ms < FOLLOWED_MS ? null : [all];
    }

    const newlyLate = found.filter(({ name, isLate }) => {
      const earlier = missed.get(`${server} ${name}`);
      const { progress } = followers.exceptions.find((follower) => follower.name === name)!;
      return isLate && (earlier === undefined || servingOf(progress, earlier) !== false);
    });
    if (newlyLate.length > 0 && ms < TAKEN_MS) return null;

    for (const { name } of newlyLate) missed.set(`${server} ${name}`, change);
    return found;
  };
}

/** Gives why another server does not serve a change: nothing if it does, and null while it is awaited. */
function createServerJudge() {
  /** G1: by name, the version that was not taken. */
  const missed = new Map<string, number>();

  return (name: string, progress: Progress, change: Made, ms: number): Unserved[] | null => {
    const serving = servingOf(progress, change);
    if (serving === true) return [];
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
    return [{ name, reason: "it is behind, or does not answer", isAbsent: true, isLate: true }];
  };
}

/** Gives a function for each change, which judges the servers of the moment; null while any is awaited. */
function createJudges(reports: ReadonlyMap<string, Report>, readOwn: () => Report) {
  const [judgeServer, judgeFollowers] = [createServerJudge(), createFollowerJudge()];

  return (change: Made) => {
    const elapsed = stopwatch();
    /** By server: when it was first seen to be done with the change. */
    const doneAtMs = new Map<string, number>();

    const listFollowers = (server: string, { progress, followers = NO_FOLLOWERS }: Report) => {
      const ms = elapsed();
      const isDone = servingOf(progress, change) !== false || ms >= compileMsOf(change);
      const since = isDone ? getOrCompute(doneAtMs, server, () => ms) : ms;
      return judgeFollowers(server, followers, change, ms - since);
    };
    const listUnserved = (name: string) => {
      const report = reports.get(name) ?? { progress: NO_PROGRESS };
      const found = judgeServer(name, report.progress, change, elapsed());
      return found?.length === 0 ? listFollowers(name, report) : found;
    };

    return (servers: ReadonlyMap<string, string>): readonly Unserved[] | null => {
      const all = [...servers].map(([name, reason]) =>
        reason === "" ? listUnserved(name) : [{ name, reason, isAbsent: true }],
      );
      all.push(listFollowers("this server", readOwn()));
      if (!all.every((list) => list !== null)) return null;

      // A follower that has changed its server may be missed by both.
      return [...new Map(all.flat().map((one) => [`${one.name} ${one.isAbsent}`, one])).values()];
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
  const current = [...servers.keys()].flatMap((name) =>
    gone.includes(name) ? [] : (reports.get(name) ?? []),
  );
  const followers = [own, ...current]
    .flatMap(({ followers = NO_FOLLOWERS }) => followers.exceptions)
    .filter(({ reason }) => reason === UNREACHABLE);
  return [...new Set([...gone, ...followers.map(({ name }) => name)])];
}

export function createServing({ file, others }: ServingOptions): Serving {
  const reports = new Map<string, Report>();
  const createJudge = createJudges(reports, () => own);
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
      const judge = createJudge(change);
      const check = (servers: ReadonlyMap<string, string>): boolean => {
        const unserved = judge(servers);
        if (unserved === null) return false;
        waiters.delete(check);
        resolve(unserved);
        return true;
      };
      waiters.add(check);
      if (!check(others())) await unless(promise, () => check(others()));
      return promise;
    },
    unreachable: () => listUnreachable(others(), reports, own),
    latest: () => Math.max(0, ...[...reports.values()].map(({ progress }) => progress.version)),
  };
}
