// SPDX-License-Identifier: Apache-2.0
/**
 * Limits how fast the clients of a region move, because caches and databases behind a POP have to
 * warm up.
 */
import type { Share } from "./spill.ts";

/** Below this part a share is not worth an entry in a plan. */
const PART_MIN = 1e-4;

/**
 * Moves shares from `present` towards `wanted`, by at most the fraction `maxMove` of the clients.
 * Clients of sites that can no longer serve move at once, and do not count against that limit.
 */
export function moveShares(
  present: readonly Share[],
  wanted: readonly Share[],
  maxMove: number,
  canServe: (site: number) => boolean,
): readonly Share[] {
  const usable = present.filter(({ group }) => canServe(group));
  const displaced = 1 - usable.reduce((sum, { part }) => sum + part, 0);
  const parts = new Map(usable.map(({ group, part }) => [group, part]));
  for (const { group, part } of wanted) {
    if (displaced > PART_MIN) parts.set(group, (parts.get(group) ?? 0) + displaced * part);
  }

  const target = new Map(wanted.map(({ group, part }) => [group, part]));
  const sites = new Set([...parts.keys(), ...target.keys()]);
  let toMove = 0;
  for (const site of sites) toMove += Math.max(0, (target.get(site) ?? 0) - (parts.get(site) ?? 0));
  if (toMove <= maxMove) return wanted;

  const pace = maxMove / toMove;
  return [...sites].flatMap((group) => {
    const part = (parts.get(group) ?? 0) * (1 - pace) + (target.get(group) ?? 0) * pace;
    return part < PART_MIN ? [] : [{ group, part }];
  });
}

/** The fraction of the clients that change their site between two sets of shares. */
export function measureMovedPart(from: readonly Share[], to: readonly Share[]): number {
  const partOf = (site: number): number => from.find(({ group }) => group === site)?.part ?? 0;
  return to.reduce((sum, { group, part }) => sum + Math.max(0, part - partOf(group)), 0);
}
