// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which of the configured location maps must be compiled, and applies the results to their
 * records in the core. A map assigns clients to regions. It is compiled from the operator's rules
 * and from geographic databases. A "bare" map is compiled from its rules alone.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { mainFault } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { TransitionNote } from "../../steering/planning/effect.ts";
import { noteEffect } from "../../steering/planning/effect.ts";
import type { GeoMap, Pop } from "../../steering/resource/types.ts";
import type { ControlEffect } from "./effect.ts";
import type { MapCompiled } from "./event.ts";
import { schedulePublication } from "./publication.ts";
import type { ControlCore, MapRecord } from "./state.ts";

/**
 * Requests the compilation of each map that is new or whose inputs have changed. Forgets maps that
 * were removed.
 */
export function compileChangedMaps(core: ControlCore): ControlEffect[] {
  const { desired, maps } = core;
  const effects: ControlEffect[] = [];
  const ids = new Set(desired.maps.map((map) => map.id));
  for (const id of [...maps.keys()]) if (!ids.has(id)) maps.delete(id);

  for (const map of desired.maps) {
    if (!sameValue(maps.get(map.id)?.source, collectMapInputs(core, map)))
      effects.push(requestMapCompilation(core, map));
  }
  return effects;
}

/**
 * Marks the map as compiling, and returns the effect for it. The last good version stays in the
 * record meanwhile.
 */
export function requestMapCompilation(core: ControlCore, map: GeoMap): ControlEffect {
  const old = core.maps.get(map.id);
  const source = collectMapInputs(core, map);
  const isSame = old !== undefined && sameValue(old.source, source);

  core.maps.set(map.id, {
    source,
    built: old?.built ?? null,
    regions: old?.regions ?? [],
    latencies: old?.latencies ?? new Map(),
    // The faults of a database stay until it has been read again, or alerts would flap.
    faults: isSame ? old.faults : [],
    compiling: true,
    bare: false,
    isSetAside: old?.isSetAside ?? false,
  });
  return { kind: "compile-map", map, pops: listVisiblePops(core) };
}

/**
 * Leaves out the hidden POPs of ALIAS records, so that adding the first ALIAS does not recompile
 * every map.
 */
function listVisiblePops({ desired }: ControlCore): readonly Pop[] {
  return desired.pops.filter(({ id }) => !isHidden(id));
}

function collectMapInputs(core: ControlCore, map: GeoMap): MapRecord["source"] {
  const pops = listVisiblePops(core).map(({ id, latitude, longitude, country }) => {
    return { id, latitude, longitude, country };
  });
  return [map, pops];
}

/**
 * Stores the result. A good map makes the steering due for publication. After an error the faults
 * are recorded, and the last good version stays.
 */
export function onMapCompiled(core: ControlCore, event: MapCompiled): readonly ControlEffect[] {
  const old = core.maps.get(event.id);
  if (old === undefined) return [];

  const { id, built, faults } = event;
  if (built !== null) {
    // A bare map keeps the faults of its databases visible.
    const allFaults = old.bare ? [...old.faults, ...faults] : faults;
    const latencies = indexLatencies(event);
    const { regions } = event;
    core.maps.set(id, { ...old, built, regions, latencies, faults: allFaults, compiling: false });
    core.steeringDirty = true;
    return noteResultAndPublish(core, event);
  }

  core.maps.set(id, { ...old, faults, compiling: false });
  const hasGoodVersion = old.built !== null || isMapInForce(core, id);
  if (hasGoodVersion) return noteResultAndPublish(core, event);

  // If a bare map can be tried, the note for the log waits for its result.
  const retry = compileMapWithoutDatabases(core, id, { ...old, faults });
  return retry.length > 0 ? retry : noteResultAndPublish(core, event);
}

/** Returns milliseconds by region and POP, with keys such as `EU/DE fra`. */
function indexLatencies({ regions, latencies }: MapCompiled): MapRecord["latencies"] {
  return new Map(latencies?.map(({ region, pop, ms }) => [`${regions[region]!.name} ${pop}`, ms]));
}

function noteResultAndPublish(core: ControlCore, event: MapCompiled): ControlEffect[] {
  const { built, faults } = event;
  const to = built === null ? "refused" : "compiled";
  const reason = mainFault(faults)?.detail ?? `${event.regions.length} regions`;
  const note: TransitionNote = { subject: "map", name: event.id, from: "", to, reason };
  return [...noteEffect([note]), ...schedulePublication(core)];
}

/**
 * Whether a policy in the table uses the map. After a restart the core has no compiled map, but the
 * saved table then has a version from when the databases were good.
 */
function isMapInForce({ desired, policiesInForce }: ControlCore, id: string): boolean {
  return desired.policies.some((policy) => policy.map === id && policiesInForce.has(policy.id));
}

/**
 * Requests a bare map, for when there is no good version to keep. Every client is then in the default
 * region or in a network of the operator, and is still served. If that cannot help, nothing changes
 * and no effect is returned.
 */
export function compileMapWithoutDatabases(
  core: ControlCore,
  id: string,
  record: MapRecord,
): ControlEffect[] {
  const map = core.desired.maps.find((candidate) => candidate.id === id);
  if (map === undefined || !hasDatabase(map)) return [];
  // If the bare map has failed too, the rules are at fault.
  const old = core.maps.get(id);
  if (old === undefined || old.bare) return [];

  core.maps.set(id, { ...record, compiling: true, bare: true });
  return [{ kind: "compile-map", map: withoutDatabases(map), pops: listVisiblePops(core) }];
}

function withoutDatabases({ isBuiltin: _isBuiltin, ...rest }: GeoMap): GeoMap {
  return { ...rest, cityFile: "", countryFile: "", asnFile: "", asns: [] };
}

export function hasDatabase({ isBuiltin, cityFile, countryFile, asnFile }: GeoMap): boolean {
  return isBuiltin === true || `${cityFile}${countryFile}${asnFile}` !== "";
}
