// SPDX-License-Identifier: Apache-2.0
/**
 * What is remembered of targets over a restart. Probes show within seconds what is up, but a dead target
 * takes all their timeouts. Nor do they show that a target was down a moment ago, so that its clients are
 * to return gradually, or what a region believes while its other servers are gone (V2 of
 * src/steering/health/speakers.ts).
 *
 * Invariants
 *   E1  A target that was down stays down until a probe passes. So does a new target at the address and
 *       port of one that was down and is gone: an edit or another version has changed its probe.
 *       No target is up because of this list. Only a recent status is taken over, by learned.ts.
 *   E2  What regions believed before the start keeps no target out of service that passes the probes of a
 *       server that hears too few others: it might do so for as long as they are gone.
 *   E3  A failure during the start of an endpoint is no outage after a restart either.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import type { AgreedTrack } from "../health/agree.ts";
import type { PlaceStatuses } from "../health/speakers.ts";
import { askedPart } from "../health/targets.ts";
import { newTrack, type Track } from "../health/track.ts";
import { describeMachine } from "./newcomers.ts";
import type { SteeringCore } from "./state.ts";

/** A target that was down, that has recovered lately, or of which regions believe different things. */
export interface EarlierTarget {
  readonly target: string;
  readonly down: boolean;
  /** On the clock of events; null: not lately. */
  readonly recoveredAt: number | null;
  readonly places?: PlaceStatuses;
  /** When the start of its endpoint ends or has ended (starts.ts), on the same clock. */
  readonly startEndsAt?: number;
  /** Its machines that have never been up (newcomers.ts). */
  readonly newcomers?: readonly string[];
}

/** The longest gradual return. Milliseconds. */
const RETURN_MS_MAX = 86_400_000;

/** What a server after this one is to know, in the order of the targets. */
export function targetsToRemember(core: SteeringCore, now: number): readonly EarlierTarget[] {
  const { tracks, agreed, following, earlierPlaces } = core;
  const rows: EarlierTarget[] = [];
  const starts = new Map(
    core.starts.entries().flatMap(([id, at]) => keysOf(core, id).map((key) => [key, at] as const)),
  );
  const newcomersByTarget = groupNewcomers(core);
  for (const [target, own] of tracks) {
    // What was agreed on last stays while the thread of the cluster is restarted, or has ended.
    const common = following === null ? agreed.get(target) : undefined;
    const track = common?.track ?? own;
    const down = wasDown(track);
    const isRecent = !down && now - (track.recoveredAt ?? Number.NEGATIVE_INFINITY) < RETURN_MS_MAX;
    const places = earlierPlaces.get(target) ?? common?.places;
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

/** By target. Pools may share a target, and its machine may be new in only one of them. */
function groupNewcomers(core: SteeringCore): ReadonlyMap<string, readonly string[]> {
  const byTarget = new Map<string, string[]>();
  if (core.newcomers.size === 0) return byTarget;

  for (const { id, pool, endpoint } of core.endpoints.endpoints) {
    const machine = describeMachine(pool, endpoint);
    const [target] = core.newcomers.has(machine) ? keysOf(core, id) : [];
    if (target !== undefined) getOrCompute(byTarget, target, () => []).push(machine);
  }
  return byTarget;
}

function keysOf({ targets }: SteeringCore, endpoint: string): readonly string[] {
  const { v4, v6, whole = [], addresses = [] } = targets.endpoints.get(endpoint) ?? {};
  return [...(v4 ?? []), ...(v6 ?? []), ...whole, ...addresses.flatMap(({ keys }) => keys)];
}

/** E3. */
function recallStarts(core: SteeringCore, earlier: readonly EarlierTarget[]): void {
  const ends = new Map(earlier.map(({ target, startEndsAt }) => [target, startEndsAt]));
  for (const { id, endpoint } of core.endpoints.endpoints) {
    if (endpoint.from === undefined || !("source" in endpoint.from)) continue;
    const [endsAt] = keysOf(core, id).flatMap((key) => ends.get(key) ?? []);
    if (endsAt !== undefined) core.starts.set(id, endsAt);
  }
}

function wasDown({ status, fallen }: Track): boolean {
  return status === "down" || (status === "unknown" && fallen);
}

/** Gives the first tracks of a start. Call it when the targets are planned. */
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
    tracks.set(target, { ...(down ? stillDown(reason, now) : newTrack(now)), recoveredAt });
  }
  return new Map([...tracks, ...replacingDown(core, tracks, now)]);
}

function stillDown(reason: string, now: number): Track {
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

/** E1: the tracks of wanted targets that take the place of one that is down among `known`. */
export function replacingDown(
  { targets: { targets } }: SteeringCore,
  known: ReadonlyMap<string, Track>,
  now: number,
): ReadonlyMap<string, Track> {
  const down = new Map(known.entries().filter(([, track]) => wasDown(track)));
  if (down.size === 0) return down;
  for (const { key } of targets) down.delete(key);
  const reasons = new Map(down.entries().map(([key, { reason }]) => [askedPart(key), reason]));
  const tracks = new Map<string, Track>();
  for (const { key } of reasons.size === 0 ? [] : targets) {
    const reason = known.has(key) ? undefined : reasons.get(askedPart(key));
    if (reason !== undefined) tracks.set(key, stillDown(reason, now));
  }
  return tracks;
}

/** What was agreed on last, with what regions believed before the start. `isCutOff`: E2. */
export function agreedBefore(
  { agreed, earlierPlaces, tracks }: Pick<SteeringCore, "agreed" | "earlierPlaces" | "tracks">,
  isCutOff: boolean,
): SteeringCore["agreed"] {
  if (earlierPlaces.size === 0) return agreed;
  const before = new Map(agreed);
  for (const [target, places] of earlierPlaces) {
    const own = tracks.get(target);
    if (own === undefined) continue;
    const last: AgreedTrack = before.get(target) ?? { own, track: own, common: null };
    const { places: _, ...rest } = last;
    before.set(target, isCutOff && own.status === "up" ? rest : { ...last, places });
  }
  return before;
}

/** Call when enough other servers report: from the first outcome on, the new beliefs count. */
export function forgetEarlierPlaces(core: SteeringCore): void {
  if (core.earlierPlaces.size === 0) return;
  core.earlierPlaces = new Map(
    [...core.earlierPlaces].filter(([target]) => core.tracks.get(target)?.status === "unknown"),
  );
}
