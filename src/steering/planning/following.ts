// SPDX-License-Identifier: Apache-2.0
/**
 * Takes over what a cluster believes of endpoints, on a server that follows it.
 *
 * The status of each target is written into its track, as if it had been probed here, so everything
 * else works as on a server that probes: verdicts, slow start, metrics.
 *
 * Invariants
 *   W1  No status expires without news. Only loads are forgotten, since an old load is worse than
 *       none: after LOADS_FRESH_MS they lose weight until they are gone.
 *   W2  A table that takes out too much of a pool (src/steering/health/shrink-guard.ts) changes nothing in the
 *       targets concerned. This server probes them by itself until the table is right again or its
 *       own probes agree with it.
 *   W3  A new revision may take out any number of endpoints, and forced endpoints count for no pool:
 *       both are decisions of an operator. Targets that have just been added may be down from the start.
 *   W4  Only targets in doubt are probed here, as long as tables arrive that this server can read.
 *   W5  After HEALTH_OLD_MS without one it probes all targets and asks for loads, and an old table
 *       replaces nothing that it knows. The next table ends that.
 *   W6  A firewall may keep this server from all endpoints. So in W5 failures count only after a
 *       probe of the same address family has passed, or if there is no other target to compare with.
 *   W7  Pushed verdicts come by the store, not by the table.
 *   W8  A doubt ends if this server cannot send the probe, as without its secret: nothing else would end it.
 */

