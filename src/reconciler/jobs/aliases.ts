// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the ALIAS records of all zones, in the table or waiting for publication, and adds their
 * hidden policies to the desired state. An ALIAS is served as a steered name whose policy is
 * generated, and hidden from the operator. The id of that policy encodes the record, so equal
 * records share one. The "chain" of an ALIAS is the path from its target through local zones to the
 * addresses. A target outside the local zones needs a "lookup" at a resolver. A server and the
 * commands that compile offline both use this file.
 *
 * Invariants
 *   L1  The state has a policy for each id that a zone in the table names.
 *   L2  The work after a change of a zone depends on that zone, and on the number of targets.
 */

import { type Alias, aliasOf, isHidden } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import {
  type ChainEnd,
  followAlias,
  type LocalZone,
  type ZoneAt,
} from "../../serving/alias/follow.ts";
import { addAliases, type WithAliases } from "../../serving/alias/policies.ts";
import { type Outside, type Resolved, resolveAlias } from "../../serving/alias/resolve.ts";
import { createAliasRoom, type Room } from "../../serving/alias/room.ts";
import { createSubnetChooser, type SubnetsOf } from "../../serving/alias/subnets.ts";
import { catchRefusal } from "../../serving/sign/refusal.ts";
import { findSourceNode, openSource } from "../../serving/sign/source.ts";
import { apexAt } from "../../serving/table/find-zone.ts";
import { unpackZone } from "../../serving/table/packed-zone.ts";
import {
  allHeaders,
  findHeaderRef,
  policiesAt,
  type TableImage,
} from "../../serving/table/table-image.ts";
import { listUncoveredRules } from "../../steering/resource/access-rules.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import type { AccessRule, DesiredState } from "../../steering/resource/types.ts";
import { hasPolicy } from "../core/signed-zones.ts";
import type { ControlCore } from "../core/state.ts";
import { createSignedTable, type SignedTable } from "./table-zones.ts";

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

/** One hidden policy, which all equal ALIAS records share. */
interface Entry {
  readonly alias: Alias;
  /** The apexes of the zones that name it. */
  readonly users: Set<string>;
  /** The end of its chain. Null if the chain must be followed again. */
  end: ChainEnd | null;
  /** The last result: the addresses or the policy that the ALIAS answers with. */
  resolved: Resolved | null;
  /** Its chain has led to a private zone. */
  meetsPrivateZone?: true;
  /**
   * A new ALIAS is left out of the desired state until its first lookup has a result, and a zone
   * cannot be published without its policies. This is the UNIX time at which that wait ends. It is
   * null if the wait has yet to begin, and 0 if it is over or not allowed.
   */
  holdUntilMs: number | null;
}

/** The state of this tracker. A parameter named `state` is the desired state instead. */
interface State {
  /** The reconciler's record of each zone, which has the version that waits for publication. */
  readonly core: Pick<ControlCore, "zones">;
  /** Returns the table in force. */
  readonly image: () => TableImage;
  /** The longest wait for the first lookup of a new ALIAS (see HOLD_MS). */
  readonly holdMs: number;
  /** Reads the zones of the table, signed or not. */
  readonly table: SignedTable;
  /** The ids of hidden policies, by apex. */
  readonly zones: Map<string, readonly string[]>;
  /** The reverse of `zones`: apexes by target. */
  readonly byTarget: Map<string, Set<string>>;
  /** By policy id. */
  readonly entries: Map<string, Entry>;
  /** Counts the ALIAS policies of each zone against the limits. */
  readonly room: Room;
  /** The apexes of the zones that have changed and must be examined again. */
  readonly touched: Set<string>;
  /** By apex: the entries whose chains pass through that zone. */
  readonly passing: Map<string, Set<Entry>>;
  /**
   * By map id: the function that chooses client subnets for regions, and the digest of the map that
   * it was made from.
   */
  readonly subnets: Map<string, { readonly digest: Uint8Array; readonly of: SubnetsOf }>;
  /**
   * By apex: the zones that the running call of `expand` has opened. Null for a zone without data.
   */
  readonly opened: Map<string, LocalZone | null>;
  /**
   * The last result of `expand`, with the desired state (`from`) and the maps that it was made
   * from.
   */
  last: (WithAliases & Inputs) | null;
  /** Entries were added or removed, or their chains must be followed again. */
  isChanged: boolean;
  /** The time at which a wait ends or a result goes stale, so that `expand` must run again. */
  dueAtMs: number;
}

