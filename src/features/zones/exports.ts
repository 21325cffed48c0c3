// SPDX-License-Identifier: Apache-2.0
/** Converts the file of a request over several turns of the thread, and reports what came of it. */

import { type Converted, convert, type Export, zoneNameOf } from "../../dns/formats/convert.ts";
import { type RecordNote, Unreadable } from "../../dns/formats/records.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { refused, type ZoneFailure } from "./resource.ts";
import type { Imported } from "./schemas.ts";

export const convertExport = (file: Export, apex: string) => orRefusal(convert(file, apex));

/** Null if it has none. */
export async function nameOfExport(file: Export): Promise<string | null | ZoneFailure> {
  const name = await orRefusal(zoneNameOf(file));
  if (typeof name !== "string") return name;
  return nameFromText(name) === null ? null : name;
}

async function orRefusal<T>(work: Generator<void, T>): Promise<T | ZoneFailure> {
  try {
    return await finishInSlices(work);
  } catch (error) {
    if (error instanceof Unreadable) return refused(`The file ${error.message}`);
    throw error;
  }
}

/** `more`: notes of the steps after the conversion. */
export function importedOf({ format, notes }: Converted, more: readonly RecordNote[]): Imported {
  const byReason = Map.groupBy([...notes, ...more], ({ reason }) => reason);
  return {
    format,
    notes: Array.from(byReason, ([reason, all]) => ({
      reason,
      records: [...new Set(all.flatMap(({ record }) => record ?? []))],
    })),
  };
}
