// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether new steering can stay in the rows of plan memory that are in force. That is so if
 * it leaves policies, maps and the members of groups as they are, as a new weight does. Its words
 * are then written in place, like those of a change of health, and only where they differ.
 *
 * After any other change, the old table needs its old plans: its endpoints have other numbers, its
 * regions other meanings, or its zones no signatures for the new answers.
 */

import { sameValue } from "../../base/common/same-value.ts";
import type { BuiltSteering } from "../../serving/table/build/build-steering.ts";
import { digestText } from "../../serving/table/digest.ts";
import type { TableChange } from "../../serving/table/patch-draft.ts";
import { isRowIndex } from "../../serving/table/shared-rows.ts";
import type { TableImage } from "../../serving/table/table-image.ts";
import type { GroupContent } from "../../steering/planning/effect.ts";
import { formGroups, type PlanLayout } from "./plan-layout.ts";

interface InForce {
  readonly image: TableImage;
  readonly layout: PlanLayout;
  /** Not given if another thread or process has published it. */
  readonly steering?: BuiltSteering | undefined;
}

/** Returns the layout in force with the weights of `groups`; null if the change needs new rows. */
export function keepLayout(
  { image, layout, steering: before }: InForce,
  { steering, maps = [] }: Pick<TableChange, "steering" | "maps">,
  groups: readonly GroupContent[],
): PlanLayout | null {
  if (!before || !steering || layout.isAdopted || !hasSameParts(before, steering)) return null;
  if (!sameValue(listDigests(maps), listDigests(image.maps))) return null;
  // A row of its own may not change between groups and branches (layout/plan.ts O4).
  if (layout.policies.values().some(({ row, numbers }) => numbers && !isRowIndex(row))) return null;

  // Weights also decide the bundles (`next`). If a policy may use those, `basis` has the weights.
  const forms = formGroups(groups, steering.endpointSeeds);
  return sameValue(forms, layout.forms, "weight", "next") ? { ...layout, forms } : null;
}

function hasSameParts(a: BuiltSteering, b: BuiltSteering): boolean {
  return (
    sameValue(a.endpointSeeds, b.endpointSeeds) &&
    sameValue([...a.popIndex.keys()], [...b.popIndex.keys()]) &&
    sameValue(a.written.basis, b.written.basis) &&
    sameValue(a.written.policies, b.written.policies)
  );
}

function listDigests(maps: readonly { readonly digest: Uint8Array }[]): string[] {
  return maps.map(({ digest }) => digestText(digest)).sort();
}
