// SPDX-License-Identifier: Apache-2.0
/** Collects the progress that the followers of this server report, and decides who is late. */
import { NO_PROGRESS } from "../../state/store/progress.ts";
import {
  absentFollower,
  type Exception,
  type FollowersProgress,
  type Reporter,
  type readReport,
  summarise,
} from "./follower-progress.ts";

/** A relay decides first, so that it names its follower before its server names the relay. Milliseconds. */
export const LATE_MS = { relay: 1500, server: 2000 } as const;

const EARLIER = "it runs an earlier version, which does not receive changes made at run time";

export interface Reporting {
  readonly name: string;
  /** It takes rows, and reports its progress. */
  readonly hasStore: boolean;
  /** Its own first, then those behind it. */
  readonly statuses: readonly { readonly name: string }[];
  /** Null before the first one. */
  readonly report: ReturnType<typeof readReport> | null;
}

export interface ProgressBoard {
  /** All followers have been sent this version of the store. */
  sent(version: number): void;
  /** `gone`: followers that have lost their connection. */
  summary(followers: Iterable<Reporting>, gone: readonly Exception[]): FollowersProgress;
}

/** `onLate`: the summary may have changed without a report. */
export function createProgressBoard(lateMs: number, onLate: () => void): ProgressBoard {
  let latest = 0;
  let overdue = 0;
  return {
    sent(version) {
      latest = version;
      overdue = Math.min(overdue, version);
      const expire = (): void => {
        overdue = Math.min(version, latest);
        onLate();
      };
      setTimeout(expire, lateMs).unref();
    },
    summary(followers, gone) {
      const reporters: Reporter[] = [];
      const exceptions: Exception[] = [];
      // A version that this server has not sent yet may be one of another cluster.
      const trusted = (progress = NO_PROGRESS) =>
        progress.version > latest ? NO_PROGRESS : progress;
      for (const { name, hasStore, statuses, report } of followers) {
        if (!hasStore) {
          const behind = `its relay ${name} runs an earlier version, which does not pass on changes made at run time`;
          exceptions.push(absentFollower(name, EARLIER));
          for (const one of statuses.slice(1)) exceptions.push(absentFollower(one.name, behind));
          continue;
        }
        const progress = trusted(report?.progress);
        if (!report?.trouble) reporters.push({ name, progress });
        else {
          const lagging = progress.lagging.map((lag) => ({ ...lag, isOfDisk: true }));
          const { trouble: reason } = report;
          exceptions.push({ name, reason, isAbsent: true, progress: { ...progress, lagging } });
        }
        if (report === null) continue;
        const { awaited, exceptions: named } = report.behind;
        if (awaited) reporters.push({ name: `followers of ${name}`, progress: trusted(awaited) });
        exceptions.push(...named);
      }
      return summarise(reporters, [...exceptions, ...gone], overdue);
    },
  };
}
