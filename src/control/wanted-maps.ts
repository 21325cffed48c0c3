// SPDX-License-Identifier: Apache-2.0
/** Asks for the compilation of maps that a configuration needs. */
import type { GeoMap } from "../resource/types.ts";
import type { ControlEffect } from "./effect.ts";
import type { ControlCore } from "./state.ts";

/** Maps that are new, or made of other things than before. */
export function wantMaps(core: ControlCore): ControlEffect[] {
  const { desired, maps } = core;
  const effects: ControlEffect[] = [];
  const ids = new Set(desired.maps.map((map) => map.id));
  for (const id of [...maps.keys()]) if (!ids.has(id)) maps.delete(id);
  for (const map of desired.maps) {
    const key = JSON.stringify([
      map,
      desired.pops.map((pop) => [pop.id, pop.latitude, pop.longitude, pop.country]),
    ]);
    if (maps.get(map.id)?.key === key) continue;
    effects.push(wantMap(core, map, key));
  }
  return effects;
}

export function wantMap(core: ControlCore, map: GeoMap, key: string): ControlEffect {
  const old = core.maps.get(map.id);
  core.maps.set(map.id, {
    key,
    built: old?.built ?? null,
    regions: old?.regions ?? [],
    latencies: old?.latencies ?? new Map(),
    faults: [],
    compiling: true,
    bare: false,
  });
  return { kind: "compile-map", map, pops: core.desired.pops };
}
