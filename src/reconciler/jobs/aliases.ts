// SPDX-License-Identifier: Apache-2.0
/**
 * Knows which ALIAS records the zones have, in the table or on their way there, and adds their hidden
 * policies to the desired state. A server and the commands that compile offline both use it.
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
import { createRoom, type Room } from "../../serving/alias/room.ts";
import { type SubnetsOf, subnetsIn } from "../../serving/alias/subnets.ts";
import { orFault } from "../../serving/sign/refusal.ts";
import { openSource, sourceNode } from "../../serving/sign/source.ts";
import { apexAt } from "../../serving/table/find-zone.ts";
import { unpackZone } from "../../serving/table/packed-zone.ts";
import {
  allHeaders,
  headerOf,
  policiesAt,
  type TableImage,
} from "../../serving/table/table-image.ts";
import { listUncovered } from "../../steering/resource/access-rules.ts";
import { zoneAt } from "../../steering/resource/changes.ts";
import type { AccessRule, DesiredState } from "../../steering/resource/types.ts";
import { hasPolicy } from "../core/signed-zones.ts";
import type { ControlCore } from "../core/state.ts";
import { type SignedTable, signedTable } from "./table-zones.ts";

export interface Aliases {
  /** The ids of hidden policies by apex, of the zones that have any. */
  readonly zones: ReadonlyMap<string, readonly string[]>;
  /** By target: the apexes of the zones that have an ALIAS with it. */
  readonly byTarget: ReadonlyMap<string, ReadonlySet<string>>;
  /** By id, as of the last `expand`. */
  resolved(): ReadonlyMap<string, Resolved>;
  /** Why there is no room for a new version of a zone with these policies; null if there is. */
  admit(apex: string, policies: readonly string[]): Fault | null;
  /** A version of a zone with these policies waits now, or the zone has changed in the table. False: nothing is to be done. */
  touch(apex: string, policies: readonly string[]): boolean;
  /** Whether the chain of an ALIAS passes through this zone. */
  isPassed(apex: string): boolean;
  /** Whether `expand` may give something else for equal arguments. */
  isOutdated(nowMs: number): boolean;
  expand(state: DesiredState, world: AliasWorld): DesiredState;
}

export type AliasWorld = Omit<Outside, "subnetsOf">;

interface Entry {
  readonly alias: Alias;
  /** The apexes of the zones that name it. */
  readonly users: Set<string>;
  /** Null: to be followed again. */
  end: ChainEnd | null;
  resolved: Resolved | null;
  /** Its chain has led to a private zone. */
  meetsPrivateZone?: true;
  /** Until then its zone waits for the first answer. UNIX time in milliseconds; null: not begun. */
  holdUntilMs: number | null;
}

interface State {
  readonly core: Pick<ControlCore, "zones">;
  readonly image: () => TableImage;
  readonly holdMs: number;
  readonly table: SignedTable;
  readonly zones: Map<string, readonly string[]>;
  /** The reverse of `zones`: apexes by target. */
  readonly byTarget: Map<string, Set<string>>;
  readonly entries: Map<string, Entry>;
  readonly room: Room;
  readonly touched: Set<string>;
  /** By apex: the entries whose chains pass through that zone. */
  readonly passing: Map<string, Set<Entry>>;
  readonly subnets: Map<string, { readonly digest: Uint8Array; readonly of: SubnetsOf }>;
  /** The zones that one call of `expand` has opened. */
  readonly opened: Map<string, LocalZone | null>;
  last: (WithAliases & Inputs) | null;
  /** Entries have come or gone, or are to be followed again. */
  isChanged: boolean;
  dueAtMs: number;
}

interface Inputs {
  readonly from: DesiredState;
  readonly maps: TableImage["maps"];
}

/** A zone that serves goes on as it is while a new target is looked up. A failure ends that sooner. */
const HOLD_MS = 10_000;

const NOTHING: ReadonlyMap<string, Resolved> = new Map();

