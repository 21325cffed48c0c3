// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the ALIAS records of all zones, in the table or waiting for publication, and adds their
 * hidden policies to the desired state. An ALIAS is served as a steered name whose policy is
 * generated, and hidden from the operator. The id of that policy encodes the record, so equal
 * records share one. A server and the commands that compile offline both use this file.
 *
 * Invariants
 *   L1  The state has a policy for each id that a zone in the table names.
 *   L2  The work after a change of a zone depends on that zone, and on the number of targets.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { followAlias } from "../../serving/alias/follow.ts";
import { addAliases } from "../../serving/alias/policies.ts";
import { type Outside, type Resolved, resolveAlias } from "../../serving/alias/resolve.ts";
import { createAliasRoom } from "../../serving/alias/room.ts";
import { createSubnetChooser, type SubnetsOf } from "../../serving/alias/subnets.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { hasPolicy } from "../core/signed-zones.ts";
import { createZoneFinder } from "./alias-chains.ts";
import {
  type AliasEntry,
  type AliasTracker,
  addSavedZones,
  NO_WAIT,
  updateTouchedZones,
} from "./alias-entries.ts";
import { createSignedTable } from "./table-zones.ts";

export interface Aliases {
  /** The ids of hidden policies by apex, of the zones that have any. */
  readonly zones: ReadonlyMap<string, readonly string[]>;
  /** By target: the apexes of the zones that have an ALIAS with it. */
  readonly byTarget: ReadonlyMap<string, ReadonlySet<string>>;
  /** By policy id: what each ALIAS answers with, as of the last `expand`. */
  resolved(): ReadonlyMap<string, Resolved>;
  /**
   * Reserves room within the limits for a new version of a zone with these policies. Returns the
   * reason if there is none, and otherwise null.
   */
  admit(apex: string, policies: readonly string[]): Fault | null;
  /**
   * Notes that the zone has changed in the table, or that a version of it with these policy ids is
   * waiting. Returns true if this zone or any other has left work for `expand`.
   */
  touch(apex: string, policies: readonly string[]): boolean;
  /** Whether the chain of an ALIAS passes through this zone. */
  isPassed(apex: string): boolean;
  /** Whether `expand` may return another result for the same arguments. */
  isOutdated(nowMs: number): boolean;
  /** Returns `state` with the hidden pools and policies of all ALIAS records. */
  expand(state: DesiredState, world: AliasWorld): DesiredState;
}

/**
 * What is needed from outside the zones, such as lookup results and the time. `expand` adds the
 * subnets of the maps, which makes it an `Outside`.
 */
export type AliasWorld = Omit<Outside, "subnetsOf">;

/** How long a served zone keeps its old version while a new target is looked up. A failed lookup ends the wait. */
const HOLD_MS = 10_000;

const NOTHING: ReadonlyMap<string, Resolved> = new Map();

export function createAliases(
  core: AliasTracker["core"],
  image: AliasTracker["image"],
  holdMs = HOLD_MS,
): Aliases {
  const tracker: AliasTracker = {
    core,
    holdMs,
    image,
    table: createSignedTable(image),
    zones: new Map(),
    byTarget: new Map(),
    entries: new Map(),
    room: createAliasRoom(),
    touched: new Set(),
    passing: new Map(),
    subnets: new Map(),
    opened: new Map(),
    last: null,
    isChanged: false,
    dueAtMs: Infinity,
  };

  addSavedZones(tracker, image());

  return {
    zones: tracker.zones,
    byTarget: tracker.byTarget,
    resolved: () => tracker.last?.resolved ?? NOTHING,
    admit(apex, policies) {
      if (!policies.some(isHidden)) return null;
      const refusal = tracker.room.take(apex, policies.filter(isHidden));
      if (refusal === null) return null;
      const file = core.zones.get(apex)?.zone.file ?? "";
      return fault("ZONE_ALIAS_LIMIT", { file, line: 0, column: 0 }, refusal);
    },
    touch(apex, policies) {
      const concernsAliases =
        tracker.room.has(apex) || tracker.passing.has(apex) || policies.some(isHidden);
      if (concernsAliases) tracker.touched.add(apex);
      return tracker.touched.size > 0 || tracker.isChanged;
    },
    isPassed: (apex) => tracker.passing.has(apex),
    isOutdated(nowMs) {
      updateTouchedZones(tracker);
      const hasOtherMaps = tracker.last !== null && !sameElements(tracker.last.maps, image().maps);
      return tracker.isChanged || hasOtherMaps || nowMs >= tracker.dueAtMs;
    },
    expand: (state, world) => addAliasPolicies(tracker, state, world),
  };
}

