// SPDX-License-Identifier: Apache-2.0
/**
 * Gives the results of a secondary zone without a job in the pool, whose round trip costs several
 * times as much as the work. Before its first transfer, a zone needs only a fault. A small received
 * zone is checked in the transfer thread, by compiling it into a pack. Once the zones of that pack
 * are saved, it is sent to the control thread and served.
 *
 * Invariant
 *   same-result  Each result equals that of `compileZone`. If that is uncertain, there is none.
 */

import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import type { ReceivedPack } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { createWriter, skip, type Writer } from "../../serving/table/build/writer.ts";
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { findSavedZone, stampOfVersion, type ZoneVersion } from "../../state/store/saved-zones.ts";
import { isSecondary, verifiesZonemd } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CompiledZone, ZoneToCompile } from "./batches.ts";
import { loadNativeZones } from "./native-zones.ts";
import { createUnreceivedFault } from "./saved-reading.ts";
import { QUICK_SIZE_MAX } from "./zone-job.ts";

/** The result of a secondary before its first transfer; null for any other zone. */
export function compileUnreceived(zone: ZoneToCompile): CompiledZone | null {
  const { apex, file } = zone;
  if (!isSecondary(zone) || zone.unsaved !== undefined || !isMissing(file)) return null;

  const faults = [createUnreceivedFault(file)];
  return { apex, built: null, faults, files: [{ file, stamp: "" }] };
}

/** False if the saved zones cannot be read, so that a job reports that error. */
function isMissing(file: string): boolean {
  try {
    return findSavedZone(file) === null;
  } catch {
    return false;
  }
}

/** Compiles small received zones for their check, and gathers the results of one batch. */
export class PackBuilder {
  #writer: Writer | null = null;
  #zones = new Map<ZoneVersion, ReceivedPack["zones"][number]>();

  /** The octets so far. */
  get size(): number {
    return this.#writer?.at ?? 0;
  }

  /** False if the zone is large or unusual, or may have a finding. The full check must then decide. */
  add(zone: WantedZone, version: ZoneVersion, tableOctets: number): boolean {
    if (zone.steered || verifiesZonemd(zone) || version.wire.length > QUICK_SIZE_MAX) return false;
    const native = loadNativeZones();
    // The addon accepts zones up to `zoneSizeMax`, which a smaller table might have to refuse.
    if (native === null || native.zoneSizeMax > tableOctets) return false;

    const { apex, file } = zone;
    this.#writer ??= createWriter();
    const writer = this.#writer;
    // Offset 0 is not used for a segment.
    if (writer.at === 0) skip(writer, SEGMENT_ALIGN);
    const { at } = writer;
    if (!native.putWire(writer, apex, version.wire)) return false;

    this.#zones.set(version, { apex, file, stamp: stampOfVersion(version), at, end: writer.at });
    return true;
  }

  /** Returns a pack with those of the versions that were added, and begins a new one. */
  take(versions: readonly ZoneVersion[]): ReceivedPack {
    const zones = versions.flatMap((version) => this.#zones.get(version) ?? []);
    // A message would carry the writer's spare room too.
    const octets = this.#writer?.octets.slice(0, this.size) ?? new Uint8Array(0);
    this.#writer = null;
    this.#zones.clear();
    return { octets, zones };
  }
}

/** Returns the results in a pack by apex. Each is valid for a zone that `fitsPacked`. */
export function readPack({ octets, zones }: ReceivedPack): Map<string, CompiledZone> {
  const views = viewsOf(octets);
  const results = new Map<string, CompiledZone>();
  for (const { apex, file, stamp, at, end } of zones) {
    const built = new PackedZone(views, at, end);
    results.set(apex, { apex, built, faults: [], files: [{ file, stamp }] });
  }
  return results;
}

/** Whether a result from a pack suits the zone's present settings. The transfer thread may have had older ones. */
export function fitsPacked(zone: Zone, { files }: CompiledZone): boolean {
  const isPlain = zone.steered.length === 0 && !zone.aliases && !verifiesZonemd(zone);
  return isPlain && isSecondary(zone) && zone.file === files[0]!.file;
}
