// SPDX-License-Identifier: Apache-2.0
/**
 * Converts between an RRset and a draft, the text that the user has typed into the record editor.
 * It also checks a draft, and merges it with another writer's change.
 */

import type { FieldError } from "../../../runtime/http/problem.ts";
import type { RecordSet } from "../../../state/documents/documents.ts";
import { parseTypedOwner, parseTypedSeconds, secondsText, shortName } from "./names.ts";
import {
  createBlankRecordValue,
  formValueToRdata,
  isBlank,
  listRecordParts,
  rdataToFormValue,
  type Value,
} from "./types.ts";

export interface Draft {
  readonly name: string;
  readonly type: string;
  readonly ttl: string;
  readonly values: readonly Value[];
}

/** The set that a draft describes. */
export interface Wanted extends Omit<RecordSet, "ttl"> {
  /** Null means the TTL of the existing set, or else the default. */
  readonly ttl: number | null;
}

export interface Reading {
  /** Invalid parts are left out. An invalid name is "". */
  readonly wanted: Wanted;
  readonly errors: readonly FieldError[];
  /** For each record of `wanted.data`: the form field that shows the server's errors about it. */
  readonly fields: readonly string[];
}

export const recordFieldName = ({ id }: Value, key: string): string => `value${id}.${key}`;

export function rrsetToDraft({ name, type, ttl, data }: RecordSet, zone: string): Draft {
  const values =
    data.length === 0
      ? [createBlankRecordValue()]
      : data.map((rdata) => rdataToFormValue(type, rdata));
  return { name: shortName(name, zone), type, ttl: secondsText(ttl), values };
}

export function readDraft(draft: Draft, zone: string): Reading {
  const errors: FieldError[] = [];
  const name = parseTypedOwner(draft.name, zone);
  if (typeof name !== "string") errors.push({ field: "name", detail: name.wrong });

  const type = draft.type.trim().toUpperCase();
  if (type === "") errors.push({ field: "type", detail: "This field is required." });
  if (type === "CNAME" && name === zone) {
    const detail = "The zone itself cannot have a CNAME. Use the type ALIAS instead.";
    errors.push({ field: "name", detail });
  }

  const ttl = draft.ttl.trim() === "" ? null : parseTypedSeconds(draft.ttl);
  if (ttl !== null && typeof ttl !== "number") errors.push({ field: "ttl", detail: ttl.wrong });

  const filled = draft.values.filter((value) => !isBlank(type, value));
  const [data, fields] = [[] as string[], [] as string[]];
  for (const value of filled.length > 0 ? filled : draft.values.slice(0, 1)) {
    const rdata = formValueToRdata(type, value, zone);
    if (typeof rdata === "string") {
      data.push(rdata);
      // A server's error goes to the last part (for SOA the first), because the other parts were
      // checked here.
      fields.push(
        recordFieldName(value, listRecordParts(type, value).at(type === "SOA" ? 0 : -1)!.key),
      );
    } else
      for (const [key, detail] of rdata)
        errors.push({ field: recordFieldName(value, key), detail });
  }

  const wanted = {
    name: typeof name === "string" ? name : "",
    ttl: typeof ttl === "number" ? ttl : null,
  };
  return { wanted: { ...wanted, type, data }, errors, fields };
}

export function readSoaSerial({
  type,
  data: [first],
}: Pick<RecordSet, "type" | "data">): number | null {
  return type === "SOA" && first !== undefined ? Number(first.split(" ")[2]) : null;
}

/**
 * Returns an error if the typed serial is older than the present one (RFC 1982). The server would
 * silently use the next serial instead.
 */
export function checkSerialNotOlder(
  from: RecordSet,
  { values }: Draft,
  wanted: Wanted,
): FieldError[] {
  const [oldSerial, newSerial] = [readSoaSerial(from), readSoaSerial(wanted)];
  if (oldSerial === null || newSerial === null || ((newSerial - oldSerial) | 0) >= 0) return [];
  const detail = `Secondaries would treat this serial as older than ${oldSerial}.`;
  return [{ field: recordFieldName(values[0]!, "serial"), detail }];
}

/**
 * Merges two writers' changes of `before`: applies my additions and removals to their set. If both
 * changed the TTL, mine wins.
 */
export function mergeRrsetChanges(before: RecordSet, mine: Wanted, theirs: RecordSet): RecordSet {
  const isRemoved = (rdata: string): boolean =>
    before.data.includes(rdata) && !mine.data.includes(rdata);
  const added = mine.data.filter((rdata) => !before.data.includes(rdata));
  const data = [...new Set([...theirs.data.filter((rdata) => !isRemoved(rdata)), ...added])];
  const ttl = mine.ttl === null || mine.ttl === before.ttl ? theirs.ttl : mine.ttl;
  return { name: mine.name, type: mine.type, ttl, data };
}
