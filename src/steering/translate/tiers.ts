// SPDX-License-Identifier: Apache-2.0
/**
 * Simplifies the tiers of an imported route before policies.ts writes them, so that they need few
 * pools and policies.
 */

import type { RecordSet, Tier } from "./form.ts";

/**
 * Removes empty sets, unwraps trivial routes and shares, and makes standbys a tier of their own
 * (policies.ts W2).
 */
export function simplifyTiers(tiers: readonly Tier[]): readonly Tier[] {
  return tiers.flatMap((tier): readonly Tier[] => {
    if ("members" in tier) return splitStandbys(tier);
    if ("branches" in tier) {
      const branches = tier.branches.filter((branch) => simplifyTiers(branch.tiers).length > 0);
      if (branches.length > 1) return [{ ...tier, branches }];
      return simplifyTiers(branches[0]?.tiers ?? []);
    }

    const { rows, ids, isTogether, skipsNearest } = tier;
    const isTrivial =
      rows.size === 1 && rows.has("default") && !ids && !isTogether && !skipsNearest;
    return isTrivial ? simplifyTiers(rows.get("default")!) : [tier];
  });
}

/**
 * Splits a set into its normal members and its standbys (weight 0), which get the weight 1. An
 * empty part is left out.
 */
function splitStandbys(set: RecordSet): readonly RecordSet[] {
  const members = set.members.filter(({ weight }) => weight !== 0);
  const standbys = set.members.flatMap((member) =>
    member.weight === 0 ? { ...member, weight: 1 } : [],
  );

  if (members.length === 0) return standbys.length === 0 ? [] : [{ ...set, members: standbys }];
  if (standbys.length === 0) return [set];

  const label = set.label === undefined ? "standby" : `${set.label}-standby`;
  return [
    { ...set, members },
    { ...set, members: standbys, label },
  ];
}
