// SPDX-License-Identifier: Apache-2.0
/**
 * Shortcuts that give the result of a secondary zone without a job in the pool. The round trip to
 * the pool costs several times as much as the work, and a new secondary needs three results for
 * each of its zones: before the transfer, for its check, and for the saved version.
 *
 * Invariant
 *   same-result  Each result equals that of `compileZone`. If that is uncertain, null is returned.
 */

import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { createWriter, skip, type Writer } from "../../serving/table/build/writer.ts";
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { findSavedZone, readSavedVersion, stampOfVersion } from "../../state/store/saved-zones.ts";
import { isSecondary, verifiesZonemd } from "../../steering/resource/roles.ts";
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

function isMissing(file: string): boolean {
  try {
    return findSavedZone(file) === null;
  } catch {
    return false;
  }
}

/** The result of a secondary that the addon compiles; null for any other zone. */
export function compileReceived(zone: ZoneToCompile, tableOctets: number): CompiledZone | null {
  const { apex, file } = zone;
  if (!isSecondary(zone) || zone.steered.length > 0 || zone.aliases || verifiesZonemd(zone))
    return null;

  const version = zone.unsaved ?? readIfSmall(file);
  const octets = version && compileWithAddon(apex, version.wire, tableOctets);
  if (version === null || octets === null) return null;

  const built = new PackedZone(viewsOf(octets.slice()), SEGMENT_ALIGN, octets.length);
  return { apex, built, faults: [], files: [{ file, stamp: stampOfVersion(version) }] };
}

function readIfSmall(file: string) {
  try {
    return readSavedVersion(file, (size) => (size <= QUICK_SIZE_MAX ? new Uint8Array(size) : null));
  } catch {
    return null;
  }
}

/**
 * Whether a received zone is certain to have no error or warning. If false, the full check must
 * decide.
 */
export function hasNoFinding(zone: WantedZone, wire: Uint8Array, tableOctets: number): boolean {
  if (zone.steered || verifiesZonemd(zone) || wire.length > QUICK_SIZE_MAX) return false;
  return compileWithAddon(zone.apex, wire, tableOctets) !== null;
}

let writer: Writer | undefined;

/** Null if the zone is large or unusual, or may have a finding. The next call overwrites the result. */
function compileWithAddon(apex: string, wire: Uint8Array, tableOctets: number): Uint8Array | null {
  const native = loadNativeZones();
  if (native === null || native.zoneSizeMax > tableOctets) return null;

  writer ??= createWriter();
  writer.octets.fill(0, 0, writer.at);
  writer.at = 0;
  skip(writer, SEGMENT_ALIGN);
  return native.putWire(writer, apex, wire) ? writer.octets.subarray(0, writer.at) : null;
}
