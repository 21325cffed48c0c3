// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which reported failures a follower believes. A follower gets the health of endpoints as a
 * table from its cluster, and does not probe them itself.
 *
 * A fault in the publishing server, or in its inputs, can report a whole pool as down while its
 * endpoints work. So a table may take out only a part of a pool at once. A real outage can be
 * larger, as when one of two POPs fails: the server then probes the doubted targets by itself, and
 * takes out those that fail (src/steering/planning/following.ts).
 *
 * Invariants
 *   E1  The last endpoint of a pool stays.
 *   E2  At most SHRINK_MAX of a pool's endpoints in service leave at once, but always at least one
 *       may. So of ten endpoints three may leave, and of two endpoints one.
 */

/** Part of a pool that may fail at once. */
export const SHRINK_MAX = 0.3;

/** An endpoint in one address family. */
export interface GuardedWay {
  /** Pool and family: clients of one family have no use for endpoints of the other. */
  readonly group: string;
  /** Keys of its targets. */
  readonly targets: readonly string[];
  /** It stays in service while up to this many of its targets are down. 0 by default. */
  readonly spare?: number;
}

/**
 * Of the targets that are newly reported as down (`falling`), returns those that must not be
 * believed.
 */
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
    const leaving = group.filter((way) =>
      isOut(way, (target) => falling.has(target) || isDown(target)),
    );
    if (leaving.length <= countAllowedToLeave(group.length)) continue;
    for (const { targets } of leaving) {
      for (const target of targets) if (falling.has(target)) doubted.add(target);
    }
  }
  return doubted;
}

function countAllowedToLeave(count: number): number {
  return Math.min(count - 1, Math.max(1, Math.floor(count * SHRINK_MAX)));
}
