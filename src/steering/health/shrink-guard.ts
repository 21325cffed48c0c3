// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which failures a server believes that gets the health of endpoints from others.
 *
 * A fault of the publisher, or of what it was told, can report a whole pool as down while its
 * endpoints work. So a table may take out only a part of a pool at once. A real outage can be larger,
 * as when one of two POPs fails: the server then probes the doubted targets by itself, and takes out
 * those that fail (src/steering/planning/following.ts).
 *
 * Invariants
 *   E1  The last endpoint of a pool stays.
 *   E2  At most SHRINK_MAX of the endpoints that are in service leave a pool at once, or one if
 *       that is less than one.
 */

/** Part of a pool that may fail at once. */
export const SHRINK_MAX = 0.3;

/** An endpoint in one address family. */
export interface GuardedWay {
  /** Pool and family: clients of one family have no use for endpoints of the other. */
  readonly group: string;
  /** Keys of its targets. */
  readonly targets: readonly string[];
  /** It stays in service while so many of them are down; not given: 0. */
  readonly spare?: number;
}

/** Those of the `falling` targets that must stay as they are. */
export function doubtTargets(
  ways: Iterable<GuardedWay>,
  isDown: (target: string) => boolean,
  falling: ReadonlySet<string>,
): ReadonlySet<string> {
  const doubted = new Set<string>();
  if (falling.size === 0) return doubted;
  const isOut = ({ targets, spare = 0 }: GuardedWay, fails: typeof isDown): boolean =>
    targets.filter(fails).length > spare;
  const inService = [...ways].filter((way) => !isOut(way, isDown));
  for (const group of Map.groupBy(inService, (way) => way.group).values()) {
    const leaving = group.filter((way) => isOut(way, (one) => falling.has(one) || isDown(one)));
    if (leaving.length <= mostLeaving(group.length)) continue;
    for (const { targets } of leaving) {
      for (const one of targets) if (falling.has(one)) doubted.add(one);
    }
  }
  return doubted;
}

function mostLeaving(count: number): number {
  return Math.min(count - 1, Math.max(1, Math.floor(count * SHRINK_MAX)));
}
