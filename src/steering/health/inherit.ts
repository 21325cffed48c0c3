// SPDX-License-Identifier: Apache-2.0
/**
 * The initial status of targets that are new because the configuration changed.
 *
 * An edited probe has new targets. An endpoint that was down would be unknown until the first
 * outcome, and steering would answer with it; one that was up would lose its clients. So the old
 * status holds until the new target has an outcome of its own: the track begins with it, and is
 * marked provisional (K5 of track.ts).
 *
 * Invariants
 *   H1  Only an endpoint that existed before, with the same address in the answer, passes its
 *       status on. A new address has no known status.
 *   H2  A target inherits the status of the endpoint's removed targets: down if one was, else
 *       unknown if one was, else up, as in verdict.ts.
 *   H3  If none was removed, the probe was added. Its target begins as up: the other probes still
 *       decide, and an endpoint that had none, and therefore counted as up, stays in service.
 *   H4  Where several endpoints share a new target, what they inherit by H2 goes before H3. If it
 *       differs, the target is unknown: it is not known which of them the new result will confirm.
 *   H5  Where one target that is up can outweigh others, H3 does not apply: it would bring a dead
 *       endpoint back. A new address of a CNAME target inherits from a removed one that was up, if any.
 */
import type { EndpointTargets, TargetPlan } from "./targets.ts";
import { newTrack, type Track } from "./track.ts";
import type { ProbedConfiguration, ProbedEndpoint } from "./types.ts";

export interface ProbedWith {
  readonly configuration: ProbedConfiguration;
  readonly plan: TargetPlan;
}

/** Tracks for targets of `after` that have none in `tracks`, as far as there is something to inherit. */
export function inheritTracks(
  before: ProbedWith,
  tracks: ReadonlyMap<string, Track>,
  after: ProbedWith,
  now: number,
): ReadonlyMap<string, Track> {
  const fresh = new Set(after.plan.targets.flatMap(({ key }) => (tracks.has(key) ? [] : [key])));
  // Most often endpoints have only come and gone.
  const changed = new Set<string>();
  for (const [id, next] of fresh.size === 0 ? [] : after.plan.endpoints) {
    if ((before.plan.endpoints.get(id) ?? next) !== next) changed.add(id);
  }
  if (changed.size === 0) return new Map();

  const wanted = new Set(after.plan.targets.map((target) => target.key));
  const old = endpointsById(before.configuration);
  /** By H2; null where endpoints differ. */
  const believed = new Map<string, Track | null>();
  const added = new Set<string>();
  for (const [id, endpoint] of endpointsById(after.configuration)) {
    const was = old.get(id);
    if (was === undefined || !changed.has(id)) continue;
    const then = before.plan.endpoints.get(id)!;
    const next = after.plan.endpoints.get(id)!;
    for (const way of waysOf(endpoint)) {
      // The members of a host endpoint have the same targets, and inherit for it.
      if (was[way] !== endpoint[way] || (way === "target" && endpoint.host !== undefined)) continue;
      const gone = keysOf(then, way).filter((key) => !wanted.has(key));
      const left = gone.flatMap((key) => tracks.get(key) ?? []);
      const wasUp = then.addresses && left.find(({ status }) => status === "up");
      const worst = wasUp || worstOf(left);
      const needsAll = next.upMin === undefined && next.addresses === undefined;
      for (const key of keysOf(next, way)) {
        if (!fresh.has(key)) continue;
        if (gone.length === 0 && needsAll) added.add(key);
        else if (worst !== null) believed.set(key, agree(believed.get(key), worst));
      }
    }
  }

  const inherited = new Map<string, Track>();
  for (const [key, track] of believed) {
    if (track !== null) inherited.set(key, provisional(track, now));
  }
  for (const key of added) {
    if (believed.has(key)) continue;
    const reason = "assumed up until the first probe result";
    inherited.set(key, { ...newTrack(now), status: "up", reason, seenAt: now, provisional: true });
  }
  return inherited;
}

/** What an answer may carry. */
type Way = "v4" | "v6" | "target";

function waysOf({ v4, v6 }: ProbedEndpoint): readonly Way[] {
  if (v4 === null && v6 === null) return ["target"];
  return (["v4", "v6"] as const).filter((way) => (way === "v4" ? v4 : v6) !== null);
}

function keysOf(targets: EndpointTargets, way: Way): readonly string[] {
  return way === "target" ? targets.whole : [...(targets[way] ?? []), ...targets.whole];
}

function endpointsById({ pools }: ProbedConfiguration): Map<string, ProbedEndpoint> {
  return new Map(
    pools.flatMap((pool) => pool.endpoints.map((one) => [`${pool.id}/${one.id}`, one] as const)),
  );
}

const BADNESS = { up: 0, unknown: 1, down: 2 } as const satisfies Record<Track["status"], number>;

/** H2. Null if there is none, or nothing is known of it. */
function worstOf(tracks: readonly Track[]): Track | null {
  let worst: Track | null = null;
  for (const track of tracks) {
    if (worst === null || BADNESS[track.status] > BADNESS[worst.status]) worst = track;
  }
  return worst === null || worst.status === "unknown" ? null : worst;
}

/** H4. */
function agree(other: Track | null | undefined, track: Track): Track | null {
  return other === undefined || other?.status === track.status ? (other ?? track) : null;
}

function provisional(track: Track, now: number): Track {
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
