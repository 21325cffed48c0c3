// SPDX-License-Identifier: Apache-2.0
/**
 * How much of the store the followers of a server serve, as one value whose size does not depend on their
 * number. Relays send it to their server, and servers to each other, so a change can wait for all.
 *
 * Invariants
 *   P1  A change is served by every follower that the summary neither waits for nor names.
 *   P2  A follower that is late is named instead of awaited, until it has caught up. So it delays only
 *       the changes of one moment.
 */
import {
  failsOfDisk,
  type Lag,
  type Made,
  NO_PROGRESS,
  type Progress,
  servingOf,
  type Unserved,
} from "../../state/store/progress.ts";

export interface FollowersProgress {
  /** What all followers serve that are awaited; null if there are none. */
  readonly awaited: Progress | null;
  readonly exceptions: readonly Exception[];
}

/** A follower that is named for each change that it does not serve. */
export interface Exception extends Unserved {
  readonly progress: Progress;
}

/** A follower that reports its progress, or all followers behind a relay. */
export interface Reporter {
  readonly name: string;
  readonly progress: Progress;
}

export const NO_FOLLOWERS: FollowersProgress = { awaited: null, exceptions: [] };

/** The reason of a server or follower without a connection. Other servers compare this text. */
export const UNREACHABLE = "it cannot be reached";

const NAMES_MAX = 20;
const LAGS_MAX = 50;
const TEXT_MAX = 1000;
/** Stands for those beyond NAMES_MAX. */
const OTHERS = "other followers";
/** Servers of 0.5.0 mark a late follower by nothing but this text. */
const LATE = "it is late, and is not waited for";

/** Null while followers are awaited. */
export function unservedFollowers(
  { awaited, exceptions }: FollowersProgress,
  change: Made,
): readonly Unserved[] | null {
  if (awaited !== null && servingOf(awaited, change) === false) return null;
  return exceptions.flatMap(({ name, reason, isAbsent, progress }) => {
    const serving = servingOf(progress, change);
    if (serving === true) return [];
    return serving === false
      ? { name, reason, isAbsent, ...(reason === LATE && { isLate: true }) }
      : { name, reason: serving, isAbsent: failsOfDisk(progress, change) };
  });
}

export function absentFollower(name: string, reason: string): Exception {
  return { name, reason, isAbsent: true, progress: NO_PROGRESS };
}

/** `overdue`: all changes up to this version should be served by now. */
export function summarise(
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
      exceptions.push({ name, reason: LATE, isAbsent: true, progress });
    }
  }
  return { awaited: awaited.length === 0 ? null : leastOf(awaited), exceptions: fewOf(exceptions) };
}

/** Failures keep their names before followers that are only absent. */
function fewOf(exceptions: readonly Exception[]): readonly Exception[] {
  const rank = ({ name, isAbsent, progress }: Exception): number => {
    if (name === OTHERS) return 2;
    return isAbsent && progress.lagging.every(({ reason }) => reason === undefined) ? 1 : 0;
  };
  const sorted = exceptions.toSorted((a, b) => rank(a) - rank(b));
  const named = sorted.slice(0, NAMES_MAX).filter(({ name }) => name !== OTHERS);
  const others = [false, true].flatMap((isAbsent) => {
    const rest = sorted.slice(named.length).filter((one) => one.isAbsent === isAbsent);
    if (rest.length === 0) return [];
    const progress = leastOf(rest.map((one) => one.progress));
    return { name: OTHERS, reason: rest[0]!.reason, isAbsent, progress };
  });
  return [...named, ...others];
}

/** What all of these serve. */
function leastOf(list: readonly Progress[]): Progress {
  const lags = new Map<string, Lag>();
  for (const lag of list.flatMap(({ lagging }) => lagging)) {
    const key = `${lag.reason === undefined} ${lag.isOfDisk} ${lag.scope}`;
    if (lag.since < (lags.get(key)?.since ?? Number.POSITIVE_INFINITY)) lags.set(key, lag);
  }
  const version = list.reduce((least, one) => Math.min(least, one.version), list[0]!.version);
  return shortened({ version, lagging: [...lags.values()] });
}

/**
 * A lag may name any version since the scope was last served, and would then look late from the start.
 * It cannot have begun before what the report `before` has served.
 */
export function narrowed(progress: Progress, before: Progress): Progress {
  if (progress.version < before.version) return progress;
  const earlier = new Map(before.lagging.map(({ scope, since }) => [scope, since]));
  const first = Math.min(before.version + 1, progress.version);
  const lagging = progress.lagging.map((lag) => {
    return { ...lag, since: Math.max(lag.since, earlier.get(lag.scope) ?? first) };
  });
  return { ...progress, lagging };
}

/** With too many lags it claims only the version before the first one that is left out. */
export function shortened(progress: Progress): Progress {
  if (progress.lagging.length <= LAGS_MAX) return progress;
  const sorted = progress.lagging.toSorted((a, b) => a.since - b.since);
  const version = Math.min(progress.version, sorted[LAGS_MAX]!.since - 1);
  return { version, lagging: sorted.slice(0, LAGS_MAX) };
}

const text = (value: unknown): string => String(value ?? "").slice(0, TEXT_MAX);
const number = (value: unknown): number => (Number.isSafeInteger(value) ? Number(value) : 0);
const fieldsOf = (value: unknown): Record<string, unknown> => ({ ...(value as object) });
const firstOf = (value: unknown, count: number): readonly unknown[] =>
  Array.isArray(value) ? value.slice(0, count) : [];

/** A report as a follower has sent it, which may be anything. */
export function readReport(sent: unknown): {
  readonly progress: Progress;
  readonly trouble: string;
  readonly behind: FollowersProgress;
} {
  const { progress, trouble, behind } = fieldsOf(sent);
  const { awaited = null, exceptions } = fieldsOf(behind);
  return {
    progress: readProgress(progress),
    trouble: text(trouble),
    behind: {
      awaited: awaited === null ? null : readProgress(awaited),
      exceptions: firstOf(exceptions, NAMES_MAX + 2).map(readException),
    },
  };
}

function readException(sent: unknown): Exception {
  const { name, reason, isAbsent, progress } = fieldsOf(sent);
  const named = { name: text(name), reason: text(reason), isAbsent: isAbsent !== false };
  return { ...named, progress: readProgress(progress) };
}

function readProgress(sent: unknown): Progress {
  const { version, lagging } = fieldsOf(sent);
  const lags = firstOf(lagging, LAGS_MAX).map((one): Lag => {
    const { scope, since, reason, isOfDisk } = fieldsOf(one);
    const lag = { scope: text(scope), since: number(since) };
    if (typeof reason !== "string") return lag;
    return { ...lag, reason: text(reason), ...(isOfDisk === true && { isOfDisk }) };
  });
  return { version: number(version), lagging: lags };
}
