// SPDX-License-Identifier: Apache-2.0
/**
 * Extracts the location and the AS number from a decoded record of a geographic database, in any of
 * the known formats (`fieldPaths`).
 *
 * A field that is missing or has another type counts as unknown. That is not an error, because
 * databases leave out unknown values. If no record has the fields that the map needs, geo/fields.ts
 * reports it.
 */
import { type FieldPath, fieldPaths } from "../geo/fields.ts";
import type { GeoRecord } from "../geo/types.ts";

const ASN_MAX = 0xffffffff;
/**
 * IPinfo has the subdivision's name beside its code. It is read too, so that policies that use the
 * name still match.
 */
const NAME_PATHS: readonly FieldPath[] = [["region"]];

/** All paths that are read from a record. */
export const recordPaths: readonly FieldPath[] = [
  ...Object.values(fieldPaths).flat(),
  ...NAME_PATHS,
];

export function extractGeoRecord(value: unknown): GeoRecord {
  const latitude = readDegrees(value, fieldPaths.latitude, 90);
  const longitude = readDegrees(value, fieldPaths.longitude, 180);
  const hasPoint = latitude !== null && longitude !== null;
  const subdivision = readText(value, fieldPaths.subdivision);
  const name = readText(value, NAME_PATHS);

  return {
    continent: readText(value, fieldPaths.continent).toUpperCase(),
    country: readText(value, fieldPaths.country).toUpperCase(),
    subdivision,
    ...(name === "" || name === subdivision ? {} : { subdivisionName: name }),
    city: readText(value, fieldPaths.city),
    latitude: hasPoint ? latitude : null,
    longitude: hasPoint ? longitude : null,
    asn: readAsn(value),
  };
}

function readPath(value: unknown, path: FieldPath): unknown {
  let current = value;
  for (const key of path) {
    if (typeof current !== "object" || current === null || !Object.hasOwn(current, key))
      return undefined;
    current = (current as Record<string | number, unknown>)[key];
  }
  return current;
}

/** The first text that is not empty. */
function readText(value: unknown, paths: readonly FieldPath[]): string {
  for (const path of paths) {
    const field = readPath(value, path);
    if (typeof field === "string" && field !== "") return field;
  }
  return "";
}

/**
 * Returns the first valid coordinate. It may be text, as in databases that were converted from
 * tables.
 */
function readDegrees(value: unknown, paths: readonly FieldPath[], limit: number): number | null {
  for (const path of paths) {
    const field = readPath(value, path);
    const isText = typeof field === "string" && /^[+-]?\d+(?:\.\d*)?$/.test(field);
    const degrees = isText ? Number(field) : field;
    if (typeof degrees === "number" && Math.abs(degrees) <= limit) return degrees;
  }
  return null;
}

function readAsn(value: unknown): number {
  for (const path of fieldPaths.asn) {
    const field = readPath(value, path);
    const asn = typeof field === "string" ? Number(field.replace(/^AS/i, "")) : field;
    if (typeof asn === "number" && Number.isInteger(asn) && asn > 0 && asn <= ASN_MAX) return asn;
  }
  return 0;
}
