// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews a change of records that has an author. The review yields two kinds of warnings. A harm
 * takes answers away from clients, as when a name loses its last address, and can make the change
 * require `force`. A finding is a new warning of `azimuth check`.
 */

import { Type } from "../../../dns/protocol/iana.ts";
import { isSubdomain } from "../../../dns/protocol/names.ts";
import type { ZoneDiff } from "../../../dns/zone/diff.ts";
import { type RRset, rrsetKey } from "../../../dns/zone/records.ts";
import { type RecordsAt, withZone } from "../../../reconciler/review/pointers.ts";
import {
  type ChangedZone,
  givesAddress,
  hasSpf,
  isDelegated,
  isPointer,
  listTypes,
  RecordReview,
  reviewRecords,
} from "../../../reconciler/review/records.ts";
import type { ChangeResult } from "../../../state/documents/documents.ts";
import { diffSteeredNames } from "../../../steering/resource/steered-names.ts";
import { listNewCheckWarnings } from "./findings.ts";
import {
  type ChangeContext,
  listSteeredNear,
  type PendingChange,
  type ZoneVersion,
} from "./pending-change.ts";
import type { StoredZone } from "./stored-zone.ts";

export interface ReviewedResult extends ChangeResult {
  /** One of the warnings is that the new target of a CNAME or ALIAS does not exist. */
  readonly hasDanglingTarget?: true;
}

/** The harms of a change, and the effects that only the control thread can judge. */
interface Harms extends Pick<ReviewedResult, "aliases" | "repointed" | "hasDanglingTarget"> {
  readonly harms: readonly string[];
}

export const NO_HARMS: Harms = { harms: [] };

export function reviewHarms(
  { children, served }: ChangeContext,
  { stored, before, after, diff, changed }: PendingChange,
): Harms {
  const changedSteering = diffSteeredNames(before.steering.names, after.steering.names);
  // The owners whose steering changes.
  const resteered = Array.from(changedSteering, ([owner]) => owner);
  if (resteered.length === 0 && onlyReplacesValues(changed)) return NO_HARMS;

  const { apex } = before.view;
  const isResteered = after.steering !== before.steering;
  const zone: ChangedZone = {
    apex,
    children,
    typesAfter: (owner) => [...after.view.types(owner), ...after.steering.typesOf(owner)],
    versions: [
      withZone(served, apex, createNameReader(stored, before)),
      withZone(served, apex, createNameReader(stored, after, diff, isResteered)),
    ],
    // A name without a node has no names below it, so the zone need not be searched.
    below: (cut) => (children.isZone(cut) || !stored.hasNode(cut) ? null : before.view.below(cut)),
  };

  const { harms, aliases, repointed: allRepointed } = reviewRecords(changed, resteered, zone);
  // `ends` has the end of a CNAME or ALIAS chain before and after the change. A new end that is
  // unknown cannot be judged.
  const repointed = allRepointed.filter(({ ends }) => !("unknown" in ends[1]));
  return {
    harms,
    ...(aliases.ended.size > 0 && { aliases }),
    ...(repointed.length > 0 && { repointed }),
    ...(harms.length > 0 && addsDanglingTarget(changed, zone) && { hasDanglingTarget: true }),
  };
}

/**
 * Whether a name that had an address becomes a pointer, that is a CNAME or ALIAS, whose target does
 * not exist.
 */
function addsDanglingTarget({ added }: ZoneDiff, zone: ChangedZone): boolean {
  const recordsBefore = zone.versions[0](zone.apex)!;
  const review = new RecordReview(zone);
  for (const { owner, type, rdatas } of added) {
    if (isPointer(type) && listTypes(recordsBefore(owner)).some(givesAddress))
      review.noteNewTarget(owner, type, rdatas[0]!);
  }
  return review.result().harms.length > 0;
}

/**
 * Lists the warnings of `azimuth check` that the change causes. `hidden` is the tolerated refusal
 * of an RRset below a zone cut; warnings on that RRset are left out.
 */
export function listNewFindings(
  { before, after, changed, owners }: PendingChange,
  hidden: ChangeResult | null,
): readonly string[] {
  if (onlyReplacesValues(changed)) return [];

  const steeredAt = (names: readonly Uint8Array[]) => listSteeredNear(after, names);
  const ignored = hidden?.about?.set;
  return listNewCheckWarnings([before.view, after.view], owners, steeredAt, ignored);
}

/** Most changes only replace the addresses or texts of existing RRsets. They need no review. */
function onlyReplacesValues({ removed, added }: ZoneDiff): boolean {
  const isReplaced = (set: RRset, i: number): boolean =>
    [Type.A, Type.AAAA, Type.TXT].some((type) => type === set.type) &&
    rrsetKey(set) === rrsetKey(removed[i]!) &&
    !(set.type === Type.TXT && hasSpf(removed[i]!.rdatas));
  return removed.length === added.length && added.every(isReplaced);
}

/**
 * Returns the function by which the review reads a name. The last two arguments are given for the
 * version after the change: the difference, and whether the steering changes.
 */
function createNameReader(
  stored: StoredZone,
  { view, steering }: ZoneVersion,
  { removed, added }: ZoneDiff = { removed: [], added: [] },
  isResteered = false,
): RecordsAt {
  return (owner) => {
    const records = view.types(owner);
    const pointer = records.find(isPointer);
    return {
      records,
      steered: steering.typesOf(owner),
      target: pointer === undefined ? null : view.rrset(owner, pointer)!.rdatas[0]!,
      isDelegated: isDelegated(owner, view.apex, (name) => view.types(name)),
      dname: view.rrset(owner, Type.DNAME)?.rdatas[0] ?? null,
      hasNamesBelow() {
        const isBelow = (set: RRset): boolean => isSubdomain(set.owner, owner);
        if (added.some(isBelow)) return true;

        // The search reads the whole zone, so it runs only if the change may have removed the last name.
        if (!removed.some(isBelow) && !isResteered) return stored.hasNode(owner);
        return Iterator.from(view.below(owner)).some(
          (name) => view.types(name).length + steering.typesOf(name).length > 0,
        );
      },
    };
  };
}
