// SPDX-License-Identifier: Apache-2.0
/** Chooses the POPs that a browser should measure. */

import { iterateRanks } from "../rules/lines.ts";
import { planAt } from "../rules/plan-vectors.ts";
import { CANDIDATES_MAX } from "../rules/preferences.ts";
import { measureWay } from "../rules/sites.ts";
import { mayBeFaster } from "../rules/trials.ts";
import { findClientLatency } from "./client-latency.ts";
import type { SteeringCore } from "./state.ts";

const TARGETS_MAX = 4;
/**
 * One in this many networks ignores which POPs are unmeasured. Otherwise a POP that never answers
 * would block the others.
 */
const ROTATING_EVERY = 4;

/**
 * Returns up to TARGETS_MAX POPs. The serving POP, the nearest one and the fastest other one are
 * always included, even if browsers cannot reach them, so that their return is noticed. The
 * remaining slots go to POPs that could be faster: first to unmeasured ones, the nearest first, and
 * then to all in turn. `tag` is a checksum of the browser's network.
 */
export function chooseBrowserTargets(
  core: Pick<SteeringCore, "policies" | "measured" | "mapFacts">,
  policy: string,
  region: number,
  tag: number,
): readonly string[] {
  const { structure, rows } = core.policies.get(policy)!;
  const { groups, lines, lineOf, regions } = structure;
  const served = groups[planAt(rows, region).entries[0]?.group ?? -1];
  const section = lines[lineOf[region]!]!.own.find(({ pool }) => pool === served?.pool);
  if (served === undefined || section === undefined) return [];

  const place = regions[region]!;
  const findMs = (pop: string): number | null => {
    const latency = findClientLatency(core, structure.policy.map, place.name, pop);
    return latency?.by === "browsers" ? latency.ms : null;
  };
  const servedMs = served.pop ? findMs(served.pop.id) : null;
  const near = iterateRanks(structure, region, section)
    .take(servedMs === null ? TARGETS_MAX : CANDIDATES_MAX)
    .toArray()
    .flat()
    .flatMap((group) => groups[group]!.pop ?? [])
    .map((pop) => ({ id: pop.id, km: measureWay(place, pop).directKm ?? 0, ms: findMs(pop.id) }));

  const [fastestOther] = near
    .filter(({ id, ms }) => ms !== null && id !== served.pop?.id)
    .sort((a, b) => a.ms! - b.ms!);
  const fixed = [served.pop, near[0], fastestOther].flatMap((pop) => pop?.id ?? []);

  const promising = near.filter(
    ({ id, km }, rank) =>
      servedMs !== null && !fixed.includes(id) && mayBeFaster(rank, km, servedMs),
  );
  const unknown = tag % ROTATING_EVERY === 0 ? [] : promising.filter(({ ms }) => ms === null);
  const turn = Math.floor(tag / ROTATING_EVERY) % Math.max(1, promising.length);
  const others = [...unknown, ...promising.slice(turn), ...promising, ...near];
  return [...new Set([...fixed, ...others.map(({ id }) => id)])].slice(0, TARGETS_MAX);
}
