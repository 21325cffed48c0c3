// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which zones a produced catalog lists. A catalog does not carry `allowQuery`, so no default
 * is right for a private zone: secondaries either serve it to everybody, or drop it. The operator
 * has to choose.
 *
 * This is no check of the configuration's reader, because stored revisions must still be served.
 * Until the choice is made, such a zone neither enters nor leaves the catalog.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { remembered } from "../../base/common/remembered.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { apexOf } from "./changes.ts";
import { createZoneTest, hasWildcard, nameToLabels } from "./name-pattern.ts";
import type { DesiredState, ProducedCatalog, Zone } from "./types.ts";

const NAMED_MAX = 5;

/**
 * Forwarded zones are omitted because they have no data, and received catalogs because a secondary
 * would serve them as plain zones.
 */
export function findMembership(
  { zones, exceptZones, includePrivate }: ProducedCatalog,
  zone: Zone,
): "listed" | "omitted" | "undecided" {
  if (zone.forward !== undefined || zone.transfer.catalog !== null) return "omitted";

  const labels = nameToLabels(nameFromText(zone.apex)!);
  if (!createZoneTest(zones)(labels) || createZoneTest(exceptZones)(labels)) return "omitted";
  if (!isPrivate(zone) || includePrivate || createZoneTest(selectNames(zones))(labels))
    return "listed";
  return includePrivate === undefined ? "undecided" : "omitted";
}

/** One error for each catalog with undecided zones. `zones` are those of the files and of the API. */
export function findUndecidedCatalogs(
  { zones, catalogs = [] }: Pick<DesiredState, "zones" | "catalogs">,
  file: string,
): Fault[] {
  if (catalogs.length === 0) return [];

  const privateZones = Iterator.from(zones).filter(isPrivate).toArray();
  return catalogs.flatMap((catalog) => {
    const undecided = privateZones.filter((zone) => findMembership(catalog, zone) === "undecided");
    if (undecided.length === 0) return [];

    const detail = `the catalog ${catalog.apex} covers private zones (${listText(undecided.map(apexOf), NAMED_MAX)}). Write \`includePrivate: true\` if its secondaries may have them, or \`includePrivate: false\` to have them dropped there`;
    return fault("CONFIG_CATALOG_PRIVATE", { file, line: 0, column: 0 }, detail);
  });
}

export const isPrivate = ({ transfer }: Zone): boolean => transfer.allowQuery !== undefined;

/** `createZoneTest` is fast only for a list that it has seen before. */
const selectNames = remembered((patterns: readonly string[]) =>
  patterns.filter((text) => !hasWildcard(text)),
);