export function createAliases(
  core: State["core"],
  image: State["image"],
  holdMs = HOLD_MS,
): Aliases {
  const s: State = {
    core,
    holdMs,
    image,
    table: signedTable(image),
    zones: new Map(),
    byTarget: new Map(),
    entries: new Map(),
    room: createRoom(),
    touched: new Set(),
    passing: new Map(),
    subnets: new Map(),
    opened: new Map(),
    last: null,
    isChanged: false,
    dueAtMs: Infinity,
  };
  const saved = image();
  for (const zone of saved.steering?.policyIds.some(isHidden) ? allHeaders(saved) : []) {
    const ids = policiesAt(saved, zone).filter(isHidden);
    if (ids.length > 0) setIds(s, nameToText(apexAt(saved.views, zone)), ids, false);
  }
  return {
    zones: s.zones,
    byTarget: s.byTarget,
    resolved: () => s.last?.resolved ?? NOTHING,
    admit(apex, policies) {
      const detail = policies.some(isHidden) ? s.room.take(apex, policies.filter(isHidden)) : null;
      if (detail === null) return null;
      const file = core.zones.get(apex)?.zone.file ?? "";
      return fault("ZONE_ALIAS_LIMIT", { file, line: 0, column: 0 }, detail);
    },
    touch(apex, policies) {
      if (s.room.has(apex) || s.passing.has(apex) || policies.some(isHidden)) s.touched.add(apex);
      return s.touched.size > 0 || s.isChanged;
    },
    isPassed: (apex) => s.passing.has(apex),
    isOutdated(nowMs) {
      takeTouched(s);
      const hasOtherMaps = s.last !== null && !sameMaps(s.last.maps, image().maps);
      return s.isChanged || hasOtherMaps || nowMs >= s.dueAtMs;
    },
    expand: (state, world) => expand(s, state, world),
  };
}

const sameMaps = (a: Inputs["maps"], b: Inputs["maps"]): boolean =>
  a.length === b.length && a.every((map, i) => map === b[i]);

function takeTouched(s: State): void {
  for (const apex of s.touched) {
    const record = s.core.zones.get(apex);
    const zone = headerOf(s.image(), nameFromText(apex)!);
    const ids = [
      ...(zone === 0 ? [] : policiesAt(s.image(), zone)),
      ...(record?.waiting?.policies ?? []),
    ];
    const mayWait = record !== undefined && (record.inForce || record.zone.isFromApi === true);
    setIds(s, apex, [...new Set(ids.filter(isHidden))], mayWait);
    for (const entry of s.passing.get(apex) ?? []) entry.end = null;
    s.isChanged = s.passing.delete(apex) || s.isChanged;
  }
  s.touched.clear();
}

function setIds(s: State, apex: string, ids: readonly string[], mayWait: boolean): void {
  s.room.set(apex, ids);
  for (const id of ids) {
    if (!s.entries.has(id)) {
      const holdUntilMs = mayWait ? null : 0;
      const users = new Set<string>();
      s.entries.set(id, { alias: aliasOf(id)!, users, end: null, resolved: null, holdUntilMs });
      s.isChanged = true;
    }
    const entry = s.entries.get(id)!;
    if (!entry.users.has(apex)) {
      entry.users.add(apex);
      recheckAccess(s, entry);
    }
  }

  const kept = new Set(ids);
  for (const id of s.zones.get(apex) ?? []) {
    const entry = s.entries.get(id)!;
    const { target } = entry.alias;
    s.byTarget.get(target)?.delete(apex);
    if (s.byTarget.get(target)?.size === 0) s.byTarget.delete(target);
    if (!kept.has(id) && entry.users.delete(apex)) recheckAccess(s, entry);
    if (entry.users.size > 0) continue;
    s.entries.delete(id);
    s.isChanged = true;
  }

  for (const id of ids) {
    const { target } = s.entries.get(id)!.alias;
    s.byTarget.set(target, (s.byTarget.get(target) ?? new Set<string>()).add(apex));
  }
  if (ids.length > 0) s.zones.set(apex, ids);
  else s.zones.delete(apex);
}

/** Whether a chain may enter a private zone depends on the zones that use it. */
function recheckAccess(s: State, entry: Entry): void {
  if (!entry.meetsPrivateZone) return;
  entry.end = null;
  s.isChanged = true;
}

