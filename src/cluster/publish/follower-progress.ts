// SPDX-License-Identifier: Apache-2.0
/**
 * Summarises how much of the store the followers of a server serve, in one value whose size does
 * not depend on their number. Relays send it to their server, and servers to each other, so that a
 * change can wait until all followers serve it. A `Progress` is a version of the store plus its
 * "lags" (`lagging`): the scopes (such as zones) that are not served `since` some version. A lag
 * with a `reason` has failed, and one without is only pending. `isOfDisk` blames a failure on the
 * follower instead of the change.
 *
 * Invariants
 *   P1  Every follower that the summary neither awaits nor lists as an exception serves the change.
 *   P2  A late follower is listed as an exception instead of being awaited, until it has caught up.
 *       So it delays only the changes that were made when it fell behind.
 */
import {
  checkChangeServed,
  failsOnlyByDisk,
  type Lag,
  NO_PROGRESS,
  type Progress,
  type StoredChange,
  type Unserved,
} from "../../state/store/progress.ts";

export interface FollowersProgress {
  /** The least progress among the followers that a change waits for; null if there are none. */
  readonly awaited: Progress | null;
  readonly exceptions: readonly Exception[];
}

/** A follower that changes do not wait for. Their results name it if it does not serve them. */
export interface Exception extends Unserved {
  /** It has no connection. */
  readonly isUnreachable?: true;
  readonly progress: Progress;
}

/** A follower that reports its progress, or all followers behind a relay. */
export interface Reporter {
  readonly name: string;
  readonly progress: Progress;
}

export const NO_FOLLOWERS: FollowersProgress = { awaited: null, exceptions: [] };

/** The reason of a server or follower without a connection. */
export const UNREACHABLE = "it cannot be reached";

/** The most exceptions that are listed by name. */
const NAMES_MAX = 20;
/** The most lags in one progress. */
const LAGS_MAX = 50;
/** The most characters of a text from a follower. */
const TEXT_MAX = 1000;
/** The name of the entry that merges the exceptions beyond NAMES_MAX. */
const OTHERS = "other followers";
const LATE = "it is late, and is not waited for";

/**
 * Lists the followers that do not serve a change. Returns null while the change must still wait for
 * some.
 */
export function listUnservedFollowers(
  { awaited, exceptions }: FollowersProgress,
  change: StoredChange,
): readonly Unserved[] | null {
  if (awaited !== null && checkChangeServed(awaited, change) === false) return null;

  return exceptions.flatMap(({ name, reason, isAbsent, isLate, progress }) => {
    // True: it serves the change. False: not yet. A text: the reason why it will not.
    const serving = checkChangeServed(progress, change);
    if (serving === true) return [];
    // A follower that is only behind keeps the reason of its exception. One that has failed gives
    // the reason of that failure, and counts as absent only if it is itself to blame.
    return serving === false
      ? { name, reason, isAbsent, ...(isLate && { isLate }) }
      : { name, reason: serving, isAbsent: failsOnlyByDisk(progress, change) };
  });
}

export function absentFollower(name: string): Exception {
  return { name, reason: UNREACHABLE, isAbsent: true, isUnreachable: true, progress: NO_PROGRESS };
}

/**
 * Merges the reports into one summary. All changes up to the version `overdue` should be served by
 * now; a follower that lacks one of them is late. `known` are exceptions that the caller has
 * already. A follower can be in both lists: awaited for its recent changes, and an exception for a
 * scope that has failed or is overdue.
 */
export function summariseProgress(
  reporters: readonly Reporter[],
  known: readonly Exception[],
  overdue: number,
): FollowersProgress {
  const isAwaited = ({ reason, since }: Lag): boolean => reason === undefined && since > overdue;
  const awaited: Progress[] = [];
  const exceptions = [...known];

  for (const { name, progress } of reporters) {
    const { version, lagging } = progress;
    if (version >= overdue) awaited.push({ version, lagging: lagging.filter(isAwaited) });
    if (version < overdue || !lagging.every(isAwaited)) {
      exceptions.push({ name, reason: LATE, isAbsent: true, isLate: true, progress });
    }
  }

  return {
    awaited: awaited.length === 0 ? null : findLeastProgress(awaited),
    exceptions: limitExceptions(exceptions),
  };
}

/**
 * Keeps NAMES_MAX exceptions and merges the rest. Failures are kept in preference to followers that
 * are merely absent.
 */
