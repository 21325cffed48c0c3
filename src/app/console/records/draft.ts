// SPDX-License-Identifier: Apache-2.0
/** What is typed into the form of a set, and the set that it stands for. */

import type { FieldError } from "../../../runtime/http/problem.ts";
import type { RecordSet } from "../../../state/documents/documents.ts";
import { ownerName, secondsOf, secondsText, shortName } from "./names.ts";
import { dataOf, isBlank, newValue, partsOf, type Value, valueOfData } from "./types.ts";

export interface Draft {
  readonly name: string;
  readonly type: string;
  readonly ttl: string;
  readonly values: readonly Value[];
}

export interface Wanted extends Omit<RecordSet, "ttl"> {
  /** Null: that of the present set, or the default. */
  readonly ttl: number | null;
}

export interface Reading {
  /** Without what is wrong; its name is then "". */
  readonly wanted: Wanted;
  readonly errors: readonly FieldError[];
  /** For each of `wanted.data`: the field that shows an error of the server about it. */
  readonly fields: readonly string[];
}

export const fieldOf = ({ id }: Value, key: string): string => `value${id}.${key}`;

export function draftOf({ name, type, ttl, data }: RecordSet, zone: string): Draft {
  const values = data.length === 0 ? [newValue()] : data.map((one) => valueOfData(type, one));
  return { name: shortName(name, zone), type, ttl: secondsText(ttl), values };
}

export function readDraft(draft: Draft, zone: string): Reading {
  const errors: FieldError[] = [];
  const name = ownerName(draft.name, zone);
  if (typeof name !== "string") errors.push({ field: "name", detail: name.wrong });
  const type = draft.type.trim().toUpperCase();
  if (type === "") errors.push({ field: "type", detail: "This field is required." });
  if (type === "CNAME" && name === zone) {
    const detail = "The zone itself cannot have a CNAME. Use the type ALIAS instead.";
    errors.push({ field: "name", detail });
  }
  const ttl = draft.ttl.trim() === "" ? null : secondsOf(draft.ttl);
  if (ttl !== null && typeof ttl !== "number") errors.push({ field: "ttl", detail: ttl.wrong });
  const filled = draft.values.filter((value) => !isBlank(type, value));
  const [data, fields] = [[] as string[], [] as string[]];
  for (const value of filled.length > 0 ? filled : draft.values.slice(0, 1)) {
    const read = dataOf(type, value, zone);
    if (typeof read === "string") {
      data.push(read);
      // The other parts were checked here.
      fields.push(fieldOf(value, partsOf(type, value).at(type === "SOA" ? 0 : -1)!.key));
    } else for (const [key, detail] of read) errors.push({ field: fieldOf(value, key), detail });
  }
  const wanted = {
    name: typeof name === "string" ? name : "",
    ttl: typeof ttl === "number" ? ttl : null,
  };
  return { wanted: { ...wanted, type, data }, errors, fields };
}

/** Null for anything but a SOA. */
export function serialOf({ type, data: [first] }: Pick<RecordSet, "type" | "data">): number | null {
  return type === "SOA" && first !== undefined ? Number(first.split(" ")[2]) : null;
}

/** The server would take the next serial in place of an older one (RFC 1982), without a word. */
export function olderSerial(from: RecordSet, { values }: Draft, wanted: Wanted): FieldError[] {
  const [was, is] = [serialOf(from), serialOf(wanted)];
  if (was === null || is === null || ((is - was) | 0) >= 0) return [];
  const detail = `Secondaries would treat this serial as older than ${was}.`;
  return [{ field: fieldOf(values[0]!, "serial"), detail }];
}

/** What two writers have made of `before`, together. Where both have changed the TTL, mine holds. */
export function combined(before: RecordSet, mine: Wanted, theirs: RecordSet): RecordSet {
  const isRemoved = (one: string): boolean => before.data.includes(one) && !mine.data.includes(one);
  const added = mine.data.filter((one) => !before.data.includes(one));
  const data = [...new Set([...theirs.data.filter((one) => !isRemoved(one)), ...added])];
  const ttl = mine.ttl === null || mine.ttl === before.ttl ? theirs.ttl : mine.ttl;
  return { name: mine.name, type: mine.type, ttl, data };
}
