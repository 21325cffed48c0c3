// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the shape and the id of each row of one section of the configuration. Each row is checked
 * by itself, so that a bad one does not hide the errors of the others.
 */

import { append } from "../../../base/common/append.ts";
import { type Fault, fault } from "../../../base/common/faults.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { type CountryHint, describeUnknownCountry } from "../country.ts";
import { checkWithSchema, describeConfigValue, salvageValidPart } from "../issues.ts";
import type { PlaceOf } from "../place.ts";
import { type SectionName, sections } from "../schema/schema.ts";
import { redactKey, redactValue } from "../secrets.ts";

/** A section after the check of shapes. */
export interface Section<T> {
  /** The valid rows, and the valid parts of broken ones, by id. */
  readonly rows: ReadonlyMap<string, T>;
  readonly broken: ReadonlySet<string>;
}

/** Checks the shape of each row of a section by itself. A section without a value is empty. */
export function readSection<T>(
  name: SectionName,
  raw: Readonly<Record<string, unknown>>,
  placeOf: PlaceOf,
  faults: Fault[],
): Section<T> {
  const rows = new Map<string, T>();
  const broken = new Set<string>();
  const written = raw[name];
  if (written === undefined || written === null) return { rows, broken };
  if (typeof written !== "object" || Array.isArray(written)) {
    const detail = `${name} is ${describeConfigValue(redactValue([name], written))}, but must be a mapping`;
    faults.push(fault("CONFIG_TYPE", placeOf([name]), detail));
    return { rows, broken };
  }

  // The parsed form of a zone's row that has only `file`. It is reused for all such rows.
  let fileOnlyRow: object | null = null;
  // The last row of a zone without faults. Thousands of secondaries in a row may be written alike.
  let last: { readonly row: unknown; readonly value: T } | null = null;
  for (const [id, row] of Object.entries(written)) {
    if (last !== null && sameValue(last.row, row)) {
      rows.set(id, last.value);
      continue;
    }

    const file = name === "zones" ? readSoleFileKey(row) : null;
    if (file !== null && fileOnlyRow !== null) {
      rows.set(id, { ...fileOnlyRow, file } as T);
      continue;
    }

    // The keys of zones and catalogs are domain names, which their decoders check. All others are
    // ids.
    const keyFaults =
      name === "zones" || name === "catalogs" ? [] : checkId(id, [name, id], placeOf);
    const result = checkRowShape(name, id, row, placeOf);
    append(faults, [...keyFaults, ...result.faults]);

    // A row with a wrong shape is broken, but its valid part is kept. A row with an invalid id is
    // dropped.
    if (result.value === null || keyFaults.length > 0) broken.add(id);
    const value = result.value ?? salvageValidPart(sections[name], row, result.issues);
    if (value !== null && keyFaults.length === 0) rows.set(id, value as T);
    if (file !== null) fileOnlyRow = result.value;
    const isSound = result.value !== null && result.faults.length === 0;
    if (name === "zones" && isSound) last = { row, value: result.value as T };
  }
  return { rows, broken };
}

function checkRowShape(name: SectionName, id: string, row: unknown, placeOf: PlaceOf) {
  return checkWithSchema(sections[name], row, [name, id], placeOf, (issue) =>
    name === "pops" && issue.path[0] === "country" ? explainCountry(id, row, placeOf) : null,
  );
}

const PLAIN_PATH = /^[\w./-]{1,255}$/;

/**
 * Returns the file if a zone's row has no other key, else null. A large server has thousands of
 * such rows, and the schema needs to parse only one of them.
 */
function readSoleFileKey(row: unknown): string | null {
  if (typeof row !== "object" || row === null) return null;
  for (const key in row) if (key !== "file") return null;
  const { file } = row as { readonly file?: unknown };
  return typeof file === "string" && PLAIN_PATH.test(file) ? file : null;
}

export const ID_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

function checkId(id: string, path: readonly string[], placeOf: PlaceOf): Fault[] {
  if (ID_PATTERN.test(id)) return [];
  const detail = `${JSON.stringify(redactKey(path, id))} is not an id: use letters, digits, dot, hyphen and underscore`;
  return [fault("CONFIG_VALUE", placeOf(path, "key"), detail)];
}

/** Replaces the schema's message for an invalid country by one with a suggestion. */
function explainCountry(id: string, row: unknown, placeOf: PlaceOf): Fault | null {
  // `hint` is not validated. Coordinates that are not numbers just give no suggestion.
  const { country, ...hint } = Object(row) as CountryHint & { readonly country?: unknown };
  if (typeof country !== "string") return null;
  const place = placeOf(["pops", id, "country"]);
  return fault("CONFIG_COUNTRY", place, describeUnknownCountry(id, country, hint));
}
