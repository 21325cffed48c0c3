// SPDX-License-Identifier: Apache-2.0
/**
 * A map with AS numbers gives large providers their own regions while one of its policies has `learn`. The map itself is
 * marked, so that everything that compares maps sees a change when the first such policy comes or the last one goes.
 */
import { remembered } from "../../base/common/remembered.ts";
import type { GeoMap, Policy } from "./types.ts";

/** Returns the same objects for the same input, because readers detect changes by identity. */
export function markLearningMaps(
  maps: readonly GeoMap[],
  policies: readonly Policy[],
): readonly GeoMap[] {
  const marked = maps.map((map) => {
    const splits =
      map.asnFile !== "" && policies.some((policy) => policy.learn && policy.map === map.id);
    return splits === (map.splitsProviders ?? false) ? map : toggleMark(map);
  });
  return marked.every((map, i) => map === maps[i]) ? maps : marked;
}

const toggleMark = remembered(
  ({ splitsProviders, ...map }: GeoMap): GeoMap =>
    splitsProviders ? map : { ...map, splitsProviders: true },
);
