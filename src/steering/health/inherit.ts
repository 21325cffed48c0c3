// SPDX-License-Identifier: Apache-2.0
/**
 * Gives an initial status to probe targets that are new because the configuration changed. A target
 * is known by its key, which contains the settings of its probe. Its track is its status with its
 * history.
 *
 * So an edited probe has new targets. An endpoint that was down would be unknown until the first
 * outcome, and steering would answer with it; one that was up would lose its clients. To prevent
 * that, the new track begins with the old status. It is marked as provisional, so that its first
 * outcome decides at once.
 *
 * Invariants
 *   H1  Only an endpoint that existed before, with the same address in the answer, passes its
 *       status on. A new address has no known status.
 *   H2  A target inherits the status of the endpoint's removed targets: down if one was, else
 *       unknown if one was, else up, as in verdict.ts.
 *   H3  If none was removed, the probe was added. Its target begins as up: the other probes still
 *       decide, and an endpoint that had none, and therefore counted as up, stays in service.
 *   H4  Where several endpoints share a new target, an inherited status (H2) wins over an assumed
 *       "up" (H3). If they pass on different statuses, the target is unknown: it is not known which
 *       of them the new result will confirm.
 *   H5  H3 holds only if all probes of the endpoint must be up. If a few suffice, or one address of
 *       a CNAME target, an assumed "up" would bring a dead endpoint back. A new address of a CNAME
 *       target inherits from a removed one that was up, if any.
 */
import type { EndpointTargets, TargetPlan } from "./targets.ts";
import { newTrack, type Track } from "./track.ts";
import type { ProbedConfiguration, ProbedEndpoint } from "./types.ts";

/** A configuration, and the targets that were derived from it. */
export interface ProbedWith {
  readonly configuration: ProbedConfiguration;
  readonly plan: TargetPlan;
}

/** The state of the search for what new targets inherit. */
interface Inheritance {
  readonly tracks: ReadonlyMap<string, Track>;
  /** Keys of the new plan that have no track. */
  readonly newKeys: ReadonlySet<string>;
  /** All keys of the new plan. */
  readonly wantedKeys: ReadonlySet<string>;
  /**
   * By new key: the track that it inherits (H2). Null where the endpoints that share it differ
   * (H4).
   */
  readonly predecessors: Map<string, Track | null>;
  /** New keys of probes that were added, and begin as up (H3). */
  readonly added: Set<string>;
}

/**
 * Returns initial tracks for those targets of `after` that have none in `tracks` and can inherit a
 * status.
 */
export function inheritTracks(
  before: ProbedWith,
  tracks: ReadonlyMap<string, Track>,
  after: ProbedWith,
  now: number,
): ReadonlyMap<string, Track> {
  const newKeys = new Set(after.plan.targets.flatMap(({ key }) => (tracks.has(key) ? [] : [key])));
  if (newKeys.size === 0) return new Map();

  // Usually endpoints were only added and removed, so that nothing can be inherited.
  const changed = findChangedEndpoints(before.plan, after.plan);
  if (changed.size === 0) return new Map();

  const inheritance: Inheritance = {
    tracks,
    newKeys,
    wantedKeys: new Set(after.plan.targets.map((target) => target.key)),
    predecessors: new Map(),
    added: new Set(),
  };
  const oldEndpoints = endpointsById(before.configuration);
  for (const [id, endpoint] of endpointsById(after.configuration)) {
    const oldEndpoint = oldEndpoints.get(id);
    if (oldEndpoint === undefined || !changed.has(id)) continue;

    const oldTargets = before.plan.endpoints.get(id)!;
    const newTargets = after.plan.endpoints.get(id)!;
    for (const field of listAnswerFields(endpoint)) {
      // Skip a field whose address or name has changed (H1). Also skip an endpoint that is given as
      // a host name: each of its addresses is an endpoint of its own with the same targets, and
      // inherits for it.
      const isHostTarget = field === "target" && endpoint.host !== undefined;
      if (oldEndpoint[field] !== endpoint[field] || isHostTarget) continue;
      findPredecessors(inheritance, oldTargets, newTargets, field);
    }
  }

  return buildInheritedTracks(inheritance, now);
}

