// SPDX-License-Identifier: Apache-2.0
/** Chooses the POPs that a browser should measure. */

import { ranksOf } from "../steer/lines.ts";
import { TRIED_POPS_MAX } from "../steer/trials.ts";
import type { SteeringCore } from "./state.ts";

/**
 * The POP that serves, and the nearest others. POPs that browsers cannot reach stay in the list, so that their
 * return is noticed.
 */
export function chooseBrowserTargets(
  { policies }: Pick<SteeringCore, "policies">,
  policy: string,
  region: number,
): readonly string[] {
  const { structure, rows } = policies.get(policy)!;
  const { groups, lines, lineOf } = structure;
  const served = rows[region]!.entries[0]?.group;
  const section = lines[lineOf[region]!]!.own.find(
    ({ pool }) => pool === groups[served ?? -1]?.pool,
  );
  if (served === undefined || section === undefined) return [];

  const near = ranksOf(structure, region, section).take(TRIED_POPS_MAX).toArray().flat();
  const pops = [served, ...near].flatMap((group) => groups[group]!.pop?.id ?? []);
  return [...new Set(pops)].slice(0, TRIED_POPS_MAX);
}
