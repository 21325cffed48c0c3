// SPDX-License-Identifier: Apache-2.0
/**
 * Converts an uploaded file, which is a zone file or the export of a DNS provider, to the text of a
 * zone file. The conversion (src/dns/formats) runs in slices, so that a large file does not block
 * the event loop.
 */

import {
  type Converted,
  convertZoneExport,
  type Export,
  findExportedZoneName,
} from "../../dns/formats/convert.ts";
import { type RecordNote, Unreadable } from "../../dns/formats/records.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { makeZoneRefusal, type ZoneFailure } from "./resource.ts";
import type { Imported } from "./schemas.ts";

export const convertExport = (file: Export, apex: string) =>
  runOrRefuse(convertZoneExport(file, apex));

/** Returns the name of the zone that the file is for, or null if it contains no valid one. */
export async function findExportZoneName(file: Export): Promise<string | null | ZoneFailure> {
  const name = await runOrRefuse(findExportedZoneName(file));
  if (typeof name !== "string") return name;
  return nameFromText(name) === null ? null : name;
}

async function runOrRefuse<T>(work: Generator<void, T>): Promise<T | ZoneFailure> {
  try {
    return await finishInSlices(work);
  } catch (error) {
    if (error instanceof Unreadable) return makeZoneRefusal(`The file ${error.message}`);
    throw error;
  }
}

/**
 * Summarizes an import for the reply, with the notes grouped by reason. `laterNotes` come from the
 * steps after the conversion.
 */
export function summarizeImport(
  { format, notes }: Converted,
  laterNotes: readonly RecordNote[],
): Imported {
  const byReason = Map.groupBy([...notes, ...laterNotes], ({ reason }) => reason);
  return {
    format,
    notes: Array.from(byReason, ([reason, group]) => ({
      reason,
      records: [...new Set(group.flatMap(({ record }) => record ?? []))],
    })),
  };
}
