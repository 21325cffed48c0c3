// SPDX-License-Identifier: Apache-2.0
/**
 * Sets `splitsProviders` on each map that has an ASN database and is used by a policy with `learn`.
 * Such a map gives large providers their own regions. The flag is on the map itself, so that code
 * that compares maps sees a change when the first such policy is added or the last one removed.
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
