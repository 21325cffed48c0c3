// SPDX-License-Identifier: Apache-2.0
/** Refuses a zone file that compiles, but may lose records by accident, until `azimuth reload --force` confirms it. */
import { type Fault, fault, hasError } from "../../base/common/faults.ts";
import { sourceOf } from "../../serving/table/table-image.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CompiledZone } from "../compile/batches.ts";
import { type FileStamp, inodeOf } from "../compile/stamps.ts";
import { HOW_TO_CONFIRM, HOW_TO_GO_ON, isMajority } from "../core/removals.ts";
import type { LoopParts } from "./parts.ts";

export function refuseLosses(parts: LoopParts, zone: Zone, result: CompiledZone): Fault | null {
  return refuseLostExportLine(parts, zone, result) ?? refuseLostNames(parts, zone, result);
}

export const awaitsConfirmation = ({ faults }: { readonly faults: readonly Fault[] }): boolean =>
  faults.some(({ key }) => key === "ZONE_NAMES_REMOVED" || key === "ZONE_EXPORT_LINE_LOST");

/** The file may be an edit of one from before the export, whose author has never seen the exported changes. */
function refuseLostExportLine(
  { core }: LoopParts,
  { apex, file }: Zone,
  { built, faults }: CompiledZone,
): Fault | null {
  const hasLostLine = built !== null && faults.some(({ key }) => key === "ZONE_EXPORT_LINE");
  if (!hasLostLine || !core.zones.get(apex)?.inForce) return null;

  const detail = `the file of ${apex} replaces an export, but lacks its first line. ${HOW_TO_GO_ON}`;
  return fault("ZONE_EXPORT_LINE_LOST", { file, line: 1, column: 1 }, detail);
}

/**
 * A script that has failed, or pauses between `>` and `>>`, leaves a file with few names, and has closed it. A file that was
 * renamed into place is whole.
 */
function refuseLostNames(
  { core, filesRead, table }: LoopParts,
  zone: Zone,
  { built, files }: CompiledZone,
): Fault | null {
  const { apex, file } = zone;
  const before = filesRead.zones.get(apex);
  if (built === null || before === undefined || !hasOwnFile(zone)) return null;

  const served = table.zoneOf(apex);
  const total = served === null ? 0 : sourceOf(served.header).ownerCount;
  const goneCount = total - built.ownerCount;
  if (!isMajority(goneCount, total)) return null;

  // Unchanged files that were refused last time are refused again. If they are served, it is the API or the
  // configuration that has removed the names, which is allowed.
  const change = findChange(before, files);
  const wasRefusedBefore = change === "none" && hasError(core.zones.get(apex)?.faults ?? []);
  if (change !== "in-place" && !wasRefusedBefore) return null;

  const detail = `${apex} would lose ${goneCount} of its ${total} names. ${HOW_TO_CONFIRM}`;
  return fault("ZONE_NAMES_REMOVED", { file, line: 0, column: 0 }, detail);
}

function findChange(before: readonly FileStamp[], after: readonly FileStamp[]) {
  // The first file is the zone's own, and the others are its includes.
  if (before[0]?.file !== after[0]?.file) return "replaced";

  const stamps = new Map(before.map(({ file, stamp }) => [file, stamp]));
  const changed = after.filter(({ file, stamp }) => stamps.has(file) && stamps.get(file) !== stamp);
  if (changed.length === 0) return "none";

  const isInPlace = changed.some(({ file, stamp }) => {
    const inodeBefore = inodeOf(stamps.get(file)!);
    // A script may also remove the file first, which leaves no inode.
    return inodeBefore === "" || inodeBefore === inodeOf(stamp);
  });
  return isInPlace ? "in-place" : "replaced";
}
