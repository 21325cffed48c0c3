// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the difference of an incoming IXFR directly to the zone in the table
 * (src/serving/table/edit/edit-zone.ts). The work depends on the size of the difference and not of
 * the zone.
 *
 * `editByDiff` returns null if it cannot edit in place. That is no error: the new version is then
 * written, checked and compiled as a whole. It also does so for a difference that changes the
 * findings (the warnings of the zone check), so that only one check reports them.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { isSubdomain } from "../../dns/protocol/names.ts";
import { keepsChain, keepsFindings, type OwnerChange } from "../../dns/zone/check-edit.ts";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Steered } from "../../dns/zone/steered.ts";
import type { BuiltZone } from "../table/build/build-zone.ts";
import type { Digest } from "../table/digest.ts";
import { denialFormOf } from "../table/edit/edit-denial.ts";
import type { Children } from "../table/edit/edit-tree.ts";
import { editZone, verifyEditedShards } from "../table/edit/edit-zone.ts";
import type { TableViews } from "../table/reader.ts";
import { apexKey, type ZoneHeader } from "../table/table-image.ts";
import { ownerRRsets } from "../table/zone-records.ts";
import { patchRRsets } from "./steps.ts";

export interface StepEditInput {
  readonly views: TableViews;
  readonly header: ZoneHeader;
  readonly diff: ZoneDiff;
  /** The names of the zone that policies answer. */
  readonly steered: Steered;
  /**
   * For the names of the published zone, how many names are directly below each. The counts are
   * updated if the edit succeeds.
   */
  readonly children: Children;
  readonly digest: Digest;
}

export interface StepEdit {
  /** The edited zone, without the ids of its policies, which the table does not have. */
  readonly built: BuiltZone;
  readonly changes: readonly OwnerChange[];
}

/** Editing a larger share of the owners takes longer than compiling them all. */
const OWNERS_SHARE_MAX = 1 / 16;
/** Up to this many owners, an edit is faster than starting a compiler thread. */
const OWNERS_FEW = 256;

export function editByDiff(input: StepEditInput): StepEdit | null {
  const { views, header, diff, steered } = input;
  const { apex } = header;
  const byOwner = diffsByOwner(diff);
  if (byOwner.length > Math.max(OWNERS_FEW, header.ownerCount * OWNERS_SHARE_MAX)) return null;
  if (!byOwner.every(({ owner }) => isSubdomain(owner, apex))) return null;
  // In a signed zone (`denialFlag` is not 0), the difference must leave the NSEC or NSEC3 chain
  // complete.
  if (header.denialFlag !== 0 && !keepsChain(apex, denialFormOf(header), diff)) return null;

  const rrsetsAt = (owner: Uint8Array): RRset[] => ownerRRsets(views, header, owner);
  const changes = byOwner.map(({ owner, ...ownerDiff }) => {
    const before = rrsetsAt(owner);
    return { owner, before, after: [...patchRRsets(before, ownerDiff)] };
  });
  // The zone check warns of an ALIAS without addresses on a secondary, but `keepsFindings` does not
  // know that warning. So it is compared here.
  if (changes.some(({ before, after }) => isBareAlias(before) !== isBareAlias(after))) return null;
  if (!keepsFindings({ apex, steered, rrsetsAt }, changes)) return null;

  const built = editZone({ ...input, ...diff, policies: [], fixed: new Set() });
  return built === null ? null : { built: verifyEditedShards(built), changes };
}

/** Whether a name has an ALIAS and no addresses. */
function isBareAlias(rrsets: readonly RRset[]): boolean {
  const has = (wanted: number): boolean => rrsets.some(({ type }) => type === wanted);
  return has(Type.ALIAS) && !has(Type.A) && !has(Type.AAAA);
}

interface OwnerDiff {
  readonly owner: Uint8Array;
  readonly removed: RRset[];
  readonly added: RRset[];
}

function diffsByOwner(diff: ZoneDiff): OwnerDiff[] {
  const diffs = new Map<string, OwnerDiff>();
  for (const side of ["removed", "added"] as const) {
    for (const rrset of diff[side]) {
      const key = apexKey(rrset.owner);
      if (!diffs.has(key)) diffs.set(key, { owner: rrset.owner, removed: [], added: [] });
      diffs.get(key)![side].push(rrset);
    }
  }
  return [...diffs.values()];
}
