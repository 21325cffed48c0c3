// SPDX-License-Identifier: Apache-2.0
/**
 * Records which zones use which ALIAS records. `expand` of aliases.ts resolves these entries, and adds
 * a hidden policy for each to the desired state.
 */

import { type Alias, aliasOf, isHidden } from "../../base/common/alias-id.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { type ChainEnd, type LocalZone } from "../../serving/alias/follow.ts";
import { type WithAliases } from "../../serving/alias/policies.ts";
import { type Resolved } from "../../serving/alias/resolve.ts";
import { type Room } from "../../serving/alias/room.ts";
import { type SubnetsOf } from "../../serving/alias/subnets.ts";
import { apexAt } from "../../serving/table/find-zone.ts";
import {
  allHeaders,
  findHeaderRef,
  policiesAt,
  type TableImage,
} from "../../serving/table/table-image.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { ControlCore } from "../core/state.ts";
import { type SignedTable } from "./table-zones.ts";

/** The end of a wait that is over, or not allowed. */
export const NO_WAIT = 0;

/** One hidden policy, which all equal ALIAS records share. */
export interface AliasEntry {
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
   * null if the wait has yet to begin.
   */
  waitUntilMs: number | null;
}

export interface AliasTracker {
  /** The reconciler's record of each zone, which has the version that waits for publication. */
  readonly core: Pick<ControlCore, "zones">;
  /** Returns the table in force. */
  readonly image: () => TableImage;
  /** The longest wait for the first lookup of a new ALIAS (HOLD_MS of aliases.ts). */
  readonly holdMs: number;
  /** Reads the zones of the table, signed or not. */
  readonly table: SignedTable;
  /** The ids of hidden policies, by apex. */
  readonly zones: Map<string, readonly string[]>;
  /** The reverse of `zones`: apexes by target. */
  readonly byTarget: Map<string, Set<string>>;
  /** By policy id. */
  readonly entries: Map<string, AliasEntry>;
  /** Counts the ALIAS policies of each zone against the limits. */
  readonly room: Room;
  /** The apexes of the zones that have changed and must be examined again. */
  readonly touched: Set<string>;
  /** By apex: the entries whose chains pass through that zone. */
  readonly passing: Map<string, Set<AliasEntry>>;
  /** By map id: the function that chooses client subnets for regions, and the digest of its map. */
  readonly subnets: Map<string, { readonly digest: Uint8Array; readonly of: SubnetsOf }>;
  /** By apex: the zones that the running call of `expand` has opened. Null for a zone without data. */
  readonly opened: Map<string, LocalZone | null>;
  /** The last result of `expand`, with its inputs. */
  last: (WithAliases & ExpandInputs) | null;
  /** Entries were added or removed, or their chains must be followed again. */
  isChanged: boolean;
  /** The time at which a wait ends or a result goes stale, so that `expand` must run again. */
  dueAtMs: number;
}

interface ExpandInputs {
  readonly from: DesiredState;
  readonly maps: TableImage["maps"];
}

/** Adds the ALIAS records of the saved table. Its zones are served already, so they do not wait. */
export function addSavedZones(tracker: AliasTracker, savedTable: TableImage): void {
  if (!savedTable.steering?.policyIds.some(isHidden)) return;

  for (const zone of allHeaders(savedTable)) {
    const ids = policiesAt(savedTable, zone).filter(isHidden);
    if (ids.length === 0) continue;
    const apex = nameToText(apexAt(savedTable.views, zone));
    setZonePolicyIds(tracker, apex, ids, { mayWait: false });
  }
}

/**
 * Reads the hidden policies of each touched zone again, from its served and its waiting version.
 * The chains that pass through it must be followed again.
 */
export function updateTouchedZones(tracker: AliasTracker): void {
  for (const apex of tracker.touched) {
    const record = tracker.core.zones.get(apex);
    // The offset of the zone's header; 0 if it is not in the table.
    const headerRef = findHeaderRef(tracker.image(), nameFromText(apex)!);
    const ids = [
      ...(headerRef === 0 ? [] : policiesAt(tracker.image(), headerRef)),
      ...(record?.waiting?.policies ?? []),
    ];

    // While it waits for a first lookup, a served zone keeps its old answers, such as the A records that the ALIAS
    // replaces. A zone of the API waits too. Any other is published at once, and its ALIAS gives SERVFAIL meanwhile.
    const mayWait = record !== undefined && (record.inForce || record.zone.isFromApi === true);
    setZonePolicyIds(tracker, apex, [...new Set(ids.filter(isHidden))], { mayWait });
    for (const entry of tracker.passing.get(apex) ?? []) entry.end = null;
    if (tracker.passing.delete(apex)) tracker.isChanged = true;
  }
  tracker.touched.clear();
}

/**
 * Replaces the hidden policies that a zone names with `ids`. With `mayWait`, a new entry may make
 * the zone wait for its first lookup.
 */
function setZonePolicyIds(
  tracker: AliasTracker,
  apex: string,
  ids: readonly string[],
  { mayWait }: { mayWait: boolean },
): void {
  tracker.room.set(apex, ids);
  for (const id of ids) addUser(tracker, id, apex, mayWait);

  // Several ids may share a target, so the zone is taken out of `byTarget` and put back.
  const kept = new Set(ids);
  for (const id of tracker.zones.get(apex) ?? []) {
    const { target } = tracker.entries.get(id)!.alias;
    tracker.byTarget.get(target)?.delete(apex);
    if (tracker.byTarget.get(target)?.size === 0) tracker.byTarget.delete(target);
    if (!kept.has(id)) removeUser(tracker, id, apex);
  }
  for (const id of ids) {
    const { target } = tracker.entries.get(id)!.alias;
    tracker.byTarget.set(target, (tracker.byTarget.get(target) ?? new Set<string>()).add(apex));
  }

  if (ids.length > 0) tracker.zones.set(apex, ids);
  else tracker.zones.delete(apex);
}

function addUser(tracker: AliasTracker, id: string, apex: string, mayWait: boolean): void {
  let entry = tracker.entries.get(id);
  if (entry === undefined) {
    const waitUntilMs = mayWait ? null : NO_WAIT;
    entry = { alias: aliasOf(id)!, users: new Set(), end: null, resolved: null, waitUntilMs };
    tracker.entries.set(id, entry);
    tracker.isChanged = true;
  }
  if (entry.users.has(apex)) return;

  entry.users.add(apex);
  recheckAccess(tracker, entry);
}

function removeUser(tracker: AliasTracker, id: string, apex: string): void {
  const entry = tracker.entries.get(id)!;
  if (entry.users.delete(apex)) recheckAccess(tracker, entry);
  if (entry.users.size > 0) return;

  tracker.entries.delete(id);
  tracker.isChanged = true;
}

/**
 * Has the chain followed again after the entry's users have changed. Whether a chain may enter a
 * private zone (one with `allowQuery`) depends on the zones that use it.
 */
function recheckAccess(tracker: AliasTracker, entry: AliasEntry): void {
  if (!entry.meetsPrivateZone) return;
  entry.end = null;
  tracker.isChanged = true;
}
