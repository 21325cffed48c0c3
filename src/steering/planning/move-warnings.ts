// SPDX-License-Identifier: Apache-2.0
/**
 * Warnings for the preview of a command (preview.ts), about what its list of moves does not show:
 * why clients leave a whole pool, and that their destination is down.
 */
import { listText } from "../../base/common/list-text.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import type { Strength } from "../rules/strength.ts";
import { describePassedPool, listWholeGroups } from "./in-service.ts";
import type { PlannedWith } from "./state.ts";

interface Move {
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly fromPools: readonly string[];
  readonly toPools: readonly string[];
}

const NAMED_MAX = 5;

/**
 * Warns of pools that fall below `minUpRatio`. `before` and `after` are indexed by the groups of
 * `planned`.
 */
export function warnOfThinPools(
  planned: PlannedWith,
  before: readonly Strength[],
  after: readonly Strength[],
  moves: readonly Move[],
): string[] {
  const abandonedPools = new Set(
    moves.flatMap(({ fromPools, toPools }) => fromPools.filter((pool) => !toPools.includes(pool))),
  );
  const causes = listWholeGroups(planned.groups).flatMap((group) => {
    const getsThin = after[group]!.thin && !before[group]!.thin;
    const isPassed =
      getsThin && after[group]!.weight > 0 && abandonedPools.has(planned.groups[group]!.pool);
    return isPassed ? describePassedPool(planned, group) : [];
  });
  if (causes.length === 0) return [];

  const list = listText([...new Set(causes)], NAMED_MAX, " and ");
  return [`with this change, working endpoints lose their clients too, because ${list}`];
}

/** During a failover delay, a POP that is down serves as if it were up, and gets the clients of others too. */
export function warnOfDeadDestinations(
  { endpoints }: EndpointIndex,
  verdicts: readonly EndpointVerdict[],
  moves: readonly Move[],
): string[] {
  const lingering = endpoints.filter((_, i) => verdicts[i]!.lingers && !verdicts[i]!.forced);
  if (lingering.length === 0) return [];

  const working = endpoints.filter((_, i) => verdicts[i]!.status === "up");
  const workingPlaces = new Set(working.map(({ pool, pop }) => `${pool} ${pop.id}`));
  const reachedPlaces = new Set(
    moves.flatMap(({ to, toPools }) =>
      toPools.flatMap((pool) => to.map((pop) => `${pool} ${pop}`)),
    ),
  );
  const dead = lingering.flatMap(({ id, pool, pop }) => {
    const place = `${pool} ${pop.id}`;
    return reachedPlaces.has(place) && !workingPlaces.has(place) ? id : [];
  });
  if (dead.length === 0) return [];
  return [
    `with this change, clients move to addresses that are down, until failoverDelaySecs is over: ${listText(dead, NAMED_MAX)}`,
  ];
}
