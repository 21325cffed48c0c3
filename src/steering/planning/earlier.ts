// SPDX-License-Identifier: Apache-2.0
/**
 * Saves and restores the health of probe targets across a restart. Probes show within seconds what
 * is up, but a dead target takes all their timeouts. Nor do they show that a target was down a
 * moment ago, so that its clients should return gradually. Nor do they show its status in a region
 * whose own servers are gone (V2 of src/steering/health/speakers.ts).
 *
 * Invariants
 *   E1  A target that was down stays down until a probe passes. So does a new target at the address and
 *       port of one that was down and is gone: an edit or another version has changed its probe.
 *       No target is up because of this list. Only a recent status is taken over, by learned.ts.
 *   E2  The regional statuses from before the start do not keep a target out of service if it
 *       passes the probes of a server that gets too few reports from others. They might otherwise
 *       do so for as long as the others are gone.
 *   E3  A failure during the start of an endpoint is no outage after a restart either.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import type { AgreedTrack } from "../health/agree.ts";
import type { PlaceStatuses } from "../health/speakers.ts";
import { targetKeyPrefix } from "../health/targets.ts";
import { newTrack, type Track } from "../health/track.ts";
import { describeMachine } from "./newcomers.ts";
import type { SteeringCore } from "./state.ts";

/**
 * A target that was down, has recovered recently, or has different statuses in different regions.
 */
export interface EarlierTarget {
  /** The key of the target: one distinct probe request. */
  readonly target: string;
  readonly down: boolean;
  /** When it recovered, on the clock of events. Null if not recently. */
  readonly recoveredAt: number | null;
  /**
   * Its status by place, such as a continent, if the servers there see it otherwise than the
   * cluster.
   */
  readonly places?: PlaceStatuses;
  /** When the start of its endpoint ends or has ended (starts.ts), on the same clock. */
  readonly startEndsAt?: number;
  /** Its machines that have never been up (newcomers.ts). */
  readonly newcomers?: readonly string[];
}

/** The longest gradual return. Milliseconds. */
const RETURN_MS_MAX = 86_400_000;

/** Lists what the next server process should know about the targets, in their order. */
export function listTargetsToRemember(core: SteeringCore, now: number): readonly EarlierTarget[] {
  const { tracks, agreed, following, earlierPlaces } = core;
  const rows: EarlierTarget[] = [];
  // By target: when the start of its endpoint ends. A discovered endpoint may fail until then
  // without an outage.
  const starts = new Map(
    core.starts
      .entries()
      .flatMap(([id, endsAt]) => listTargetKeys(core, id).map((key) => [key, endsAt] as const)),
  );
  const newcomersByTarget = groupNewcomers(core);

  for (const [target, localTrack] of tracks) {
    // The last agreed state stays while the thread of the cluster is restarted, or has ended.
    const agreement = following === null ? agreed.get(target) : undefined;
    const track = agreement?.track ?? localTrack;
    const down = wasDown(track);
    const isRecent = !down && now - (track.recoveredAt ?? Number.NEGATIVE_INFINITY) < RETURN_MS_MAX;
    const places = earlierPlaces.get(target) ?? agreement?.places;
    const startEndsAt = starts.get(target);
    const isStarting = startEndsAt !== undefined && now < startEndsAt;
    const newcomers = newcomersByTarget.get(target);
    if (!down && !isRecent && !isStarting && !places && !newcomers) continue;

    const recoveredAt = isRecent ? track.recoveredAt : null;
    const start = startEndsAt !== undefined && { startEndsAt };
    const optional = { ...(places && { places }), ...start, ...(newcomers && { newcomers }) };
    rows.push({ target, down, recoveredAt, ...optional });
  }
  return rows;
}

/**
 * By target: its machines that have never been up. Pools may share a target, and its machine may be
 * new in only one of them. A machine is listed under its first target only.
 */
function groupNewcomers(core: SteeringCore): ReadonlyMap<string, readonly string[]> {
  const byTarget = new Map<string, string[]>();
  if (core.newcomers.size === 0) return byTarget;

  for (const { id, pool, endpoint } of core.endpoints.endpoints) {
    const machine = describeMachine(pool, endpoint);
    const [target] = core.newcomers.has(machine) ? listTargetKeys(core, id) : [];
    if (target !== undefined) getOrCompute(byTarget, target, () => []).push(machine);
  }
  return byTarget;
}