/** The ids of the endpoints that are in both plans, with different targets. */
function findChangedEndpoints(before: TargetPlan, after: TargetPlan): ReadonlySet<string> {
  const changed = new Set<string>();
  for (const [id, next] of after.endpoints) {
    if ((before.endpoints.get(id) ?? next) !== next) changed.add(id);
  }
  return changed;
}

/** Records what the new targets of one field of an endpoint inherit from its removed ones. */
function findPredecessors(
  { tracks, newKeys, wantedKeys, predecessors, added }: Inheritance,
  oldTargets: EndpointTargets,
  newTargets: EndpointTargets,
  field: AnswerField,
): void {
  const removedKeys = listFieldKeys(oldTargets, field).filter((key) => !wantedKeys.has(key));
  const removedTracks = removedKeys.flatMap((key) => tracks.get(key) ?? []);
  // A CNAME target (`addresses`) is up if one address is, so a removed target that was up goes
  // first (H5).
  const upAddress = oldTargets.addresses && removedTracks.find(({ status }) => status === "up");
  const predecessor = upAddress || worstOf(removedTracks);
  // Whether every probe must be up. Only then can an added one safely begin as up (H3, H5).
  const needsAll = newTargets.upMin === undefined && newTargets.addresses === undefined;

  for (const key of listFieldKeys(newTargets, field)) {
    if (!newKeys.has(key)) continue;
    if (removedKeys.length === 0 && needsAll) added.add(key);
    else if (predecessor !== null)
      predecessors.set(key, mergePredecessors(predecessors.get(key), predecessor));
  }
}

function buildInheritedTracks(
  { predecessors, added }: Inheritance,
  now: number,
): ReadonlyMap<string, Track> {
  const inherited = new Map<string, Track>();
  for (const [key, track] of predecessors) {
    if (track !== null) inherited.set(key, makeProvisional(track, now));
  }
  for (const key of added) {
    if (predecessors.has(key)) continue;
    const reason = "assumed up until the first probe result";
    inherited.set(key, { ...newTrack(now), status: "up", reason, seenAt: now, provisional: true });
  }
  return inherited;
}

/**
 * The fields of an endpoint that an answer may contain. `target` is its CNAME target, and no probe
 * target.
 */
type AnswerField = "v4" | "v6" | "target";

function listAnswerFields({ v4, v6 }: ProbedEndpoint): readonly AnswerField[] {
  if (v4 === null && v6 === null) return ["target"];
  return (["v4", "v6"] as const).filter((field) => (field === "v4" ? v4 : v6) !== null);
}

/** `whole` has the targets that judge the endpoint in all address families. */
function listFieldKeys(targets: EndpointTargets, field: AnswerField): readonly string[] {
  return field === "target" ? targets.whole : [...(targets[field] ?? []), ...targets.whole];
}

function endpointsById({ pools }: ProbedConfiguration): Map<string, ProbedEndpoint> {
  return new Map(
    pools.flatMap((pool) =>
      pool.endpoints.map((endpoint) => [`${pool.id}/${endpoint.id}`, endpoint] as const),
    ),
  );
}

const BADNESS = { up: 0, unknown: 1, down: 2 } as const satisfies Record<Track["status"], number>;

/** The track with the worst status (H2). Null if there is none, or that status is unknown. */
function worstOf(tracks: readonly Track[]): Track | null {
  let worst: Track | null = null;
  for (const track of tracks) {
    if (worst === null || BADNESS[track.status] > BADNESS[worst.status]) worst = track;
  }
  return worst === null || worst.status === "unknown" ? null : worst;
}

/**
 * Merges what two endpoints pass on to one target. `other` is undefined for the first of them, and
 * null if earlier ones have differed. Returns null if their statuses differ (H4).
 */
function mergePredecessors(other: Track | null | undefined, track: Track): Track | null {
  return other === undefined || other?.status === track.status ? (other ?? track) : null;
}

/**
 * Copies the status, and clears what belongs to the old probe. `against` counts outcomes that
 * contradict the status. `isInheritedDown` keeps a "down" from expiring.
 */
function makeProvisional(track: Track, now: number): Track {
  return {
    ...track,
    against: 0,
    seenAt: now,
    reason: track.provisional ? track.reason : `before the probe was changed: ${track.reason}`,
    rttMs: null,
    provisional: true,
    ...(track.status === "down" && { isInheritedDown: true }),
    abstained: false,
    certificate: null,
  };
}