function expand(s: State, state: DesiredState, world: AliasWorld): DesiredState {
  takeTouched(s);
  Object.assign(s, { isChanged: false, dueAtMs: Infinity });
  const { last } = s;
  if (s.entries.size === 0) {
    s.last = null;
    s.passing.clear();
    return state;
  }
  if (last?.from.zones !== state.zones) {
    s.passing.clear();
    for (const entry of s.entries.values()) entry.end = null;
  }
  const { maps } = s.image();
  const outside: Outside = {
    ...world,
    subnetsOf: ({ map, regions }) => subnetsOf(s, map)?.(regions) ?? null,
  };
  const resolved = new Map<string, Resolved>();
  for (const [id, entry] of s.entries) {
    const now = resolveEntry(s, entry, state, outside);
    if (now !== null) resolved.set(id, now);
  }
  s.opened.clear();
  const isSame =
    last?.resolved.size === resolved.size &&
    resolved.entries().every(([id, one]) => last.resolved.get(id) === one);
  if (isSame && last.from === state) {
    s.last = { ...last, maps };
    return last.state;
  }
  const regionCount = (id: string): number => maps.find((one) => one.id === id)?.regionCount ?? 0;
  const added = addAliases(state, resolved, regionCount);
  s.last = { ...added, state: reusing(last?.state, added.state), from: state, maps };
  return s.last.state;
}

/** Lists that are the same objects as before are not looked at again by others. */
function reusing(before: DesiredState | undefined, next: DesiredState): DesiredState {
  const kept = <T>(old: readonly T[] | undefined, now: readonly T[]): readonly T[] =>
    old?.length === now.length && now.every((one, i) => one === old[i]) ? old : now;
  const [pools, policies] = [
    kept(before?.pools, next.pools),
    kept(before?.policies, next.policies),
  ];
  return { ...next, pools, policies };
}

/** Null while its zone is to wait. */
function resolveEntry(
  s: State,
  entry: Entry,
  state: DesiredState,
  outside: Outside,
): Resolved | null {
  entry.end ??= followAlias(entry.alias, zonesFor(s, entry, state));
  const { end } = entry;
  // The zone of the target is about to be compiled for a configuration without that policy.
  const isPassing = end.kind === "steered" && !hasPolicy(state, end.policy);
  const now = resolveAlias(entry.alias.type, end, outside);
  if (!sameValue(entry.resolved, now) && !(isPassing && entry.resolved)) entry.resolved = now;
  entry.holdUntilMs ??= outside.nowMs + s.holdMs;
  const isHeld = now.state === "waiting" && outside.nowMs < entry.holdUntilMs;
  if (!isHeld) entry.holdUntilMs = 0;
  s.dueAtMs = Math.min(s.dueAtMs, isHeld ? entry.holdUntilMs : (now.staleUntilMs ?? Infinity));
  return isHeld ? null : entry.resolved;
}

function zonesFor(s: State, entry: Entry, state: DesiredState): ZoneAt {
  return (apex) => {
    const zone = zoneAt(state, apex);
    if (!zone) return null;
    if (zone.forward !== undefined) return "forwarded";
    s.passing.set(apex, (s.passing.get(apex) ?? new Set<Entry>()).add(entry));
    if (zone.transfer.allowQuery !== undefined) {
      entry.meetsPrivateZone = true;
      if (exposesZone(entry, zone.transfer.allowQuery, state)) return "private";
    }

    if (!s.opened.has(apex)) s.opened.set(apex, latestVersion(s, apex));
    return s.opened.get(apex) ?? "empty";
  };
}

/** Equal ALIAS records share one policy, so one zone with a wider list decides for all of them. */
function exposesZone(
  { users }: Entry,
  allowed: readonly AccessRule[],
  state: DesiredState,
): boolean {
  return users.values().some((apex) => {
    const rules = zoneAt(state, apex)?.transfer.allowQuery;
    return rules === undefined || listUncovered(rules, allowed).length > 0;
  });
}

/** The one that waits counts, since it may wait for an ALIAS that points into it. */
function latestVersion({ core, table }: State, apex: string): LocalZone | null {
  const record = core.zones.get(apex);
  const waiting = record?.waiting ? unpackZone(record.waiting) : null;
  const inForce = table.zoneOf(apex);
  if (waiting === null && !inForce?.header.negativeSoa.length) return null;
  const source = openSource(waiting?.signing?.source ?? waiting, inForce);
  return {
    policies: source.built.policies,
    nodeAt(name) {
      const node = orFault(() => sourceNode(source, name));
      return node !== null && "key" in node ? null : node;
    },
  };
}

function subnetsOf(s: State, id: string): SubnetsOf | null {
  const { maps, views } = s.image();
  const map = maps.find((one) => one.id === id);
  if (map === undefined) return null;
  if (s.subnets.get(id)?.digest !== map.digest) {
    s.subnets.set(id, { digest: map.digest, of: subnetsIn(views, map.ref) });
  }
  return s.subnets.get(id)!.of;
}
