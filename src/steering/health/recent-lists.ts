// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps this server's last few lists of probe targets. Servers refer to targets by their number in
 * a list, and with discovery the list changes every second, on each server at a different moment.
 * So the report of another server often refers to a slightly older list, and is read with that one.
 */
import type { TargetList, VantageReport, Vantages } from "./types.ts";

/** Keys by digest, the latest last. A plain map, because the core is cloned to another thread. */
export type RecentLists = Map<string, readonly string[]>;

/**
 * Each change makes up to four lists: of targets and of loads, while it waits and when it serves.
 */
export const RECENT_LISTS_MAX = 16;

/** Replaces the vote on a target that the voting server did not have yet. */
export const NOT_LISTED = "?";

export function rememberList(recent: RecentLists, list: TargetList): TargetList {
  recent.delete(list.digest);
  recent.set(list.digest, list.keys);
  if (recent.size > RECENT_LISTS_MAX) recent.delete(recent.keys().next().value!);
  return list;
}

const aligned = new WeakMap<VantageReport, VantageReport>();

/** Turns reports about recent lists into reports about `list`. */
export function alignReports(vantages: Vantages, list: TargetList, recent: RecentLists): Vantages {
  const reports = vantages.reports.map((report) => {
    const keys = recent.get(report.digest);
    if (report.digest === list.digest || keys === undefined) return report;

    const cached = aligned.get(report);
    if (cached?.digest === list.digest) return cached;

    // Both lists are sorted.
    let oldIndex = 0;
    const votes = list.keys.map((key) => {
      while (oldIndex < keys.length && keys[oldIndex]! < key) oldIndex += 1;
      return (keys[oldIndex] === key && report.statuses[oldIndex]) || NOT_LISTED;
    });

    const next = { ...report, digest: list.digest, statuses: votes.join("") };
    aligned.set(report, next);
    return next;
  });
  return { ...vantages, reports };
}
