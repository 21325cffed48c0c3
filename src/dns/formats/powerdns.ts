// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a zone from the PowerDNS API to plain records. Disabled and LUA records are left out
 * with a note.
 */
import * as z from "zod";
import {
  type PlainRecord,
  type PlainRecords,
  parseWithShape,
  type RecordNote,
  recordText,
} from "./records.ts";

const zoneShape = z.object({
  rrsets: z.array(
    z.object({
      name: z.string().min(1),
      type: z.string().min(1),
      ttl: z.number(),
      records: z.array(z.object({ content: z.string(), disabled: z.boolean().optional() })),
    }),
  ),
});

const DISABLED = "Left out, because they are disabled";
const LUA = "Left out, because they are LUA records. `azimuth import powerdns` converts them";

export const isPowerDnsZone = (document: unknown): boolean =>
  Array.isArray(Object(document).rrsets) && Object(document).rrsets[0]?.records !== undefined;

export function readPowerDnsRecords(document: unknown): PlainRecords {
  const records: PlainRecord[] = [];
  const notes: RecordNote[] = [];
  for (const { records: members, ...set } of parseWithShape(
    zoneShape,
    document,
    "a zone of PowerDNS",
  ).rrsets) {
    for (const { content: data, disabled } of members) {
      const record = { ...set, data };
      if (!disabled && set.type !== "LUA") records.push(record);
      else
        notes.push({
          reason: disabled ? DISABLED : LUA,
          record: recordText(record),
          isHarmless: disabled,
        });
    }
  }
  return { records, notes };
}
