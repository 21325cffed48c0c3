// SPDX-License-Identifier: Apache-2.0
/**
 * Reads location and AS from a decoded record, in any of the known record formats (`fieldPaths`).
 *
 * A field that is missing or has another type counts as unknown. That is no fault of the record,
 * because databases leave out unknown values. If no record of a database has the fields that the
 * map needs, the folding reports it.
 */
import { type FieldPath, fieldPaths } from "../geo/fields.ts";
import type { GeoRecord } from "../geo/types.ts";

const ASN_MAX = 0xffffffff;
/** IPinfo's name beside the code: rows of policies that were written by it must go on to hold. */
const NAME_PATHS: readonly FieldPath[] = [["region"]];

/** All paths that are read from a record. */
export const recordPaths: readonly FieldPath[] = [
  ...Object.values(fieldPaths).flat(),
  ...NAME_PATHS,
];

export function readRecord(value: unknown): GeoRecord {
  const latitude = degreesOf(value, fieldPaths.latitude, 90);
  const longitude = degreesOf(value, fieldPaths.longitude, 180);
  const hasPoint = latitude !== null && longitude !== null;
  const subdivision = textOf(value, fieldPaths.subdivision);
  const name = textOf(value, NAME_PATHS);
  return {
    continent: textOf(value, fieldPaths.continent).toUpperCase(),
    country: textOf(value, fieldPaths.country).toUpperCase(),
    subdivision,
    ...(name === "" || name === subdivision ? {} : { subdivisionName: name }),
    city: textOf(value, fieldPaths.city),
    latitude: hasPoint ? latitude : null,
    longitude: hasPoint ? longitude : null,
    asn: asnOf(value),
  };
}

function at(value: unknown, path: FieldPath): unknown {
  let found = value;
  for (const key of path) {
    if (typeof found !== "object" || found === null || !Object.hasOwn(found, key)) return undefined;
    found = (found as Record<string | number, unknown>)[key];
  }
  return found;
}

/** The first text that is not empty. */
function textOf(value: unknown, paths: readonly FieldPath[]): string {
  for (const path of paths) {
    const found = at(value, path);
    if (typeof found === "string" && found !== "") return found;
  }
  return "";
}

/** Numbers, or text as in the databases that are made from tables. */
function degreesOf(value: unknown, paths: readonly FieldPath[], most: number): number | null {
  for (const path of paths) {
    const found = at(value, path);
    const isText = typeof found === "string" && /^[+-]?\d+(?:\.\d*)?$/.test(found);
    const degrees = isText ? Number(found) : found;
    if (typeof degrees === "number" && Math.abs(degrees) <= most) return degrees;
  }
  return null;
}

function asnOf(value: unknown): number {
  for (const path of fieldPaths.asn) {
    const found = at(value, path);
    const asn = typeof found === "string" ? Number(found.replace(/^AS/i, "")) : found;
    if (typeof asn === "number" && Number.isInteger(asn) && asn > 0 && asn <= ASN_MAX) return asn;
  }
  return 0;
}
