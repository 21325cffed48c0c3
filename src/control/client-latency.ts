// SPDX-License-Identifier: Apache-2.0
/** Chooses whose measurements count for a region. Browsers, agents and files measure different things, and are not mixed. */
import { remembered } from "../base/remembered.ts";
import type { SteeringCore } from "./state.ts";

/** Milliseconds by `region pop`. */
type Pairs = ReadonlyMap<string, number>;

const SOURCES = ["browsers", "list", "agents"] as const;
type Source = (typeof SOURCES)[number];
type Facts = Pick<SteeringCore, "measured" | "mapFacts">;

/** By region. The name of a city may have spaces. */
const groupPops = remembered((pairs: Pairs) =>
  Map.groupBy(pairs.keys(), (key) => key.slice(0, key.lastIndexOf(" "))),
);

function findPairs({ measured, mapFacts }: Facts, by: Source, map: string): Pairs | undefined {
  return by === "list" ? mapFacts.get(map)?.latencies : measured[by].get(map);
}

/** The first source that knows at least so many POPs. */
export function findSource(
  core: Facts,
  map: string,
  region: string,
  popsMin: number,
): Source | undefined {
  return SOURCES.find((by) => {
    const pairs = findPairs(core, by, map);
    return pairs !== undefined && (groupPops(pairs).get(region)?.length ?? 0) >= popsMin;
  });
}

/** Null if clients have not measured it. A provider follows its `parent` until it has compared two POPs itself. */
export function clientLatency(
  core: Facts,
  map: string,
  region: string,
  pop: string,
  parent?: string,
): { readonly by: Source; readonly ms: number } | null {
  const comparing = findSource(core, map, region, 2);
  if (!comparing && parent !== undefined && findSource(core, map, parent, 2))
    return clientLatency(core, map, parent, pop);

  const by = comparing ?? findSource(core, map, region, 1);
  const ms = by && findPairs(core, by, map)!.get(`${region} ${pop}`);
  return by === undefined || ms === undefined ? null : { by, ms };
}