import { isOutside } from "../../base/common/probe.ts";
import { type AgreedTrack, listTargets, targetList } from "../health/agree.ts";
import { type Beliefs, unpackLoads } from "../health/beliefs.ts";
import { byResource, type LoadFact } from "../health/load.ts";
import { isPushed } from "../health/outside.ts";
import { rememberList } from "../health/recent-lists.ts";
import { doubtTargets, type GuardedWay } from "../health/shrink-guard.ts";
import type { Track } from "../health/track.ts";
import type { Outcome, ProbeTarget } from "../health/types.ts";
import type { SteeringEffect, TransitionNote } from "./effect.ts";
import { forcedFor, forcedTable } from "./forced.ts";
import { forgetAskedLoads } from "./loads.ts";
import {
  type Followed,
  type FollowedRegions,
  type Following,
  type SteeringCore,
  served,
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
/** A server that has just started has its first table by then, however old the one on its disk is. */
const START_MS = 3000;

/** Loads keep their weight for so long, and lose it over the time after that. Milliseconds. */
export const LOADS_FRESH_MS = 600_000;
export const LOADS_FADE_MS = 1_800_000;

/** From now on this server follows a cluster; `latest` null: from which nothing has come yet. */
export function takeFollowed(core: SteeringCore, latest: Followed | null): void {
  core.following = { ...(core.following ?? NOTHING_FOLLOWED), latest, takenFor: null };
}

/** A follower that has neither read its saved table nor got one. W5 ends that. */
export function awaitsCluster({ following }: Pick<SteeringCore, "following">): boolean {
  return following !== null && following.latest === null && following.alone === null;
}

/** Lets the regions of the cluster count as if this server had agreed on them with others. */
export function agreeWithFollowed(core: SteeringCore): void {
  const { following } = core;
  // What this server probes by itself is no matter of regions.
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

/** What the prober of this server asks (W4, W5). */
export function probedHere(core: SteeringCore): readonly ProbeTarget[] {
  const { following, loadTable, probed } = core;
  const targets = [...probed.values()];
  if (following?.alone === null) return targets.filter(({ key }) => following.doubted.has(key));
  const loads = [...loadTable.plan.targets.values()];
  const observed = following === null ? served(core).targets.observed : [];
  return [...targets, ...observed, ...loads.filter(({ load }) => load?.format !== "push")];
}

/** Whether the outcome of an own probe counts. It may answer what was in doubt a moment ago. */
export function admitOutcome(core: SteeringCore, outcome: Outcome): boolean {
  const { following, probed } = core;
  if (following === null || isPushed(outcome.key)) return true;
  const { alone, doubted } = following;
  const { family, probe } = probed.get(outcome.key)!;
  if (outcome.blocked && doubted.has(outcome.key)) {
    const unsent = (following.unsent ?? new Set<string>()).add(outcome.key);
    core.following = { ...following, unsent, takenFor: null };
  }
  if (isOutside(probe.kind)) return alone !== null || doubted.has(outcome.key);
  // W6.
  if (outcome.passed && outcome.abstained !== true) alone?.add(family);
  if (alone === null || doubted.has(outcome.key)) return doubted.has(outcome.key);
  if (alone.has(family)) return true;
  for (const one of probed.values()) {
    if (one.family === family && one.key !== outcome.key && !isOutside(one.probe.kind))
      return false;
  }
  return true;
}

/** Takes over what is new, and asks for the probes that it takes. */
export function follow(core: SteeringCore, now: number): SteeringEffect[] {
  if (core.following === null) return [];
  const notes = [...(takeOver(core, now) ? [doubtNote(core)] : []), ...checkAge(core, now)];
  if (notes.length === 0) return [];
  return [
    { kind: "probe", targets: probedHere(core) },
    { kind: "note", notes },
  ];
}

const ABOUT = { subject: "table", name: "health of the cluster" } as const;

/** W5. Gives a note if that begins or ends. */
function checkAge(core: SteeringCore, now: number): readonly TransitionNote[] {
  const following = core.following!;
  if (following.oldAt === null) {
    const isAsking = core.probed.size + core.loadTable.plan.targets.size > 0;
    if (isAsking) core.following = { ...following, oldAt: now + HEALTH_OLD_MS };
    return [];
  }
  const isOld = now > following.oldAt;
  if (isOld === (following.alone !== null)) return [];
  core.following = { ...following, alone: isOld ? new Set() : null };
  forgetAskedLoads(core.loadTable, now);
  return isOld
    ? [{ ...ABOUT, from: "current", to: "old", reason: "this server probes all endpoints itself" }]
    : [
        {
          ...ABOUT,
          from: "old",
          to: "current",
          reason: "this server uses the health data of the cluster again",
        },
      ];
}

function doubtNote(core: SteeringCore): TransitionNote {
  const { size } = core.following!.doubted;
  const doubted = `${size} failures in doubt`;
  const reason =
    "the cluster reports too many endpoints of a pool as down at once, so this server probes them itself";
  return size > 0
    ? { ...ABOUT, from: "", to: doubted, reason }
    : {
        ...ABOUT,
        from: "in doubt",
        to: "believed",
        reason: "this server no longer doubts any failure that the cluster reports",
      };
}

/** True if other targets are in doubt than before. */
function takeOver(core: SteeringCore, now: number): boolean {
  const { following } = core;
  if (following === null || following.latest === null) return false;
  const { latest, takenFor, doubted } = following;
  const { beliefs, own } = latest;
  const isNew = takenFor !== core.probed;
  if (isNew || now - latest.at > HEALTH_OLD_MS) takeLoads(core, latest, now);
  if (!isNew) return false;
  let { taken } = following;
  const ownKeys = taken === null && own !== null ? keysOf(core, own.digest) : null;
  if (ownKeys !== null) {
    write(core, readStatuses(ownKeys, own!.statuses), now);
    taken = own;
    // Only once, also if the table cannot be read: own probes may know better later.
    core.following = { ...following, taken };
  }
  const keys = keysOf(core, beliefs.digest);
  if (keys === null) return false;
  const wanted = readStatuses(keys, beliefs.statuses);
  // W5.
  for (const [key, { status }] of now - latest.at > HEALTH_OLD_MS ? core.tracks : []) {
    if (status !== "unknown") wanted.delete(key);
  }
  // W3. The publisher may load a revision later than this server, and lists its targets then.
  const isSame = taken?.revision === latest.revision;
  const next = new Set(isSame ? doubtsOf(core, wanted, taken!.digest !== beliefs.digest) : []);
  for (const key of following.unsent ?? []) next.delete(key);
  for (const key of next) wanted.delete(key);
  write(core, wanted, now);
  markUnprobed(core, keys, beliefs.statuses);
  const { revision } = latest;
  const { digest } = beliefs;
  const regions = regionsOf(beliefs, keys, next);
  const about = { takenFor: core.probed, taken: { revision, digest } };
  const oldAt = Math.max(following.oldAt ?? now + START_MS, latest.at + HEALTH_OLD_MS);
  core.following = { ...following, ...about, doubted: next, unsent: null, regions, oldAt };
  return next.size !== doubted.size || [...next].some((key) => !doubted.has(key));
}

/** What this server probes by itself is no matter of regions. */
function regionsOf(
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

/** The list of targets with this digest: of all, of one of two configurations, or a recent one; null if none has it. */
function keysOf(core: SteeringCore, digest: string): readonly string[] | null {
  rememberList(core.recentLists, targetList(core.probed));
  const recent = core.recentLists.get(digest);
  if (recent !== undefined) return recent;
  // While a new configuration waits or was refused, the publisher has only one of the two.
  for (const { targets } of core.serving === null ? [] : [core, core.serving]) {
    const list = listTargets(targets.targets.map(({ key }) => key));
    if (list.digest === digest) return list.keys;
  }
  return null;
}

function readStatuses(keys: readonly string[], statuses: string): Map<string, Track["status"]> {
  const found = new Map<string, Track["status"]>();
  keys.forEach((key, i) => {
    if (isPushed(key)) return;
    if (statuses[i] === "n") found.set(key, "unknown");
    else if (statuses[i] === "u") found.set(key, "up");
    else if (statuses[i] === "d") found.set(key, "down");
  });
  return found;
}

/** W1: a status that is known stays. */
function markUnprobed({ tracks }: SteeringCore, keys: readonly string[], statuses: string): void {
  keys.forEach((key, i) => {
    const track = statuses[i] === "a" ? tracks.get(key) : undefined;
    if (track?.status !== "unknown" || track.abstained) return;
    tracks.set(key, { ...track, abstained: true, reason: "the cluster cannot probe it" });
  });
}

function doubtsOf(
  core: SteeringCore,
  wanted: ReadonlyMap<string, Track["status"]>,
  isOtherList: boolean,
): ReadonlySet<string> {
  const isDown = (key: string): boolean => core.tracks.get(key)?.status === "down";
  const isFalling = (track: Track | undefined): boolean =>
    isOtherList ? track?.status === "up" && !track.provisional : track?.status !== "down";
  const falling = [...wanted].filter(
    ([key, status]) => status === "down" && isFalling(core.tracks.get(key)),
  );
  if (falling.length === 0) return new Set();
  return doubtTargets(waysOf(core), isDown, new Set(falling.map(([key]) => key)));
}

/** W3: endpoints that are not forced, in each of their families. */
function waysOf(core: SteeringCore): readonly GuardedWay[] {
  const { desired, endpoints, targets, drains } = served(core);
  const forced = forcedTable(desired, core.forced, drains);
  return endpoints.endpoints.flatMap((one): readonly GuardedWay[] => {
    const own = targets.endpoints.get(one.id);
    if (own === undefined || forcedFor(forced, one) !== null) return [];
    const { v4, v6, whole, upMin, addresses } = own;
    const way = (family: string, keys: readonly string[] | null): readonly GuardedWay[] => {
      if (keys === null) return [];
      const all = [...keys, ...whole];
      // Of a name: the fewest failures that can take it out, with all addresses of one family.
      const families = [...Map.groupBy(addresses ?? [], (each) => each.family).values()];
      const count = addresses?.length ? Math.min(...families.map(({ length }) => length)) : 1;
      const probes = addresses?.[0]?.keys.length ?? all.length;
      const spare = count * (probes - Math.min(upMin ?? probes, probes) + 1) - 1;
      return [{ group: `${one.pool} ${family}`, targets: all, spare }];
    };
    return v4 === null && v6 === null ? way("name", []) : [...way("v4", v4), ...way("v6", v6)];
  });
}

function write(
  core: SteeringCore,
  wanted: ReadonlyMap<string, Track["status"]>,
  now: number,
): void {
  for (const [key, status] of wanted) {
    const track = core.tracks.get(key);
    if (track !== undefined) core.tracks.set(key, reportedTrack(track, status, now));
  }
}

function reportedTrack(track: Track, status: Track["status"], now: number): Track {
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

/** W1. */
function takeLoads(core: SteeringCore, { beliefs, at }: Followed, now: number): void {
  const { facts, draining, plan, tracks } = core.loadTable;
  const { loads } = beliefs;
  const isRead = core.following!.takenFor === core.probed;
  const read = loads === null || isRead ? null : unpackLoads(plan.endpoints.keys(), loads);
  // While endpoints come and go, many tables are about other endpoints than this server has.
  if (loads === null) core.loadTable.followed = null;
  else if (read !== null) core.loadTable.followed = { facts: read, at };
  const known = core.loadTable.followed;
  // W5. The loads of endpoints that a firewall hides stay those of the cluster.
  const isOld = now - at > HEALTH_OLD_MS;
  const isOwn = (id: string): boolean =>
    isOld && (tracks.get(plan.endpoints.get(id)?.key ?? "")?.knownAt ?? at) > at;
  for (const id of facts.keys()) if (!isOwn(id)) facts.delete(id);
  for (const id of draining) if (!isOwn(id)) draining.delete(id);
  if (known === null) return;
  const isTaken = (id: string): boolean => plan.endpoints.has(id) && !isOwn(id);
  for (const id of loads!.draining) if (isTaken(id)) draining.add(id);
  const weight = Math.min(1, 1 - (now - known.at - LOADS_FRESH_MS) / LOADS_FADE_MS);
  if (weight <= 0) return;
  // A smaller load leaves the weights of the configuration: that is what is wanted in the end.
  const fade = ({ load, capacity }: LoadFact): LoadFact => ({ load: load * weight, capacity });
  for (const [id, fact] of known.facts) {
    if (isTaken(id)) facts.set(id, { ...fade(fact), ...byResource(fact.resources, fade) });
  }
}
