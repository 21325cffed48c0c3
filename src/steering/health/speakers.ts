// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the status of a target for single regions, from the votes of the servers that "speak
 * for" them (`node.cluster.speaksFor`). A vote is `u` for up or `d` for down; with any other letter
 * the server cannot judge the target.
 *
 * When a network between two places fails, an endpoint is dead for some clients and healthy for all
 * others. The majority of all servers cannot express that. So a server may be configured to speak
 * for some regions, and the votes of these servers decide for the clients there. The "common
 * status" is that of the whole cluster (agree.ts).
 *
 * A place is a location path, such as that of a continent or a country. A region belongs to the
 * most specific place that contains it, and to `default` if none does
 * (src/steering/rules/absent.ts).
 *
 * Invariants
 *   V1  A server speaks for all regions within its paths. Without paths, as in versions that lack
 *       the option, it speaks for all regions.
 *   V2  The servers of a place decide if at least two of them, and more than half of those that
 *       report to this server, can judge the target. A tie gives the common status. If fewer can
 *       judge, the last status of the place stays as long as these few agree with it, or while none
 *       can and one has yet to read a new configuration. So neither a new configuration nor a
 *       restart sends clients back to a dead POP. Otherwise the common status applies.
 *   V3  If all servers speak for a place, the common status applies, because it also accounts for
 *       silent servers.
 */
import type { Vantages } from "./types.ts";

/** The regions that no path contains. */
export const ELSEWHERE = "default";

/** The servers that speak for one place. */
export interface Speakers {
  readonly place: string;
  /** Indices: 0 is this server, the others follow in the order of their reports. */
  readonly servers: readonly number[];
}

/** The status of a target according to the servers of a place. */
export interface PlaceStatus {
  readonly status: "up" | "down";
  /** Names of the servers that report this status, sorted. */
  readonly servers: readonly string[];
}

/** By place. Places where the common status applies are missing. */
export type PlaceStatuses = Readonly<Record<string, PlaceStatus>>;

/**
 * Lists the speakers of each place that any server names, sorted by place. Empty if no server names
 * one.
 */
export function listSpeakers({ speaksFor, reports }: Vantages): readonly Speakers[] {
  const pathsByServer = [speaksFor, ...reports.map((report) => report.speaksFor)];
  const places = new Set(pathsByServer.flatMap((paths) => paths ?? []));
  if (places.size === 0) return [];

  return [...places.add(ELSEWHERE)].sort().map((place) => {
    const speaks = (paths: readonly string[] | undefined): boolean =>
      paths === undefined || paths.some((path) => containsPlace(path, place));
    return {
      place,
      servers: [...pathsByServer.keys()].filter((server) => speaks(pathsByServer[server])),
    };
  });
}

function containsPlace(path: string, place: string): boolean {
  return path === place || place.startsWith(`${path}/`);
}

/**
 * Computes the status of a target in each place. Returns undefined if all places agree with
 * `common`. `votes` and `names` are by server, as in `Speakers`. The vote of a server with another
 * list of targets is undefined.
 */
export function computePlaceStatuses(
  speakers: readonly Speakers[],
  votes: readonly (string | undefined)[],
  names: readonly string[],
  common: "up" | "down",
  last: PlaceStatuses = {},
): PlaceStatuses | undefined {
  const byPlace: Record<string, PlaceStatus> = {};
  let isDivided = false;
  for (const { place, servers } of speakers) {
    // If all servers speak for the place, the common status applies (V3).
    if (servers.length === votes.length) continue;

    const regional = countPlaceVotes(servers, votes, names, common, last[place]);
    if (regional === undefined) continue;
    isDivided ||= regional.status !== common;
    byPlace[place] = regional;
  }
  return isDivided ? byPlace : undefined;
}

/** Counts the votes of one place (V2). Returns undefined if the common status applies there. */
function countPlaceVotes(
  servers: readonly number[],
  votes: readonly (string | undefined)[],
  names: readonly string[],
  common: "up" | "down",
  last: PlaceStatus | undefined,
): PlaceStatus | undefined {
  const votersFor = (vote: string) => servers.filter((server) => votes[server] === vote);
  const [up, down] = [votersFor("u"), votersFor("d")];
  const judging = up.length + down.length;
  // Nobody can judge. Keep the last status if a vote is still to come from a server with another
  // list of targets.
  if (judging === 0)
    return servers.some((server) => votes[server] === undefined) ? last : undefined;

  const majority = down.length > up.length ? "down" : "up";
  const status = up.length === down.length ? common : majority;
  const isEnough = judging >= 2 && judging * 2 > servers.length;
  // Too few votes can only confirm the last status.
  if (!isEnough && status !== last?.status) return undefined;

  const reporters = (status === "down" ? down : up).map((server) => names[server]!);
  return { status, servers: reporters.sort() };
}
