// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the zone as it would be after a change of records.
 *
 * Invariant
 *   no-new-error  A change after which the zone would have an error is refused and changes nothing. An error
 *                 always concerns one owner, so only the changed owners are checked. A strict zone is checked
 *                 as a whole, because it also refuses warnings, and those may concern other owners.
 */

import { ZONE_ALIASES_MAX } from "../../../base/common/alias-id.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { equalName, lowerName } from "../../../dns/protocol/names.ts";
import { aliasKey, findAliasError, tooManyAliases } from "../../../dns/zone/aliases.ts";
import { checkRecords } from "../../../dns/zone/check-records.ts";
import type { ZoneDiff } from "../../../dns/zone/diff.ts";
import { isAliasTarget } from "../../../dns/zone/exclusion.ts";
import { indexZone } from "../../../dns/zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../../dns/zone/records.ts";
import { refusesZone } from "../../../dns/zone/strict.ts";
import { buildIndexOfSteeredNames } from "../../../reconciler/compile/steered-owners.ts";
import { patchRRsets } from "../../../serving/transfer/steps.ts";
import { type UpdateView } from "../../../serving/transfer/update.ts";
import { type ChangeContext, listSteeredNear, type PendingChange } from "./pending-change.ts";
import type { StoredZone } from "./stored-zone.ts";

/**
 * Returns the error that the zone would have after the change, or null (invariant no-new-error).
 */
export function findZoneError(
  { zone, log }: ChangeContext,
  { stored, after, diff, owners }: PendingChange,
): string | null {
  const { apex, file, strict = false } = zone;
  const { view, steering } = after;
  const isServed = ({ owner, type }: RRset): boolean =>
    steering.typesOf(lowerName(owner)).length === 0 || view.rrset(owner, type) !== null;
  const rrsets = strict
    ? [...patchRRsets(stored.all(), diff)].filter(isServed)
    : excerptZone(view, owners);

  const value = zoneOfRRsets(view.apex, rrsets, file);
  const index = indexZone(value);
  const steered = strict
    ? buildIndexOfSteeredNames(steering.names)
    : listSteeredNear(after, owners);
  const faults = checkRecords(value, index, { steered });

  let detail = faults.find((fault) => refusesZone(fault, strict))?.detail ?? null;
  const touchesAlias = diff.added.some((set) => concernsAlias(set, view));
  if (touchesAlias)
    detail ??= findAliasError(value, index, steered) ?? checkAliasLimit(stored, diff);
  if (detail === null) return null;

  log.warn({ zone: apex, detail }, "an update was refused, because the zone would have an error");
  return detail;
}

/** Returns the error of a zone with too many ALIAS targets. Only a zone near the limit is read as a whole. */
function checkAliasLimit(stored: StoredZone, diff: ZoneDiff): string | null {
  const isAlias = ({ type }: RRset): boolean => type === Type.ALIAS;
  const addedCount = diff.added.filter(isAlias).length;
  if (addedCount === 0 || stored.aliasesAtMost() + addedCount <= ZONE_ALIASES_MAX) return null;

  const aliases = [...patchRRsets(stored.all(), diff)].filter(isAlias);
  const withTarget = aliases.filter(({ rdatas }) => isAliasTarget(rdatas[0]!));
  const { size } = new Set(withTarget.map(({ ttl, rdatas }) => aliasKey(ttl, rdatas[0]!)));
  return size > ZONE_ALIASES_MAX ? tooManyAliases(size) : null;
}

/**
 * Whether the rules for ALIAS records apply to an added set. They do not apply to data of type 65401 that is
 * not a name, or to addresses beside such data, because that type is for private use.
 */
function concernsAlias({ owner, type }: RRset, after: UpdateView): boolean {
  if (![Type.ALIAS, Type.A, Type.AAAA, Type.NS].some((other) => other === type)) return false;

  const alias = after.rrset(owner, Type.ALIAS);
  if (alias === null || (alias.isOpaque && type !== Type.ALIAS)) return false;
  return alias.rdatas.some(isAliasTarget);
}

/** Yields the RRsets of these owners, and the SOA and NS of the apex, without which the check would fail. */
function* excerptZone(view: UpdateView, owners: readonly Uint8Array[]): Generator<RRset> {
  for (const owner of owners) for (const type of view.types(owner)) yield view.rrset(owner, type)!;
  if (owners.some((owner) => equalName(owner, view.apex))) return;

  for (const type of [Type.SOA, Type.NS]) {
    const rrset = view.rrset(view.apex, type);
    if (rrset !== null) yield rrset;
  }
}
