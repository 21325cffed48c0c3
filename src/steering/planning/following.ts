// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the health of endpoints that a cluster has published, on a server that follows the
 * cluster and does not probe. A "table" here is one such publication: the statuses of all probe
 * targets, and the loads. A target is "in doubt" if the follower does not believe its reported
 * failure, and probes it itself.
 *
 * The status of each target is written into its track, as if it had been probed here, so everything
 * else works as on a server that probes: verdicts, slow start, metrics. A table names targets by
 * their position in a sorted list of keys, and a "digest" identifies that list. In
 * `core.following`, `alone` is null while the cluster decides; while this server probes by itself,
 * it holds the address families in which a probe has passed. `takenFor` is the map of targets that
 * the latest table was applied to, or null if that is still to do.
 *
 * Invariants
 *   W1  A status does not expire without a new table. Only loads are forgotten, since an old load
 *       is worse than none: after LOADS_FRESH_MS they lose weight until they are gone.
 *   W2  A table that takes out too much of a pool (src/steering/health/shrink-guard.ts) changes
 *       nothing in the targets concerned. This server probes them by itself until the table is
 *       right again or its own probes agree with it.
 *   W3  A new revision may take out any number of endpoints, and forced endpoints count for no pool:
 *       both are decisions of an operator. Targets that have just been added may be down from the start.
 *   W4  Only targets in doubt are probed here, as long as tables arrive that this server can read.
 *   W5  After HEALTH_OLD_MS without a table, it probes all targets and asks for loads ("alone"),
 *       and the old table replaces no status that it knows. The next table ends that.
 *   W6  A firewall may keep this server from all endpoints. So in W5 failures count only after a
 *       probe of the same address family has passed, or if there is no other target to compare with.
 *   W7  Pushed verdicts arrive through the store, not through the table.
 *   W8  A doubt ends if this server cannot send the probe, as without its secret: nothing else would end it.
 */

