// SPDX-License-Identifier: Apache-2.0
/**
 * Looks up the latency that clients have measured between a region and a POP. The sources
 * (browsers, a list in a file, agents) measure different things, so each region uses only one of
 * them.
 */
import { remembered } from "../../base/common/remembered.ts";
import type { SteeringCore } from "./state.ts";

/** Milliseconds by `region pop`. */
type Pairs = ReadonlyMap<string, number>;

const SOURCES = ["browsers", "list", "agents"] as const;
type Source = (typeof SOURCES)[number];
type Facts = Pick<SteeringCore, "measured" | "mapFacts">;

/**
 * Groups the keys by region. They are split at the last space, because the name of a city may
 * contain spaces.
 */
const groupPops = remembered((pairs: Pairs) =>
  Map.groupBy(pairs.keys(), (key) => key.slice(0, key.lastIndexOf(" "))),
);

function findPairs({ measured, mapFacts }: Facts, by: Source, map: string): Pairs | undefined {
  return by === "list" ? mapFacts.get(map)?.latencies : measured[by].get(map);
}

/** The first source that has measured at least `popsMin` POPs for the region. */
export function findLatencySource(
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

/**
 * Chooses the source and region whose measurements apply. The region of a provider uses its
 * `parent` until it has compared two POPs itself.
 */
function findMeasured(core: Facts, map: string, region: string, parent?: string) {
  const comparing = findLatencySource(core, map, region, 2);
  const ofParent =
    comparing || parent === undefined ? undefined : findLatencySource(core, map, parent, 2);
  const by = comparing ?? ofParent ?? findLatencySource(core, map, region, 1);
  return by && { by, region: ofParent ? parent! : region, pairs: findPairs(core, by, map)! };
}

/** Null if clients have not measured it. */
export function findClientLatency(
  core: Facts,
  map: string,
  region: string,
  pop: string,
  parent?: string,
): { readonly by: Source; readonly ms: number } | null {
  const measured = findMeasured(core, map, region, parent);
  const ms = measured?.pairs.get(`${measured.region} ${pop}`);
  return measured === undefined || ms === undefined ? null : { by: measured.by, ms };
}

export function listMeasuredPops(
  core: Facts,
  map: string,
  region: string,
  parent?: string,
): readonly string[] {
  const measured = findMeasured(core, map, region, parent);
  const keys = measured ? groupPops(measured.pairs).get(measured.region)! : [];
  return keys.map((key) => key.slice(key.lastIndexOf(" ") + 1));
}
