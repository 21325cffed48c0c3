// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the local zones on the chain of an ALIAS: the path from its target to the addresses. A
 * chain does not enter a private zone (one with `allowQuery`) if that would reveal its data.
 */

import { type LocalZone, type ZoneAt } from "../../serving/alias/follow.ts";
import { catchRefusal } from "../../serving/sign/refusal.ts";
import { findSourceNode, openSource } from "../../serving/sign/source.ts";
import { unpackZone } from "../../serving/table/packed-zone.ts";
import { listUncoveredRules } from "../../steering/resource/access-rules.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import type { AccessRule, DesiredState } from "../../steering/resource/types.ts";
import { isPlaceholder } from "../core/next-signing.ts";
import type { AliasEntry, AliasTracker } from "./alias-entries.ts";

/**
 * Returns the function with which `followAlias` opens the local zone at an apex. It gives null if
 * there is no such zone, and "forwarded", "private" or "empty" if the chain cannot enter it. It
 * also records in `passing` which zones the chain passes through.
 */
export function createZoneFinder(
  tracker: AliasTracker,
  entry: AliasEntry,
  state: DesiredState,
): ZoneAt {
  return (apex) => {
    const zone = findZoneByApex(state, apex);
    if (!zone) return null;
    if (zone.forward !== undefined) return "forwarded";
    tracker.passing.set(apex, (tracker.passing.get(apex) ?? new Set<AliasEntry>()).add(entry));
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
  { users }: AliasEntry,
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
function openLatestVersion({ core, table }: AliasTracker, apex: string): LocalZone | null {
  const record = core.zones.get(apex);
  const waiting = record?.waiting ? unpackZone(record.waiting) : null;
  const inForce = table.zoneOf(apex);
  const hasServedData = inForce !== null && !isPlaceholder(inForce);
  if (waiting === null && !hasServedData) return null;

  // The chain is followed in the unsigned form. A waiting version lacks its unchanged shards, which `inForce` has.
  const source = openSource(waiting?.signing?.source ?? waiting, inForce);
  return {
    policies: source.built.policies,
    nodeAt(name) {
      const node = catchRefusal(() => findSourceNode(source, name));
      const isFault = node !== null && "key" in node;
      return isFault ? null : node;
    },
  };
}
