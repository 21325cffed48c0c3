// SPDX-License-Identifier: Apache-2.0
/**
 * Verdicts for single regions: what the servers that speak for a region believe of a target.
 *
 * When a network between two places fails, an endpoint is dead for some clients and well for all
 * others. The majority of all servers cannot express that. So a server may say for which regions it
 * speaks, and their clients go by the servers that speak for them.
 *
 * Places are location paths. A region belongs to the most specific place that contains it, and to
 * `default` if none does (src/steering/rules/absent.ts).
 *
 * Invariants
 *   V1  A server speaks for all that its paths contain. Without paths, as in versions that know none,
 *       it speaks for all regions.
 *   V2  The servers of a place decide if at least two of them, and more than half of those that this
 *       server hears, can judge the target. If fewer can, what the place has said last stays as long as
 *       they find the same, or have yet to read a new configuration: neither that nor a restart sends
 *       anybody back to a dead POP. Otherwise the common status counts there, and also if as many find
 *       the target up as down.
 *   V3  Where all servers speak, the common status counts: it also knows of servers that are silent.
 */
import type { Vantages } from "./types.ts";

/** The regions that no path contains. */
export const ELSEWHERE = "default";

/** Those that speak for one place. */
export interface Speakers {
  readonly place: string;
  /** Indices: 0 is this server, the others follow in the order of their reports. */
  readonly servers: readonly number[];
}

/** What the servers of a place believe of a target. */
export interface PlaceStatus {
  readonly status: "up" | "down";
  /** Names of the servers that report this status, sorted. */
  readonly servers: readonly string[];
}

/** By place. Where the common status counts there is nothing. */
export type PlaceStatuses = Readonly<Record<string, PlaceStatus>>;

/** Of each place that a server names, sorted; none if nobody names any. */
export function listSpeakers({ speaksFor, reports }: Vantages): readonly Speakers[] {
  const all = [speaksFor, ...reports.map((report) => report.speaksFor)];
  const places = new Set(all.flatMap((paths) => paths ?? []));
  if (places.size === 0) return [];
  return [...places.add(ELSEWHERE)].sort().map((place) => {
    const speaks = (paths: readonly string[] | undefined): boolean =>
      paths === undefined || paths.some((path) => containsPlace(path, place));
    return { place, servers: [...all.keys()].filter((server) => speaks(all[server])) };
  });
}

function containsPlace(path: string, place: string): boolean {
  return path === place || place.startsWith(`${path}/`);
}

/**
 * `votes` and `names` by server, as in Speakers; the vote of one that has other targets is undefined.
 * Gives undefined if all places agree with `common`.
 */
export function placeStatuses(
  speakers: readonly Speakers[],
  votes: readonly (string | undefined)[],
  names: readonly string[],
  common: "up" | "down",
  last: PlaceStatuses = {},
): PlaceStatuses | undefined {
  const found: Record<string, PlaceStatus> = {};
  let isDivided = false;
  for (const { place, servers } of speakers) {
    // V3
    if (servers.length === votes.length) continue;
    const own = placeStatus(servers, votes, names, common, last[place]);
    if (own === undefined) continue;
    isDivided ||= own.status !== common;
    found[place] = own;
  }
  return isDivided ? found : undefined;
}

/** V2; undefined if the common status counts. */
function placeStatus(
  servers: readonly number[],
  votes: readonly (string | undefined)[],
  names: readonly string[],
  common: "up" | "down",
  last: PlaceStatus | undefined,
): PlaceStatus | undefined {
  const by = (vote: string) => servers.filter((server) => votes[server] === vote);
  const [up, down] = [by("u"), by("d")];
  const judging = up.length + down.length;
  if (judging === 0) return servers.some((one) => votes[one] === undefined) ? last : undefined;
  const most = down.length > up.length ? "down" : "up";
  const status = up.length === down.length ? common : most;
  const isEnough = judging >= 2 && judging * 2 > servers.length;
  if (!isEnough && status !== last?.status) return undefined;
  const own = (status === "down" ? down : up).map((server) => names[server]!);
  return { status, servers: own.sort() };
}
