// SPDX-License-Identifier: Apache-2.0
/**
 * The last lists of targets of this server. Servers name targets by their number in a list, and with
 * discovery the list changes every second, on each server at another moment. So what another server says
 * is often about a list of a moment ago, and is read with that one.
 */
import type { TargetList, VantageReport, Vantages } from "./types.ts";

/** Keys by digest, the latest last. A mutable record with one owner. */
export type RecentLists = Map<string, readonly string[]>;

/** Each change makes up to four: of targets and of loads, while it waits and when it serves. */
export const RECENT_LISTS_MAX = 16;

/** In place of a vote on a target that the server did not have yet. */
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
    const known = aligned.get(report);
    if (known?.digest === list.digest) return known;
    // Both lists are sorted.
    let at = 0;
    const votes = list.keys.map((key) => {
      while (at < keys.length && keys[at]! < key) at += 1;
      return (keys[at] === key && report.statuses[at]) || NOT_LISTED;
    });
    const next = { ...report, digest: list.digest, statuses: votes.join("") };
    aligned.set(report, next);
    return next;
  });
  return { ...vantages, reports };
}