const sameElements = <T>(a: readonly T[], b: readonly T[]): boolean =>
  a.length === b.length && a.every((element, i) => element === b[i]);

/** Returns the previous result if neither `state` nor any resolved ALIAS has changed. */
function addAliasPolicies(
  tracker: AliasTracker,
  state: DesiredState,
  world: AliasWorld,
): DesiredState {
  updateTouchedZones(tracker);
  tracker.isChanged = false;
  tracker.dueAtMs = Infinity;
  const { last } = tracker;

  if (tracker.entries.size === 0) {
    tracker.last = null;
    tracker.passing.clear();
    return state;
  }

  // Another list of zones may lead any chain elsewhere.
  if (last?.from.zones !== state.zones) {
    tracker.passing.clear();
    for (const entry of tracker.entries.values()) entry.end = null;
  }

  const { maps } = tracker.image();
  const resolved = resolveAllEntries(tracker, state, world);
  const hasSameResults =
    last?.resolved.size === resolved.size &&
    resolved.entries().every(([id, result]) => last.resolved.get(id) === result);
  if (hasSameResults && last.from === state) {
    tracker.last = { ...last, maps };
    return last.state;
  }

  const regionCount = (id: string): number => maps.find((map) => map.id === id)?.regionCount ?? 0;
  const added = addAliases(state, resolved, regionCount);
  tracker.last = {
    ...added,
    state: reuseUnchangedLists(last?.state, added.state),
    from: state,
    maps,
  };
  return tracker.last.state;
}

/** Reuses the previous lists if their elements are the same, so that later steps can skip them by identity. */
function reuseUnchangedLists(before: DesiredState | undefined, next: DesiredState): DesiredState {
  const reuse = <T>(old: readonly T[] | undefined, current: readonly T[]): readonly T[] =>
    old !== undefined && sameElements(old, current) ? old : current;
  const pools = reuse(before?.pools, next.pools);
  const policies = reuse(before?.policies, next.policies);
  return { ...next, pools, policies };
}

function resolveAllEntries(tracker: AliasTracker, state: DesiredState, world: AliasWorld) {
  const outside: Outside = {
    ...world,
    subnetsOf: ({ map, regions }) => getMapSubnets(tracker, map)?.(regions) ?? null,
  };

  const resolved = new Map<string, Resolved>();
  for (const [id, entry] of tracker.entries) {
    const result = resolveEntry(tracker, entry, state, outside);
    if (result !== null) resolved.set(id, result);
  }
  tracker.opened.clear();
  return resolved;
}

/** Resolves one ALIAS. Returns null while its zone must wait for the first lookup result. */
function resolveEntry(
  tracker: AliasTracker,
  entry: AliasEntry,
  state: DesiredState,
  outside: Outside,
): Resolved | null {
  entry.end ??= followAlias(entry.alias, createZoneFinder(tracker, entry, state));
  const { end } = entry;

  // The target is steered by a policy that the new state lacks, so its zone is about to be compiled
  // again. The earlier result is kept until then.
  const lacksTargetPolicy = end.kind === "steered" && !hasPolicy(state, end.policy);
  const keepsEarlierResult = lacksTargetPolicy && entry.resolved !== null;
  const result = resolveAlias(entry.alias.type, end, outside);
  // An equal result keeps the earlier object, because `addAliasPolicies` compares by identity.
  if (!keepsEarlierResult && !sameValue(entry.resolved, result)) entry.resolved = result;

  entry.waitUntilMs ??= outside.nowMs + tracker.holdMs;
  if (result.state === "waiting" && outside.nowMs < entry.waitUntilMs) {
    tracker.dueAtMs = Math.min(tracker.dueAtMs, entry.waitUntilMs);
    return null;
  }

  entry.waitUntilMs = NO_WAIT;
  tracker.dueAtMs = Math.min(tracker.dueAtMs, result.staleUntilMs ?? Infinity);
  return entry.resolved;
}

function getMapSubnets(tracker: AliasTracker, id: string): SubnetsOf | null {
  const { maps, views } = tracker.image();
  const map = maps.find((candidate) => candidate.id === id);
  if (map === undefined) return null;

  if (tracker.subnets.get(id)?.digest !== map.digest) {
    tracker.subnets.set(id, { digest: map.digest, of: createSubnetChooser(views, map.ref) });
  }
  return tracker.subnets.get(id)!.of;
}
