// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the policy numbers in zone headers right for the next table (patch.ts). A header refers to
 * a policy by its position in the Steering segment, which a change of steering may shift.
 */
import * as layout from "../../base/layout/gen/table.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { resealZoneHeader } from "./build/build-directory.ts";
import { apexAt, forEachPolicy, forEachSlot, SIGNING_AT, sourceAt } from "./find-zone.ts";
import { addHeader, dropHeader } from "./index-draft.ts";
import { allocateOrRefuse, type Draft, Refused, retireSegment } from "./patch-draft.ts";
import { segmentLength } from "./reader.ts";
import { policiesAt } from "./table-image.ts";

export function lookUpPolicyNumbers(
  draft: Draft,
  apex: Uint8Array,
  ids: readonly string[],
): number[] {
  return ids.map((id) => {
    const number = draft.steering?.policyIndex.get(id);
    if (number !== undefined) return number;
    throw new Refused("TABLE_REFERENCE", `${nameToText(apex)} refers to the policy ${id}`);
  });
}

/**
 * Replaces the headers of unchanged zones whose policies have other numbers in the new Steering
 * segment.
 */
export function renumberPolicies(draft: Draft): void {
  const { image, steering } = draft;
  const { views } = image;
  // The new number of each policy, by its old number; −1 if it is gone.
  const newNumbers =
    image.steering?.policyIds.map((id) => steering?.policyIndex.get(id) ?? -1) ?? [];
  if (newNumbers.every((number, i) => number === i)) return;

  const visit = (zone: number, hash: number): void => {
    if (draft.zones.dropped.has(zone) || draft.confirmed.has(zone)) return;
    let isRenumbered = false;
    forEachPolicy(views, zone, (word) => {
      const number = newNumbers[views.u32[word]!]!;
      // The policy is gone. This call throws a refusal that names it.
      if (number < 0) lookUpPolicyNumbers(draft, apexAt(views, zone), policiesAt(image, zone));
      isRenumbered ||= number !== views.u32[word];
    });

    if (!isRenumbered) return;
    dropHeader(draft.zones, zone, hash);
    addHeader(draft.zones, placeRenumbered(draft, zone, newNumbers), hash);
  };
  for (const { ref } of image.index) forEachSlot(views, ref, visit);
}

/**
 * Copies the header at `old` within the arena, and gives the copy the new policy numbers. Its
 * source is treated alike. This is faster than building headers, which matters since one new policy
 * may renumber those of all zones. `numbers` maps old numbers to new ones.
 */
function placeRenumbered(draft: Draft, old: number, numbers: readonly number[]): number {
  const { views } = draft.image;
  const size = segmentLength(views, old);
  const zone = allocateOrRefuse(draft, size);
  draft.placed.push({ ref: zone, size });
  retireSegment(draft, old);
  views.u8.copyWithin(zone, old, old + size);

  forEachPolicy(views, zone, (word) => {
    views.u32[word] = numbers[views.u32[word]!]!;
  });

  const source = sourceAt(views, old);
  if (source !== 0) {
    const word = (zone + SIGNING_AT + layout.SIGNING_SOURCE) >> 2;
    views.u32[word] = placeRenumbered(draft, source, numbers);
  }
  resealZoneHeader(views, zone, draft.change.digest);
  return zone;
}
