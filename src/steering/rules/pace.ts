// SPDX-License-Identifier: Apache-2.0
/**
 * Limits how fast the clients of a region move, because caches and databases behind a POP have to
 * warm up.
 */
import type { Share } from "./spill.ts";

/** Below this part a share is not worth an entry in a plan. */
const PART_MIN = 1e-4;

/**
 * Shares on the way from `present` to `wanted`, of which at most the part `most` moves. Clients of sites
 * that are not able any more move at once.
 */
export function moveShares(
  present: readonly Share[],
  wanted: readonly Share[],
  most: number,
  isAble: (site: number) => boolean,
): readonly Share[] {
  const able = present.filter(({ group }) => isAble(group));
  const lost = 1 - able.reduce((sum, { part }) => sum + part, 0);
  const parts = new Map(able.map(({ group, part }) => [group, part]));
  for (const { group, part } of wanted) {
    if (lost > PART_MIN) parts.set(group, (parts.get(group) ?? 0) + lost * part);
  }
  const target = new Map(wanted.map(({ group, part }) => [group, part]));
  const sites = new Set([...parts.keys(), ...target.keys()]);
  let way = 0;
  for (const site of sites) way += Math.max(0, (target.get(site) ?? 0) - (parts.get(site) ?? 0));
  if (way <= most) return wanted;
  const pace = most / way;
  return [...sites].flatMap((group) => {
    const part = (parts.get(group) ?? 0) * (1 - pace) + (target.get(group) ?? 0) * pace;
    return part < PART_MIN ? [] : [{ group, part }];
  });
}

/** The part of the clients that get another site. */
export function movedPart(from: readonly Share[], to: readonly Share[]): number {
  const partOf = (site: number): number => from.find(({ group }) => group === site)?.part ?? 0;
  return to.reduce((sum, { group, part }) => sum + Math.max(0, part - partOf(group)), 0);
}
