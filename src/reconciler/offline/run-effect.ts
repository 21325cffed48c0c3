// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out the effects of the core for compiled.ts: compiles zones and maps, and publishes them.
 * A server queues these as jobs (src/reconciler/jobs). Here each runs at once, and the clock stands at 0.
 */

import { append } from "../../base/common/append.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { writePlans } from "../../runtime/dataplane/plan-writer.ts";
import type { Publisher } from "../../runtime/dataplane/publisher.ts";
import type { FileBounds } from "../../state/config/file-bounds.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { hasOwnFile, isPrimary, verifiesZonemd } from "../../steering/resource/roles.ts";
import type { GeoMap, Zone } from "../../steering/resource/types.ts";
import { downloadedFile } from "../compile/builtin-map.ts";
import { compileMap } from "../compile/map.ts";
import type { StoreJob } from "../compile/stored-rows.ts";
import { compileZone } from "../compile/zone.ts";
import type { ZoneJob } from "../compile/zone-job.ts";
import type { ControlEffect } from "../core/effect.ts";
import type { ControlEvent } from "../core/event.ts";
import { type ControlCore, isAwaitingFirstTransfer } from "../core/state.ts";
import { freeMaps, publishEffect } from "../jobs/publish.ts";

/** The most overridden RRsets that a fault names. */
const NAMED_MAX = 20;

/** The inputs of the compilers that the core's effects do not carry. See also `CompileOptions`. */
interface Sources {
  /** Undefined if no rows of the store are to be applied. */
  readonly store: StoreJob | undefined;
  readonly isCheck: boolean;
  readonly zoneText: Uint8Array | undefined;
  readonly bounds: FileBounds | undefined;
  /** Gives the faults of a map their place in the configuration, which the core does not know. */
  readonly placeOf: PlaceOf;
  readonly databases: ReadonlyMap<string, string>;
}

/** Returns the events that follow from the effect, and adds its findings to `faults`. */
export function runEffect(
  core: ControlCore,
  publisher: Publisher,
  effect: ControlEffect,
  sources: Sources,
  faults: Fault[],
): ControlEvent[] {
  switch (effect.kind) {
    case "compile-zones":
      return effect.zones.map((zone) => {
        const result = compileZone(createZoneJob(zone, sources, publisher));
        if (!isAwaitingFirstTransfer(core, result)) append(faults, result.faults);
        if (result.overridden?.length) faults.push(createOverrideFault(zone, result.overridden));
        return { kind: "zone-compiled", now: 0, ...result };
      });
    case "compile-map": {
      const place = sources.placeOf(["maps", effect.map.id], "key");
      const map = withDatabases(effect.map, sources.databases);
      const result = compileMap({ ...effect, map, place, bounds: sources.bounds });
      append(faults, result.faults);
      return [{ kind: "map-compiled", now: 0, ...result }];
    }
    case "publish": {
      const result = publishEffect(publisher, effect);
      const isPublished = "epoch" in result;
      if (isPublished) freeMaps(effect);
      const publishFaults = isPublished ? [] : result;
      append(faults, publishFaults);
      return [{ kind: "publication-done", now: 0, faults: publishFaults }];
    }
    case "write-plans":
      writePlans(publisher, effect.groups, effect.rows);
      return [];
    case "call-again":
      // The core has interrupted long work, which a server would continue in its next turn.
      return [{ kind: "turn-ended", now: 0 }];
    default:
      return [];
  }
}

function createZoneJob(zone: Zone, sources: Sources, publisher: Publisher): ZoneJob {
  const { store, isCheck, zoneText, bounds } = sources;
  return {
    ...zone,
    ...(zoneText && { octets: zoneText }),
    bounds: hasOwnFile(zone) ? bounds : undefined,
    isSecondary: !isPrimary(zone),
    verifiesZonemd: verifiesZonemd(zone),
    isCheck,
    // With `nowSecs`, the signatures in the file must be valid at that time.
    ...(isCheck && hasOwnFile(zone) && { nowSecs: Math.floor(Date.now() / 1000) }),
    // No earlier version of the zone is in the table, so the result must be complete.
    known: null,
    store: isPrimary(zone) ? store : undefined,
    tableOctets: publisher.memory.shared.table.byteLength,
  };
}

function createOverrideFault({ file }: Zone, overridden: readonly string[]): Fault {
  const detail = `the file overrides changes made at run time: ${listText(overridden, NAMED_MAX)}`;
  return fault("CONFIG_OVERRIDE", { file, line: 0, column: 0 }, detail);
}

/**
 * Applies `CompileOptions.databases`. A built-in map gets a city file only if its downloaded
 * database is replaced.
 */
function withDatabases(map: GeoMap, databases: ReadonlyMap<string, string>): GeoMap {
  const replaceFile = (file: string): string => databases.get(file) ?? file;
  const { cityFile, countryFile, asnFile } = map;
  return {
    ...map,
    cityFile: map.isBuiltin ? (databases.get(downloadedFile(map)) ?? "") : replaceFile(cityFile),
    countryFile: replaceFile(countryFile),
    asnFile: replaceFile(asnFile),
    ...(map.feedFiles && { feedFiles: map.feedFiles.map(replaceFile) }),
  };
}