/** The keys of all targets that judge an endpoint. */
function listTargetKeys({ targets }: SteeringCore, endpoint: string): readonly string[] {
  const { v4, v6, whole = [], addresses = [] } = targets.endpoints.get(endpoint) ?? {};
  return [...(v4 ?? []), ...(v6 ?? []), ...whole, ...addresses.flatMap(({ keys }) => keys)];
}

/**
 * Restores when the starts of discovered endpoints end, so that a failure during a start is still
 * no outage (E3).
 */
function recallStarts(core: SteeringCore, earlier: readonly EarlierTarget[]): void {
  const ends = new Map(earlier.map(({ target, startEndsAt }) => [target, startEndsAt]));
  for (const { id, endpoint } of core.endpoints.endpoints) {
    if (endpoint.from === undefined || !("source" in endpoint.from)) continue;
    const [endsAt] = listTargetKeys(core, id).flatMap((key) => ends.get(key) ?? []);
    if (endsAt !== undefined) core.starts.set(id, endsAt);
  }
}

/** `fallen`: it went down and has not been up since, although that status may have expired. */
function wasDown({ status, fallen }: Track): boolean {
  return status === "down" || (status === "unknown" && fallen);
}

/**
 * Restores the saved state, and returns the initial tracks. Call it after the targets are planned.
 */
export function recallTargets(
  core: SteeringCore,
  earlier: readonly EarlierTarget[],
  now: number,
): ReadonlyMap<string, Track> {
  core.earlierPlaces = new Map(
    earlier.flatMap(({ target, places }) => (places === undefined ? [] : [[target, places]])),
  );

  recallStarts(core, earlier);
  for (const { newcomers = [] } of earlier)
    for (const machine of newcomers) core.newcomers.add(machine);

  const reason = "down before the server started";
  const tracks = new Map<string, Track>();
  for (const { target, down, recoveredAt } of earlier) {
    tracks.set(target, { ...(down ? createDownTrack(reason, now) : newTrack(now)), recoveredAt });
  }
  return new Map([...tracks, ...inheritDownTracks(core, tracks, now)]);
}

/**
 * A track that is down until a probe passes: `provisional` lets the first outcome decide, and
 * `isInheritedDown` keeps the status from expiring.
 */
function createDownTrack(reason: string, now: number): Track {
  return {
    ...newTrack(now),
    status: "down",
    reason,
    seenAt: now,
    fallen: true,
    provisional: true,
    isInheritedDown: true,
  };
}

/**
 * Returns "down" tracks for new targets that replace a removed one which was down at the same
 * address and port (E1).
 */
export function inheritDownTracks(
  { targets: { targets } }: SteeringCore,
  known: ReadonlyMap<string, Track>,
  now: number,
): ReadonlyMap<string, Track> {
  const down = new Map(known.entries().filter(([, track]) => wasDown(track)));
  if (down.size === 0) return down;

  // Keep the targets that are gone, and index their reasons by kind of probe, address and port.
  for (const { key } of targets) down.delete(key);
  const reasons = new Map(
    down.entries().map(([key, { reason }]) => [targetKeyPrefix(key), reason]),
  );

  const tracks = new Map<string, Track>();
  for (const { key } of reasons.size === 0 ? [] : targets) {
    const reason = known.has(key) ? undefined : reasons.get(targetKeyPrefix(key));
    if (reason !== undefined) tracks.set(key, createDownTrack(reason, now));
  }
  return tracks;
}

/**
 * The last agreement of the cluster, with the regional statuses from before the start. If this
 * server is cut off from the others, these statuses are dropped for targets that it finds up (E2).
 */
export function restoreAgreedPlaces(
  { agreed, earlierPlaces, tracks }: Pick<SteeringCore, "agreed" | "earlierPlaces" | "tracks">,
  isCutOff: boolean,
): SteeringCore["agreed"] {
  if (earlierPlaces.size === 0) return agreed;

  const before = new Map(agreed);
  for (const [target, places] of earlierPlaces) {
    const localTrack = tracks.get(target);
    if (localTrack === undefined) continue;
    const last: AgreedTrack = before.get(target) ?? {
      own: localTrack,
      track: localTrack,
      common: null,
    };
    const { places: _, ...rest } = last;
    before.set(target, isCutOff && localTrack.status === "up" ? rest : { ...last, places });
  }
  return before;
}

/**
 * Drops the saved regional statuses of targets that have an outcome. Call it when enough other
 * servers report.
 */
export function forgetEarlierPlaces(core: SteeringCore): void {
  if (core.earlierPlaces.size === 0) return;
  core.earlierPlaces = new Map(
    [...core.earlierPlaces].filter(([target]) => core.tracks.get(target)?.status === "unknown"),
  );
}