import { isOutside } from "../../base/common/probe.ts";
import { type AgreedTrack, findTargetList, listTargets } from "../health/agree.ts";
import { type Beliefs, unpackLoads } from "../health/beliefs.ts";
import { type LoadFact, mapResources } from "../health/load.ts";
import { isPushed } from "../health/outside.ts";
import { rememberList } from "../health/recent-lists.ts";
import { doubtTargets, type GuardedWay } from "../health/shrink-guard.ts";
import type { Track } from "../health/track.ts";
import type { Outcome, ProbeTarget } from "../health/types.ts";
import type { SteeringEffect, TransitionNote } from "./effect.ts";
import { buildForcedTable, findForcedState } from "./forced.ts";
import { forgetAskedLoads } from "./loads.ts";
import {
  type Followed,
  type FollowedRegions,
  type Following,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";

const NOTHING_FOLLOWED: Following = {
  latest: null,
  takenFor: null,
  taken: null,
  doubted: new Set(),
  unsent: null,
  regions: null,
  oldAt: null,
  alone: null,
};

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
 * Stores the latest table, which the next tick applies. `latest` is null if following has just
 * begun.
 */
export function takeFollowed(core: SteeringCore, latest: Followed | null): void {
  core.following = { ...(core.following ?? NOTHING_FOLLOWED), latest, takenFor: null };
}

/**
 * Whether a follower still has no table, saved or received, and has not yet begun to probe alone
 * (W5).
 */
export function awaitsCluster({ following }: Pick<SteeringCore, "following">): boolean {
  return following !== null && following.latest === null && following.alone === null;
}

/** Uses the cluster's statuses by region as if this server had agreed on them with others. */
export function agreeWithFollowed(core: SteeringCore): void {
  const { following } = core;
  // The regional statuses do not apply once this server's own probes have begun to pass.
  const regions = following === null || following.alone?.size ? null : following.regions;
  core.places = regions?.places ?? [];
  if (regions === null) return;
  core.agreed = new Map(
    [...core.tracks].map(([key, track]): [string, AgreedTrack] => {
      const places = regions.divided.get(key);
      return [key, { own: track, track, common: null, ...(places && { places }) }];
    }),
  );
}

/**
 * Lists the targets that this server probes. A follower with current tables probes only those in
 * doubt (W4, W5).
 */
export function listLocalProbeTargets(core: SteeringCore): readonly ProbeTarget[] {
  const { following, loadTable, probed } = core;
  const targets = [...probed.values()];
  // True only on a follower whose tables are current. On other servers `following` is null.
  if (following?.alone === null) return targets.filter(({ key }) => following.doubted.has(key));

  const loads = [...loadTable.plan.targets.values()];
  // Probes that only observe run on no follower.
  const observed = following === null ? servingConfiguration(core).targets.observed : [];
  return [...targets, ...observed, ...loads.filter(({ load }) => load?.format !== "push")];
}

/**
 * Whether the outcome of a local probe counts. On a follower it may arrive after the doubt that
 * caused it has ended.
 */
export function admitOutcome(core: SteeringCore, outcome: Outcome): boolean {
  const { following, probed } = core;
  if (following === null || isPushed(outcome.key)) return true;

  const { alone, doubted } = following;
  const { family, probe } = probed.get(outcome.key)!;

  // A probe that cannot be sent ends its doubt (W8).
  if (outcome.blocked && doubted.has(outcome.key)) {
    const unsent = (following.unsent ?? new Set<string>()).add(outcome.key);
    core.following = { ...following, unsent, takenFor: null };
  }

  // An outside probe gets its verdict without the network, so a firewall does not matter (W6).
  if (isOutside(probe.kind)) return alone !== null || doubted.has(outcome.key);

  // While it probes alone, failures count only once a probe of the family has passed, or if there
  // is no other target (W6).
  if (outcome.passed && outcome.abstained !== true) alone?.add(family);
  // The failure of a doubted target always counts. With current tables, nothing else does.
  if (alone === null || doubted.has(outcome.key)) return doubted.has(outcome.key);
  if (alone.has(family)) return true;
  for (const target of probed.values()) {
    if (target.family === family && target.key !== outcome.key && !isOutside(target.probe.kind))
      return false;
  }
  return true;
}

/** Applies a new table and checks its age. Returns effects if the targets to probe have changed. */
export function applyFollowedHealth(core: SteeringCore, now: number): SteeringEffect[] {
  if (core.following === null) return [];
  const notes = [
    ...(applyLatestTable(core, now) ? [createDoubtNote(core)] : []),
    ...checkAge(core, now),
  ];
  if (notes.length === 0) return [];
  return [
    { kind: "probe", targets: listLocalProbeTargets(core) },
    { kind: "note", notes },
  ];
}

const NOTE_SUBJECT = { subject: "table", name: "health of the cluster" } as const;

/** Begins or ends probing alone, by the age of the table (W5). Returns a note if that changes. */
function checkAge(core: SteeringCore, now: number): readonly TransitionNote[] {
  const following = core.following!;
  // No table has set a deadline yet. It starts as soon as there is something to probe.
  if (following.oldAt === null) {
    const hasTargets = core.probed.size + core.loadTable.plan.targets.size > 0;
    if (hasTargets) core.following = { ...following, oldAt: now + HEALTH_OLD_MS };
    return [];
  }

  const isOld = now > following.oldAt;
  if (isOld === (following.alone !== null)) return [];
  core.following = { ...following, alone: isOld ? new Set() : null };
  forgetAskedLoads(core.loadTable, now);

  return isOld
    ? [
        {
          ...NOTE_SUBJECT,
          from: "current",
          to: "old",
          reason: "this server probes all endpoints itself",
        },
      ]
    : [
        {
          ...NOTE_SUBJECT,
          from: "old",
          to: "current",
          reason: "this server uses the health data of the cluster again",
        },
      ];
}

function createDoubtNote(core: SteeringCore): TransitionNote {
  const { size } = core.following!.doubted;
  const doubted = `${size} failures in doubt`;
  const reason =
    "the cluster reports too many endpoints of a pool as down at once, so this server probes them itself";
  return size > 0
    ? { ...NOTE_SUBJECT, from: "", to: doubted, reason }
    : {
        ...NOTE_SUBJECT,
        from: "in doubt",
        to: "believed",
        reason: "this server no longer doubts any failure that the cluster reports",
      };
}

/**
 * Writes the latest table into the tracks and loads. Returns whether the set of doubted targets has
 * changed.
 */
function applyLatestTable(core: SteeringCore, now: number): boolean {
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
