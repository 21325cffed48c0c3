// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the reports of this server's followers on how much of the store they serve, and decides
 * which are late. A follower is late if it does not serve a version `lateMs` after that was sent.
 */
import { NO_PROGRESS } from "../../state/store/progress.ts";
import {
  type Exception,
  type FollowersProgress,
  type Reporter,
  type readReport,
  summariseProgress,
} from "./follower-progress.ts";

/**
 * A relay decides first, so that it reports its late follower before its own server reports the
 * relay as late.
 */
export const LATE_MS = { relay: 1500, server: 2000 } as const;

export interface Reporting {
  readonly name: string;
  /** Its latest progress report; null before the first. */
  readonly report: ReturnType<typeof readReport> | null;
}

export interface ProgressBoard {
  /** Records that this version of the store was sent to all followers. */
  sent(version: number): void;
  /** `gone`: followers that have lost their connection. */
  summary(followers: Iterable<Reporting>, gone: readonly Exception[]): FollowersProgress;
}

/** `onLate` is called when a deadline passes, which may change the summary without any report. */
export function createProgressBoard(lateMs: number, onLate: () => void): ProgressBoard {
  let latestSent = 0;
  // Followers should serve this version by now.
  let overdue = 0;

  return {
    sent(version) {
      latestSent = version;
      // The version can go back, as after a rebuild of the cluster. `overdue` never exceeds the
      // latest one.
      overdue = Math.min(overdue, version);
      const expire = (): void => {
        overdue = Math.min(version, latestSent);
        onLate();
      };
      setTimeout(expire, lateMs).unref();
    },
    summary(followers, gone) {
      const reporters: Reporter[] = [];
      const exceptions: Exception[] = [];
      // A version that this server has not sent yet may belong to another cluster, so it counts as
      // no progress.
      const ifPlausible = (progress = NO_PROGRESS) =>
        progress.version > latestSent ? NO_PROGRESS : progress;

      // A follower that reports a trouble is an exception, and its lags are blamed on itself
      // (`isOfDisk`). Any other is judged by its progress. A relay adds the summary of its followers.
      for (const { name, report } of followers) {
        const progress = ifPlausible(report?.progress);
        if (!report?.trouble) reporters.push({ name, progress });
        else {
          const lagging = progress.lagging.map((lag) => ({ ...lag, isOfDisk: true }));
          const { trouble: reason } = report;
          exceptions.push({ name, reason, isAbsent: true, progress: { ...progress, lagging } });
        }

        if (report === null) continue;
        const { awaited, exceptions: relayedExceptions } = report.behind;
        if (awaited)
          reporters.push({ name: `followers of ${name}`, progress: ifPlausible(awaited) });
        exceptions.push(...relayedExceptions);
      }

      return summariseProgress(reporters, [...exceptions, ...gone], overdue);
    },
  };
}
