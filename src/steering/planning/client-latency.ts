// SPDX-License-Identifier: Apache-2.0
/** Chooses whose measurements count for a region. Browsers, agents and files measure different things, and are not mixed. */
import { remembered } from "../../base/common/remembered.ts";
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

/** A provider follows its `parent` until it has compared two POPs itself. */
function findMeasured(core: Facts, map: string, region: string, parent?: string) {
  const comparing = findSource(core, map, region, 2);
  const ofParent = comparing || parent === undefined ? undefined : findSource(core, map, parent, 2);
  const by = comparing ?? ofParent ?? findSource(core, map, region, 1);
  return by && { by, region: ofParent ? parent! : region, pairs: findPairs(core, by, map)! };
}

/** Null if clients have not measured it. */
export function clientLatency(
  core: Facts,
  map: string,
  region: string,
  pop: string,
  parent?: string,
): { readonly by: Source; readonly ms: number } | null {
  const found = findMeasured(core, map, region, parent);
  const ms = found?.pairs.get(`${found.region} ${pop}`);
  return found === undefined || ms === undefined ? null : { by: found.by, ms };
}

export function listMeasuredPops(
  core: Facts,
  map: string,
  region: string,
  parent?: string,
): readonly string[] {
  const found = findMeasured(core, map, region, parent);
  const keys = found ? groupPops(found.pairs).get(found.region)! : [];
  return keys.map((key) => key.slice(key.lastIndexOf(" ") + 1));
}
