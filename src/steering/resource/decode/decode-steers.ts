// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the steered names of a zone (`steer`), and reports a type of a name that is steered
 * twice.
 */

import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import { typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { isSubdomain, lowerName, nameToText } from "../../../dns/protocol/names.ts";
import { type Path, type PlaceOf, valueAt } from "../place.ts";
import { steerFields, type ZoneFields } from "../schema/schema.ts";
import type { SteeredName } from "../types.ts";
import { compareByCodeUnits } from "./decode-rows.ts";
import { lacksDot, parseOwner } from "./owners.ts";

/** A steered name, with the paths of its parts in the configuration. */
export interface WrittenSteer {
  readonly zone: string;
  readonly steered: SteeredName;
  /** Path of the policy's id. */
  readonly policyPath: Path;
  /** Path of the list of types; null if the default types are used. */
  readonly typesPath: Path | null;
}

export function invalidNameFault(written: string, place: Place): Fault {
  return fault("CONFIG_NAME", place, `${JSON.stringify(written)} is not a domain name`);
}

/** The default of `types`, read from the schema by parsing a dummy row. */
const DEFAULT_TYPES: readonly string[] = steerFields.parse({ policy: "-" }).types;

/** Steered names of one zone in order of owner. */
export function decodeSteers(
  apex: string,
  origin: Uint8Array,
  rows: ZoneFields["steer"],
  path: Path,
  options: { readonly raw: unknown; readonly placeOf: PlaceOf },
  faults: Fault[],
): WrittenSteer[] {
  const steers: WrittenSteer[] = [];
  const pathsByOwnerAndType = new Map<string, Path>();
  for (const entry of listSteerEntries(rows, path)) {
    const owner = decodeSteeredOwner(entry, apex, origin, options.placeOf, faults);
    if (owner === null) continue;

    const steer = buildSteer(entry, apex, owner, options.raw);
    claimTypes(steer.steered, entry.path, pathsByOwnerAndType, options.placeOf, faults);
    steers.push(steer);
  }
  return steers.sort((a, b) => compareByCodeUnits(a.steered.owner, b.steered.owner));
}

type SteerEntry = ReturnType<typeof listSteerEntries>[number];

/** Lists the rows of `steer`. A name with a list has one entry for each element. */
function listSteerEntries(rows: ZoneFields["steer"], path: Path) {
  return Object.entries(rows).flatMap(([written, row]) =>
    Array.isArray(row)
      ? row.map((item, i) => ({ written, row: item, path: [...path, written, i] }))
      : [{ written, row, path: [...path, written] }],
  );
}

/** Returns the canonical owner; null if it is not a name in the zone. */
function decodeSteeredOwner(
  { written, path }: SteerEntry,
  apex: string,
  origin: Uint8Array,
  placeOf: PlaceOf,
  faults: Fault[],
): string | null {
  const name = parseOwner(written, origin);
  if (name === null) {
    faults.push(invalidNameFault(written, placeOf(path, "key")));
    return null;
  }

  const owner = nameToText(lowerName(name));
  if (!isSubdomain(name, origin)) {
    const detail = `${owner} is not in the zone ${apex}`;
    faults.push(fault("CONFIG_STEER_OUTSIDE", placeOf(path, "key"), detail));
    return null;
  }
  if (lacksDot(written, owner, apex)) {
    const detail = `${written} has no final dot, so in the zone ${apex} it means ${owner}`;
    faults.push(fault("CONFIG_STEER_DOT", placeOf(path, "key"), detail));
  }
  return owner;
}

function buildSteer(
  { row, path }: SteerEntry,
  apex: string,
  owner: string,
  raw: unknown,
): WrittenSteer {
  const isShortForm = typeof row === "string";
  const fields = isShortForm ? { policy: row, types: DEFAULT_TYPES } : row;
  const isDefault = isShortForm || valueAt(raw, [...path, "types"]) === undefined;
  const types = isDefault
    ? DEFAULT_TYPES
    : [...new Set(fields.types.map((type) => typeText(typeNumber(type))))].sort(compareByCodeUnits);

  return {
    zone: apex,
    steered: { owner, types, policy: fields.policy },
    policyPath: isShortForm ? path : [...path, "policy"],
    typesPath: isDefault ? null : [...path, "types"],
  };
}

/**
 * Records where each type of the name is steered, and reports those that an earlier entry steers.
 */
function claimTypes(
  { owner, types }: SteeredName,
  path: Path,
  pathsByOwnerAndType: Map<string, Path>,
  placeOf: PlaceOf,
  faults: Fault[],
): void {
  for (const type of types) {
    const key = `${owner} ${type}`;
    const earlierPath = pathsByOwnerAndType.get(key);
    if (earlierPath === undefined) {
      pathsByOwnerAndType.set(key, path);
      continue;
    }

    const { line } = placeOf(earlierPath, "key");
    const detail = `${owner} ${type} is already steered${line > 0 ? ` at line ${line}` : ""}`;
    faults.push(fault("CONFIG_STEER_TWICE", placeOf(path, "key"), detail));
  }
}