interface Inputs {
  readonly from: DesiredState;
  readonly maps: TableImage["maps"];
}

/**
 * How long a served zone keeps its old version while a new target is looked up. A failed lookup
 * ends the wait sooner.
 */
const HOLD_MS = 10_000;

const NOTHING: ReadonlyMap<string, Resolved> = new Map();

export function createAliases(
  core: State["core"],
  image: State["image"],
  holdMs = HOLD_MS,
): Aliases {
  const tracker: State = {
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

  // Starts with the ALIAS records of the saved table. Their zones are served already, so they may
  // not wait (`false`).
  const savedTable = image();
  for (const zone of savedTable.steering?.policyIds.some(isHidden) ? allHeaders(savedTable) : []) {
    const ids = policiesAt(savedTable, zone).filter(isHidden);
    if (ids.length > 0)
      setZonePolicyIds(tracker, nameToText(apexAt(savedTable.views, zone)), ids, false);
  }

  return {
    zones: tracker.zones,
    byTarget: tracker.byTarget,
    resolved: () => tracker.last?.resolved ?? NOTHING,
    admit(apex, policies) {
      // `take` reserves the room and returns null, or else returns the reason for a refusal.
      const detail = policies.some(isHidden)
        ? tracker.room.take(apex, policies.filter(isHidden))
        : null;
      if (detail === null) return null;
      const file = core.zones.get(apex)?.zone.file ?? "";
      return fault("ZONE_ALIAS_LIMIT", { file, line: 0, column: 0 }, detail);
    },
    touch(apex, policies) {
      // The zone matters if it has ALIAS records, a chain passes through it, or its new version has
      // some.
      if (tracker.room.has(apex) || tracker.passing.has(apex) || policies.some(isHidden))
        tracker.touched.add(apex);
      return tracker.touched.size > 0 || tracker.isChanged;
    },
    isPassed: (apex) => tracker.passing.has(apex),
    isOutdated(nowMs) {
      updateTouchedZones(tracker);
      const hasOtherMaps = tracker.last !== null && !sameMaps(tracker.last.maps, image().maps);
      return tracker.isChanged || hasOtherMaps || nowMs >= tracker.dueAtMs;
    },
    expand: (state, world) => addAliasPolicies(tracker, state, world),
  };
}

const sameMaps = (a: Inputs["maps"], b: Inputs["maps"]): boolean =>
  a.length === b.length && a.every((map, i) => map === b[i]);

/**
 * Reads the hidden policies of each touched zone again, from its served and its waiting version.
 * The chains that pass through it must be followed again.
 */
function updateTouchedZones(tracker: State): void {
  for (const apex of tracker.touched) {
    const record = tracker.core.zones.get(apex);
    // The offset of the zone's header; 0 if it is not in the table.
    const headerRef = findHeaderRef(tracker.image(), nameFromText(apex)!);
    const ids = [
      ...(headerRef === 0 ? [] : policiesAt(tracker.image(), headerRef)),
      ...(record?.waiting?.policies ?? []),
    ];

    // Only a zone that is served, or was made by API, waits for first lookups.
    const mayWait = record !== undefined && (record.inForce || record.zone.isFromApi === true);
    setZonePolicyIds(tracker, apex, [...new Set(ids.filter(isHidden))], mayWait);
    for (const entry of tracker.passing.get(apex) ?? []) entry.end = null;
    tracker.isChanged = tracker.passing.delete(apex) || tracker.isChanged;
  }
  tracker.touched.clear();
}

/**
 * Replaces the hidden policies that a zone names with `ids`. With `mayWait`, a new entry may make
 * the zone wait for its first lookup.
 */
function setZonePolicyIds(
  tracker: State,
  apex: string,
  ids: readonly string[],
  mayWait: boolean,
): void {
  tracker.room.set(apex, ids);
  // Step 1: each id gets an entry, with this zone as a user.
  for (const id of ids) {
    if (!tracker.entries.has(id)) {
      // Null lets `resolveEntry` begin the wait, and 0 rules it out.
      const holdUntilMs = mayWait ? null : 0;
      const users = new Set<string>();
      tracker.entries.set(id, {
        alias: aliasOf(id)!,
        users,
        end: null,
        resolved: null,
        holdUntilMs,
      });
      tracker.isChanged = true;
    }
    const entry = tracker.entries.get(id)!;
    if (!entry.users.has(apex)) {
      entry.users.add(apex);
      recheckAccess(tracker, entry);
    }
  }

  // Step 2: the zone is taken out of `byTarget`, and out of the entries that it no longer names. An
  // entry without users goes.
  const kept = new Set(ids);
  for (const id of tracker.zones.get(apex) ?? []) {
    const entry = tracker.entries.get(id)!;
    const { target } = entry.alias;
    tracker.byTarget.get(target)?.delete(apex);
    if (tracker.byTarget.get(target)?.size === 0) tracker.byTarget.delete(target);
    if (!kept.has(id) && entry.users.delete(apex)) recheckAccess(tracker, entry);
    if (entry.users.size > 0) continue;
    tracker.entries.delete(id);
    tracker.isChanged = true;
  }

  // Step 3: the zone is put back for its present targets. Several ids may share a target, so step 2
  // could not tell which to keep.
  for (const id of ids) {
    const { target } = tracker.entries.get(id)!.alias;
    tracker.byTarget.set(target, (tracker.byTarget.get(target) ?? new Set<string>()).add(apex));
  }
  if (ids.length > 0) tracker.zones.set(apex, ids);
  else tracker.zones.delete(apex);
}

/**
 * Has the chain followed again after the entry's users have changed. Whether a chain may enter a
 * private zone (one with `allowQuery`) depends on the zones that use it.
 */
function recheckAccess(tracker: State, entry: Entry): void {
  if (!entry.meetsPrivateZone) return;
  entry.end = null;
  tracker.isChanged = true;
}

/**
 * Does the work of `expand`. It returns the previous result if neither `state` nor any resolved
 * ALIAS has changed.
 */
function addAliasPolicies(tracker: State, state: DesiredState, world: AliasWorld): DesiredState {
  updateTouchedZones(tracker);
  Object.assign(tracker, { isChanged: false, dueAtMs: Infinity });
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

/**
 * Reuses the lists of the previous state if their elements are the same, so that later steps can
 * skip them by identity.
 */
function reuseUnchangedLists(before: DesiredState | undefined, next: DesiredState): DesiredState {
  const reuse = <T>(old: readonly T[] | undefined, current: readonly T[]): readonly T[] =>
    old?.length === current.length && current.every((element, i) => element === old[i])
      ? old
      : current;
  const [pools, policies] = [
    reuse(before?.pools, next.pools),
    reuse(before?.policies, next.policies),
  ];
  return { ...next, pools, policies };
}

/** Resolves one ALIAS. Returns null while its zone must wait for the first lookup result. */
function resolveEntry(
  tracker: State,
  entry: Entry,
  state: DesiredState,
  outside: Outside,
): Resolved | null {
  entry.end ??= followAlias(entry.alias, createZoneFinder(tracker, entry, state));
  const { end } = entry;

  // The target is steered by a policy that the new state lacks, so its zone is about to be compiled
  // again. The earlier result is kept until then.
  const lacksTargetPolicy = end.kind === "steered" && !hasPolicy(state, end.policy);
  const result = resolveAlias(entry.alias.type, end, outside);
  // An equal result keeps the earlier object, because `addAliasPolicies` compares by identity.
  if (!sameValue(entry.resolved, result) && !(lacksTargetPolicy && entry.resolved))
    entry.resolved = result;

  // The wait begins at the first call, and ends with a lookup result or after `holdMs`. `expand` is
  // due again when it ends, or else when the result goes stale.
  entry.holdUntilMs ??= outside.nowMs + tracker.holdMs;
  const isHeld = result.state === "waiting" && outside.nowMs < entry.holdUntilMs;
  if (!isHeld) entry.holdUntilMs = 0;
  tracker.dueAtMs = Math.min(
    tracker.dueAtMs,
    isHeld ? entry.holdUntilMs : (result.staleUntilMs ?? Infinity),
  );
  return isHeld ? null : entry.resolved;
}

/**
 * Returns the function with which `followAlias` opens the local zone at an apex. It gives null if
 * there is no such zone, and "forwarded", "private" or "empty" if the chain cannot enter it. It
 * also records in `passing` which zones the chain passes through.
 */
function createZoneFinder(tracker: State, entry: Entry, state: DesiredState): ZoneAt {
  return (apex) => {
    const zone = findZoneByApex(state, apex);
    if (!zone) return null;
    if (zone.forward !== undefined) return "forwarded";
    tracker.passing.set(apex, (tracker.passing.get(apex) ?? new Set<Entry>()).add(entry));
    if (zone.transfer.allowQuery !== undefined) {
      entry.meetsPrivateZone = true;
      if (exposesZone(entry, zone.transfer.allowQuery, state)) return "private";
    }

    if (!tracker.opened.has(apex)) tracker.opened.set(apex, openLatestVersion(tracker, apex));
    return tracker.opened.get(apex) ?? "empty";
  };
}

/**
 * Whether the ALIAS would reveal data of a private zone: a zone that uses the entry answers clients
 * that `allowed`, the private zone's `allowQuery`, does not cover. Equal ALIAS records share one
 * policy, so one such zone decides for all of them.
 */
function exposesZone(
  { users }: Entry,
  allowed: readonly AccessRule[],
  state: DesiredState,
): boolean {
  return users.values().some((apex) => {
    const rules = findZoneByApex(state, apex)?.transfer.allowQuery;
    return rules === undefined || listUncoveredRules(rules, allowed).length > 0;
  });
}

/**
 * Opens the latest version of a zone. A waiting version is preferred, since it may be waiting for
 * an ALIAS that points into it.
 */
function openLatestVersion({ core, table }: State, apex: string): LocalZone | null {
  const record = core.zones.get(apex);
  const waiting = record?.waiting ? unpackZone(record.waiting) : null;
  const inForce = table.zoneOf(apex);
  // A zone in the table without a SOA is a placeholder, and has no data.
  if (waiting === null && !inForce?.header.negativeSoa.length) return null;

  // The chain is followed in the unsigned form of the zone.
  const source = openSource(waiting?.signing?.source ?? waiting, inForce);
  return {
    policies: source.built.policies,
    nodeAt(name) {
      const node = catchRefusal(() => findSourceNode(source, name));
      // A result with `key` is a fault, and counts as no node.
      return node !== null && "key" in node ? null : node;
    },
  };
}

function getMapSubnets(tracker: State, id: string): SubnetsOf | null {
  const { maps, views } = tracker.image();
  const map = maps.find((candidate) => candidate.id === id);
  if (map === undefined) return null;

  if (tracker.subnets.get(id)?.digest !== map.digest) {
    tracker.subnets.set(id, { digest: map.digest, of: createSubnetChooser(views, map.ref) });
  }
  return tracker.subnets.get(id)!.of;
}