function limitExceptions(exceptions: readonly Exception[]): readonly Exception[] {
  // 0: it has a failure. 1: it is merely absent. 2: an entry that a relay has merged already.
  const rank = ({ name, isAbsent, progress }: Exception): number => {
    if (name === OTHERS) return 2;
    return isAbsent && progress.lagging.every(({ reason }) => reason === undefined) ? 1 : 0;
  };

  const sorted = exceptions.toSorted((a, b) => rank(a) - rank(b));
  const named = sorted.slice(0, NAMES_MAX).filter(({ name }) => name !== OTHERS);

  // The rest becomes at most two entries: one for the failed followers, and one for the absent
  // ones.
  const others = [false, true].flatMap((isAbsent) => {
    const rest = sorted.slice(named.length).filter((exception) => exception.isAbsent === isAbsent);
    if (rest.length === 0) return [];
    const progress = findLeastProgress(rest.map((exception) => exception.progress));
    return { ...rest[0]!, name: OTHERS, progress };
  });
  return [...named, ...others];
}

/** Returns the progress that all of these have reached. */
function findLeastProgress(list: readonly Progress[]): Progress {
  const lags = new Map<string, Lag>();
  for (const lag of list.flatMap(({ lagging }) => lagging)) {
    // Keep the earliest lag of each scope and kind: merely late, failed, or failed on a disk.
    const key = `${lag.reason === undefined} ${lag.isOfDisk} ${lag.scope}`;
    if (lag.since < (lags.get(key)?.since ?? Number.POSITIVE_INFINITY)) lags.set(key, lag);
  }

  const version = list.reduce(
    (least, progress) => Math.min(least, progress.version),
    list[0]!.version,
  );
  return limitLags({ version, lagging: [...lags.values()] });
}

/**
 * Moves the start of each lag as late as the previous report `before` allows. A lag may give any
 * version since its scope was last served, and would then look late at once. But it cannot have
 * begun at a version that `before` already served. Example: `before` served everything up to
 * version 90, so a new lag "since 12" becomes "since 91".
 */
export function narrowLags(progress: Progress, before: Progress): Progress {
  if (progress.version < before.version) return progress;

  const previousSince = new Map(before.lagging.map(({ scope, since }) => [scope, since]));
  const firstNewVersion = Math.min(before.version + 1, progress.version);
  const lagging = progress.lagging.map((lag) => {
    return { ...lag, since: Math.max(lag.since, previousSince.get(lag.scope) ?? firstNewVersion) };
  });
  return { ...progress, lagging };
}

/**
 * Keeps at most LAGS_MAX lags. If it drops some, it lowers the version to just before the first
 * dropped one.
 */
export function limitLags(progress: Progress): Progress {
  if (progress.lagging.length <= LAGS_MAX) return progress;
  const sorted = progress.lagging.toSorted((a, b) => a.since - b.since);
  const version = Math.min(progress.version, sorted[LAGS_MAX]!.since - 1);
  return { version, lagging: sorted.slice(0, LAGS_MAX) };
}

const readText = (value: unknown): string => String(value ?? "").slice(0, TEXT_MAX);
const readInteger = (value: unknown): number => (Number.isSafeInteger(value) ? Number(value) : 0);
const asRecord = (value: unknown): Record<string, unknown> => ({ ...(value as object) });
const takeFirst = (value: unknown, count: number): readonly unknown[] =>
  Array.isArray(value) ? value.slice(0, count) : [];

/**
 * Sanitises the progress report of a follower, which may contain anything. `trouble` is why it
 * cannot take rows, or "". `behind` summarises the followers of a relay.
 */
export function readReport(raw: unknown): {
  readonly progress: Progress;
  readonly trouble: string;
  readonly behind: FollowersProgress;
} {
  const { progress, trouble, behind } = asRecord(raw);
  const { awaited = null, exceptions } = asRecord(behind);
  return {
    progress: readProgress(progress),
    trouble: readText(trouble),
    behind: {
      awaited: awaited === null ? null : readProgress(awaited),
      /** The two extra entries are the merged ones of `limitExceptions`. */
      exceptions: takeFirst(exceptions, NAMES_MAX + 2).map(readException),
    },
  };
}

function readException(raw: unknown): Exception {
  const { name, reason, isAbsent, isLate, isUnreachable, progress } = asRecord(raw);
  return {
    name: readText(name),
    reason: readText(reason),
    isAbsent: isAbsent !== false,
    ...(isLate === true && { isLate }),
    ...(isUnreachable === true && { isUnreachable }),
    progress: readProgress(progress),
  };
}

function readProgress(raw: unknown): Progress {
  const { version, lagging } = asRecord(raw);
  const lags = takeFirst(lagging, LAGS_MAX).map((rawLag): Lag => {
    const { scope, since, reason, isOfDisk } = asRecord(rawLag);
    const lag = { scope: readText(scope), since: readInteger(since) };
    if (typeof reason !== "string") return lag;
    return { ...lag, reason: readText(reason), ...(isOfDisk === true && { isOfDisk }) };
  });
  return { version: readInteger(version), lagging: lags };
}
