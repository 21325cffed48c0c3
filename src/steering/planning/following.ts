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
import type { AgreedTrack } from "../health/agree.ts";
import { isPushed } from "../health/outside.ts";
import type { Outcome, ProbeTarget } from "../health/types.ts";
import type { SteeringEffect, TransitionNote } from "./effect.ts";
import { applyLatestTable, HEALTH_OLD_MS } from "./followed-table.ts";
import { forgetAskedLoads } from "./loads.ts";
import { type Followed, type Following, type SteeringCore, servingConfiguration } from "./state.ts";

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
