// SPDX-License-Identifier: Apache-2.0
/**
 * Shortcuts that give the result of a secondary zone without a job in the pool. The round trip to
 * the pool costs several times as much as the work, and a new secondary needs three results for
 * each of its zones: before the transfer, for its check, and for the stored file.
 *
 * Invariant
 *   same-result  Each result equals that of `compileZone`. If that is uncertain, null is returned.
 */
import { statSync } from "node:fs";
import { fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { createWriter, skip, type Writer } from "../../serving/table/build/writer.ts";
import { PackedZone } from "../../serving/table/packed-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { isSecondary, verifiesZonemd } from "../../steering/resource/roles.ts";
import type { CompiledZone, ZoneToCompile } from "./batches.ts";
import { loadNativeZones } from "./native-zones.ts";

/** The result of a secondary before its first transfer; null for any other zone. */
export function compileUnreceived(zone: ZoneToCompile): CompiledZone | null {
  const { apex, file } = zone;
  if (!isSecondary(zone) || zone.unsaved !== undefined || !isMissing(file)) return null;

  const place = { file, line: 0, column: 0 };
  const faults = [fault("FILE_UNREADABLE", place, reasonOf({ code: "ENOENT" }))];
  return { apex, built: null, faults, files: [{ file, stamp: "" }] };
}

function isMissing(file: string): boolean {
  try {
    return statSync(file, { throwIfNoEntry: false }) === undefined;
  } catch {
    return false;
  }
}

/** The result of a secondary whose file the addon compiles; null for any other zone. */
export function compileReceived(zone: ZoneToCompile, tableOctets: number): CompiledZone | null {
  const { apex, file } = zone;
  if (!isSecondary(zone) || zone.unsaved !== undefined) return null;
  if (zone.steered.length > 0 || zone.aliases || verifiesZonemd(zone)) return null;

  const compiled = compileWithAddon(apex, file, tableOctets);
  if (compiled === null) return null;

  const { octets, ...fileFacts } = compiled;
  const built = new PackedZone(viewsOf(octets.slice()), SEGMENT_ALIGN, octets.length);
  return { apex, built, faults: [], files: [{ file, ...fileFacts }] };
}

/**
 * Whether a received file is certain to have no error or warning. If false, the full check must
 * decide.
 */
export function hasNoFinding(zone: WantedZone, file: string, tableOctets: number): boolean {
  if (zone.steered || verifiesZonemd(zone)) return false;
  return compileWithAddon(zone.apex, file, tableOctets) !== null;
}

let writer: Writer | undefined;

/** Null if the zone is large or unusual, or may have a finding. The next call overwrites `octets`. */
function compileWithAddon(apex: string, file: string, tableOctets: number) {
  const native = loadNativeZones();
  if (native === null || native.zoneSizeMax > tableOctets) return null;

  writer ??= createWriter();
  writer.octets.fill(0, 0, writer.at);
  writer.at = 0;
  skip(writer, SEGMENT_ALIGN);
  const fileFacts = native.putFile(writer, apex, file, true);
  return fileFacts && { ...fileFacts, octets: writer.octets.subarray(0, writer.at) };
}
