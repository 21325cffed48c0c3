// SPDX-License-Identifier: Apache-2.0
/** The maps of the configuration: which must be compiled, and what the results do to their records. */

import { isHidden } from "../../base/common/alias-id.ts";
import { mainFault } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { TransitionNote } from "../../steering/planning/effect.ts";
import { noteEffect } from "../../steering/planning/effect.ts";
import type { GeoMap, Pop } from "../../steering/resource/types.ts";
import type { ControlEffect } from "./effect.ts";
import type { MapCompiled } from "./event.ts";
import { callAgain } from "./publication.ts";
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
  const source = sourceOf(core, map);
  const isSame = old !== undefined && sameValue(old.source, source);
  core.maps.set(map.id, {
    source,
    built: old?.built ?? null,
    regions: old?.regions ?? [],
    latencies: old?.latencies ?? new Map(),
    // A database stays refused until it has been read again, or alerts would flap.
    faults: isSame ? old.faults : [],
    compiling: true,
    bare: false,
    isSetAside: old?.isSetAside ?? false,
  });
  return { kind: "compile-map", map, pops: placedPops(core) };
}

/** The first ALIAS must not have all maps compiled again. */
function placedPops({ desired }: ControlCore): readonly Pop[] {
  return desired.pops.filter(({ id }) => !isHidden(id));
}

function sourceOf(core: ControlCore, map: GeoMap): MapRecord["source"] {
  const pops = placedPops(core).map(({ id, latitude, longitude, country }) => {
    return { id, latitude, longitude, country };
  });
  return [map, pops];
}

export function onMapCompiled(core: ControlCore, event: MapCompiled): readonly ControlEffect[] {
  const old = core.maps.get(event.id);
  if (old === undefined) return [];
  const { built, faults } = event;
  if (built === null) {
    // The last good map serves on.
    core.maps.set(event.id, { ...old, faults, compiling: false });
    const serves = old.built !== null || isMapInForce(core, event.id);
    const effects = serves ? null : compileBare(core, event.id, { ...old, faults });
    if (effects !== null) return effects;
  } else {
    const kept = old.bare ? [...old.faults, ...faults] : faults;
    core.maps.set(event.id, {
      ...old,
      built,
      regions: event.regions,
      latencies: new Map(
        event.latencies?.map(({ region, pop, ms }) => [
          `${event.regions[region]!.name} ${pop}`,
          ms,
        ]),
      ),
      faults: kept,
      compiling: false,
    });
    core.steeringDirty = true;
  }
  const to = built === null ? "refused" : "compiled";
  const reason = mainFault(faults)?.detail ?? `${event.regions.length} regions`;
  const note: TransitionNote = { subject: "map", name: event.id, from: "", to, reason };
  return [...noteEffect([note]), ...callAgain(core)];
}

/** A policy of the saved table has it: as it was when its databases were good. */
function isMapInForce({ desired, policiesInForce }: ControlCore, id: string): boolean {
  return desired.policies.some((one) => one.map === id && policiesInForce.has(one.id));
}

/** Null, and nothing changes, if that has been tried or would make no difference. */
export function compileBare(
  core: ControlCore,
  id: string,
  record: MapRecord,
): ControlEffect[] | null {
  const map = withoutDatabases(core, id);
  if (map === null) return null;

  core.maps.set(id, { ...record, compiling: true, bare: true });
  return [{ kind: "compile-map", map, pops: placedPops(core) }];
}

/**
 * The map from its rules alone: for a start with a broken database, when there is no good map to
 * keep. Every client is then in the default region or in a network of the operator, and is served.
 */
function withoutDatabases(core: ControlCore, id: string): GeoMap | null {
  const map = core.desired.maps.find((one) => one.id === id);
  if (map === undefined) return null;
  const { isBuiltin, ...rest } = map;
  if (!hasDatabase(map)) return null;
  const record = core.maps.get(id);
  // A second refusal means that the rules are at fault, too.
  if (record === undefined || record.bare) return null;
  return { ...rest, cityFile: "", countryFile: "", asnFile: "", asns: [] };
}

export function hasDatabase({ isBuiltin, cityFile, countryFile, asnFile }: GeoMap): boolean {
  return isBuiltin === true || `${cityFile}${countryFile}${asnFile}` !== "";
}
