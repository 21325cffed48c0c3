// SPDX-License-Identifier: Apache-2.0
/** Finds the maps of the steering before and after a change. Those in force are used again, and the others compiled. */

import { sameValue } from "../../base/common/same-value.ts";
import { type MapNetworks, readMapNetworks } from "../../serving/table/map-networks.ts";
import { sameDigest } from "../../serving/table/patch-draft.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
import type { MapFacts } from "../../steering/planning/state.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { MapJob, MapResult } from "../compile/map.ts";
import type { CoreView } from "../core/state.ts";
import type { Host } from "../service-host/service.ts";

export interface PreparedMap extends MapFacts {
  /** Throws if the map has left the table meanwhile. */
  readNetworks(): MapNetworks;
}

/** By id. */
export type PreparedMaps = ReadonlyMap<string, PreparedMap>;

export interface MapSources {
  readonly core: CoreView;
  readonly publisher: Pick<Host["loop"]["publisher"], "image">;
  compile(job: MapJob): Promise<MapResult>;
}

/** A map that does not change is the same object on both sides. Rejects if a map cannot be built. */
export async function prepareMaps(
  sources: MapSources,
  [old, next]: Pair<DesiredState>,
): Promise<Pair<PreparedMaps>> {
  const before = await completeMaps(sources, old, collectMapsInForce(sources));

  // The regions of a map depend on the places of the POPs.
  const listPlaces = ({ pops }: DesiredState) =>
    pops.map(({ id, latitude, longitude, country }) => [id, latitude, longitude, country]);
  const candidates = sameValue(listPlaces(old), listPlaces(next)) ? old.maps : [];
  const unchanged = candidates.filter((map) => next.maps.some((other) => sameValue(map, other)));
  const kept = [...before].filter(([id]) => unchanged.some((map) => map.id === id));
  return [before, await completeMaps(sources, next, new Map(kept))];
}

async function completeMaps(
  { compile }: MapSources,
  { maps, pops, policies }: DesiredState,
  known: PreparedMaps,
): Promise<PreparedMaps> {
  const prepared = new Map(known);
  for (const map of maps) {
    if (known.has(map.id) || !policies.some((policy) => policy.map === map.id)) continue;

    const { built, regions, latencies } = await compile({ map, pops });
    if (built === null) throw new Error(`the map ${map.id} cannot be built`);
    prepared.set(map.id, {
      regions,
      latencies: new Map(
        latencies.map(({ region, pop, ms }) => [`${regions[region]!.name} ${pop}`, ms]),
      ),
      readNetworks: () => readMapNetworks(viewsOf(built.octets), 0),
    });
  }
  return prepared;
}

/** Takes the regions from the plans, because `core.maps` may already belong to a configuration that is not served yet. */
function collectMapsInForce({ core, publisher }: MapSources): PreparedMaps {
  const regionsByMap = new Map<string, MapFacts["regions"]>();
  for (const { structure } of core.policies.values()) {
    const { map, client } = structure.policy;
    // A policy with `client: site` has one more region at the end, which is not part of the map.
    if (client !== "site") regionsByMap.set(map, structure.regions);
    else if (!regionsByMap.has(map)) regionsByMap.set(map, structure.regions.slice(0, -1));
  }

  const findPlaced = (id: string) => publisher.image.maps.find((placed) => placed.id === id);
  return new Map(
    regionsByMap.entries().map(([id, regions]) => {
      const first = findPlaced(id);
      const readNetworks = (): MapNetworks => {
        const placed = findPlaced(id);
        if (!first || !placed || !sameDigest(first, placed))
          throw new Error(`the map ${id} has changed meanwhile`);
        return readMapNetworks(publisher.image.views, placed.ref);
      };
      return [id, { regions, latencies: core.maps.get(id)?.latencies ?? new Map(), readNetworks }];
    }),
  );
}
