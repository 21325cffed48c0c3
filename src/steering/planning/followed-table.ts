// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the statuses and loads that a cluster has published into the tracks of a follower, and
 * finds the failures that it doubts. following.ts defines "table", "digest" and "in doubt", and has
 * the invariants W1 to W8.
 */

import { findTargetList, listTargets } from "../health/agree.ts";
import { type Beliefs, unpackLoads } from "../health/beliefs.ts";
import { type LoadFact, mapResources } from "../health/load.ts";
import { isPushed } from "../health/outside.ts";
import { rememberList } from "../health/recent-lists.ts";
import { doubtTargets, type GuardedWay } from "../health/shrink-guard.ts";
import type { Track } from "../health/track.ts";
import { buildForcedTable, findForcedState } from "./forced.ts";
import {
  type Followed,
  type FollowedRegions,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";

/** Longer than an election or a change to another relay takes. Milliseconds. */
export const HEALTH_OLD_MS = 10_000;
/**
 * A server that has just started waits this long for its first table, however old the one on its
 * disk is.
 */
const START_MS = 3000;

/** Loads keep their weight for so long, and lose it over the time after that. Milliseconds. */
export const LOADS_FRESH_MS = 600_000;
export const LOADS_FADE_MS = 1_800_000;

/**
 * Writes the latest table into the tracks and loads. Returns whether the set of doubted targets has
 * changed.
 */
export function applyLatestTable(core: SteeringCore, now: number): boolean {
  const { following } = core;
  if (following === null || following.latest === null) return false;

  const { latest, takenFor, doubted } = following;
  const { beliefs, own } = latest;
  const isUnapplied = takenFor !== core.probed;
  // The loads of an old table are taken again at each tick, because they fade.
  if (isUnapplied || now - latest.at > HEALTH_OLD_MS) takeLoads(core, latest, now);
  if (!isUnapplied) return false;

  // Before the first table, apply the statuses that this server had saved itself (`own`).
  let { taken } = following;
  const ownKeys = taken === null && own !== null ? findTargetKeys(core, own.digest) : null;
  if (ownKeys !== null) {
    writeStatuses(core, readStatuses(ownKeys, own!.statuses), now);
    taken = own;
    // They are applied only once, even if the table cannot be read: local probes may be more recent
    // later.
    core.following = { ...following, taken };
  }

  const keys = findTargetKeys(core, beliefs.digest);
  if (keys === null) return false;
  const statuses = readStatuses(keys, beliefs.statuses);
  // An old table replaces no status that is known here (W5).
  for (const [key, { status }] of now - latest.at > HEALTH_OLD_MS ? core.tracks : []) {
    if (status !== "unknown") statuses.delete(key);
  }

  // A new revision raises no doubts (W3). The publisher may load a revision later than this server,
  // and lists its targets then.
  const isSameRevision = taken?.revision === latest.revision;
  const nowDoubted = new Set(
    isSameRevision ? findDoubtedFailures(core, statuses, taken!.digest !== beliefs.digest) : [],
  );
  for (const key of following.unsent ?? []) nowDoubted.delete(key);
  for (const key of nowDoubted) statuses.delete(key);
  writeStatuses(core, statuses, now);
  markUnprobed(core, keys, beliefs.statuses);

  const { revision } = latest;
  const { digest } = beliefs;
  const regions = readRegionalStatuses(beliefs, keys, nowDoubted);
  const applied = { takenFor: core.probed, taken: { revision, digest } };
  // The table counts as old HEALTH_OLD_MS after it arrived, but no sooner than START_MS after the
  // first one was applied.
  const oldAt = Math.max(following.oldAt ?? now + START_MS, latest.at + HEALTH_OLD_MS);
  core.following = { ...following, ...applied, doubted: nowDoubted, unsent: null, regions, oldAt };
  return nowDoubted.size !== doubted.size || [...nowDoubted].some((key) => !doubted.has(key));
}

/**
 * The regional statuses of a table by target key, without the targets in doubt, which this server
 * probes itself.
 */
function readRegionalStatuses(
  { regions }: Beliefs,
  keys: readonly string[],
  doubted: ReadonlySet<string>,
): FollowedRegions | null {
  if (regions === undefined) return null;
  const { places, divided } = regions;
  const known = divided.flatMap(([target, statuses]) => {
    const key = keys[target];
    return key === undefined || doubted.has(key) ? [] : [[key, statuses] as const];
  });
  return { places, divided: new Map(known) };
}

/**
 * Finds the list of target keys with this digest: the current one, a recent one, or that of either
 * configuration. Null if none matches.
 */
function findTargetKeys(core: SteeringCore, digest: string): readonly string[] | null {
  rememberList(core.recentLists, findTargetList(core.probed));
  const recent = core.recentLists.get(digest);
  if (recent !== undefined) return recent;

  // While a new configuration waits or was refused, the publisher has only one of the two.
  for (const { targets } of core.serving === null ? [] : [core, core.serving]) {
    const list = listTargets(targets.targets.map(({ key }) => key));
    if (list.digest === digest) return list.keys;
  }
  return null;
}

/**
 * Decodes the statuses, which have one letter for each key: `u` up, `d` down, `n` no verdict. Other
 * letters change nothing. Pushed targets are left out (W7).
 */
function readStatuses(keys: readonly string[], statuses: string): Map<string, Track["status"]> {
  const byKey = new Map<string, Track["status"]>();
  keys.forEach((key, i) => {
    if (isPushed(key)) return;
    if (statuses[i] === "n") byKey.set(key, "unknown");
    else if (statuses[i] === "u") byKey.set(key, "up");
    else if (statuses[i] === "d") byKey.set(key, "down");
  });
  return byKey;
}

/**
 * Marks the unknown targets that the cluster cannot probe (letter `a`). A status that is known
 * stays (W1).
 */
function markUnprobed({ tracks }: SteeringCore, keys: readonly string[], statuses: string): void {
  keys.forEach((key, i) => {
    const track = statuses[i] === "a" ? tracks.get(key) : undefined;
    if (track?.status !== "unknown" || track.abstained) return;
    tracks.set(key, { ...track, abstained: true, reason: "the cluster cannot probe it" });
  });
}

/**
 * Finds the newly reported failures that take out too much of a pool (W2). `isOtherList`: the table
 * has another list of targets than the last. Then only the failure of a target that is confirmed up
 * is new, since added targets may be down from the start (W3).
 */
function findDoubtedFailures(
  core: SteeringCore,
  statuses: ReadonlyMap<string, Track["status"]>,
  isOtherList: boolean,
): ReadonlySet<string> {
  const isDown = (key: string): boolean => core.tracks.get(key)?.status === "down";
  const isFalling = (track: Track | undefined): boolean =>
    isOtherList ? track?.status === "up" && !track.provisional : track?.status !== "down";
  const falling = [...statuses].filter(
    ([key, status]) => status === "down" && isFalling(core.tracks.get(key)),
  );
  if (falling.length === 0) return new Set();
  return doubtTargets(listGuardedWays(core), isDown, new Set(falling.map(([key]) => key)));
}

/**
 * Lists the endpoints for the shrink guard, once for each family. Forced endpoints do not count
 * (W3).
 */
function listGuardedWays(core: SteeringCore): readonly GuardedWay[] {
  const { desired, endpoints, targets, drains } = servingConfiguration(core);
  const forced = buildForcedTable(desired, core.forced, drains);

  return endpoints.endpoints.flatMap((endpoint): readonly GuardedWay[] => {
    const endpointTargets = targets.endpoints.get(endpoint.id);
    if (endpointTargets === undefined || findForcedState(forced, endpoint) !== null) return [];

    const { v4, v6, whole, upMin, addresses } = endpointTargets;
    const way = (family: string, keys: readonly string[] | null): readonly GuardedWay[] => {
      if (keys === null) return [];
      const allKeys = [...keys, ...whole];

      // `spare` is one less than the fewest failures that take it out. An address with 3 probes of
      // which 2 must be up (`upMin`) fails with 2 failures, so `spare` is 1. For a host name, all
      // addresses of one family must fail; `count` is the number in its smallest family.
      const families = [...Map.groupBy(addresses ?? [], (address) => address.family).values()];
      const count = addresses?.length ? Math.min(...families.map(({ length }) => length)) : 1;
      const probes = addresses?.[0]?.keys.length ?? allKeys.length;
      const spare = count * (probes - Math.min(upMin ?? probes, probes) + 1) - 1;
      return [{ group: `${endpoint.pool} ${family}`, targets: allKeys, spare }];
    };
    return v4 === null && v6 === null ? way("name", []) : [...way("v4", v4), ...way("v6", v6)];
  });
}

function writeStatuses(
  core: SteeringCore,
  statuses: ReadonlyMap<string, Track["status"]>,
  now: number,
): void {
  for (const [key, status] of statuses) {
    const track = core.tracks.get(key);
    if (track !== undefined) core.tracks.set(key, applyReportedStatus(track, status, now));
  }
}

/**
 * Returns the track with the status that the cluster reports. "unknown" is reported if the cluster
 * has no verdict, which `noVerdict` records. `fallen` remembers a "down" across that, so that the
 * next "up" counts as a recovery. `against` counts local outcomes that disagreed with the status,
 * and is reset.
 */
function applyReportedStatus(track: Track, status: Track["status"], now: number): Track {
  const isSettled = status === "unknown" ? track.noVerdict : !track.provisional;
  if (track.status === status && isSettled && track.against === 0) return track;

  const isNew = track.status !== status;
  const hasRecovered =
    isNew && status === "up" && (track.noVerdict ? track.fallen : track.status === "down");
  return {
    ...track,
    status,
    against: 0,
    provisional: false,
    ...(track.isInheritedDown && { isInheritedDown: status === "down" }),
    abstained: false,
    since: isNew ? now : track.since,
    seenAt: now,
    reason:
      status === "unknown" ? "the cluster has no verdict" : `the cluster reports it as ${status}`,
    fallen: status === "unknown" ? track.fallen : status === "down",
    ...((status === "unknown" || track.noVerdict) && { noVerdict: status === "unknown" }),
    recoveredAt: hasRecovered ? now : track.recoveredAt,
  };
}

/** Replaces the loads by those of the table, which fade as it ages (W1). */
function takeLoads(core: SteeringCore, { beliefs, at }: Followed, now: number): void {
  const { facts, draining, plan, tracks } = core.loadTable;
  const { loads } = beliefs;

  // The loads of a table are decoded once. Later calls only fade them.
  const isRead = core.following!.takenFor === core.probed;
  const read = loads === null || isRead ? null : unpackLoads(plan.endpoints.keys(), loads);
  // While endpoints come and go, many tables are about other endpoints than this server has.
  if (loads === null) core.loadTable.followed = null;
  else if (read !== null) core.loadTable.followed = { facts: read, at };
  const followedLoads = core.loadTable.followed;

  // With an old table, loads that this server has fetched since then stay (W5). The others, as
  // behind a firewall, remain the cluster's.
  const isOld = now - at > HEALTH_OLD_MS;
  const isOwn = (id: string): boolean =>
    isOld && (tracks.get(plan.endpoints.get(id)?.key ?? "")?.knownAt ?? at) > at;
  for (const id of facts.keys()) if (!isOwn(id)) facts.delete(id);
  for (const id of draining) if (!isOwn(id)) draining.delete(id);
  if (followedLoads === null) return;

  const isTaken = (id: string): boolean => plan.endpoints.has(id) && !isOwn(id);
  for (const id of loads!.draining) if (isTaken(id)) draining.add(id);

  // 1 for LOADS_FRESH_MS, then falling to 0 over LOADS_FADE_MS.
  const weight = Math.min(1, 1 - (now - followedLoads.at - LOADS_FRESH_MS) / LOADS_FADE_MS);
  if (weight <= 0) return;
  // As the loads fade, the weights of the configuration take over again, which is the goal.
  const fade = ({ load, capacity }: LoadFact): LoadFact => ({ load: load * weight, capacity });
  for (const [id, fact] of followedLoads.facts) {
    if (isTaken(id)) facts.set(id, { ...fade(fact), ...mapResources(fact.resources, fade) });
  }
}
