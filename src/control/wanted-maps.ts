// SPDX-License-Identifier: Apache-2.0
/** Asks for the compilation of maps that a configuration needs. */
import { sameValue } from "../base/same-value.ts";
import type { GeoMap } from "../resource/types.ts";
import type { ControlEffect } from "./effect.ts";
import type { ControlCore, MapRecord } from "./state.ts";

/** Maps that are new, or made of other things than before. */
export function wantMaps(core: ControlCore): ControlEffect[] {
  const { desired, maps } = core;
  const effects: ControlEffect[] = [];
  const ids = new Set(desired.maps.map((map) => map.id));
  for (const id of [...maps.keys()]) if (!ids.has(id)) maps.delete(id);
  for (const map of desired.maps) {
    if (!sameValue(maps.get(map.id)?.source, sourceOf(core, map))) effects.push(wantMap(core, map));
  }
  return effects;
}

export function wantMap(core: ControlCore, map: GeoMap): ControlEffect {
  const old = core.maps.get(map.id);
  core.maps.set(map.id, {
    source: sourceOf(core, map),
    built: old?.built ?? null,
    regions: old?.regions ?? [],
    latencies: old?.latencies ?? new Map(),
    faults: [],
    compiling: true,
    bare: false,
  });
  return { kind: "compile-map", map, pops: core.desired.pops };
}

function sourceOf({ desired }: ControlCore, map: GeoMap): MapRecord["source"] {
  const pops = desired.pops.map(({ id, latitude, longitude, country }) => {
    return { id, latitude, longitude, country };
  });
  return [map, pops];
}
