// SPDX-License-Identifier: Apache-2.0
/**
 * Hides other zones from a caller with limited rights. It removes from the status of a zone
 * whatever would reveal that such a zone exists: catalogs, clashes, and the details of ALIAS
 * targets.
 */

import { nameFromText } from "../../dns/protocol/names.ts";
import { filterZones, findChainEnd } from "../../reconciler/review/pointers.ts";
import { zonesInTable } from "../../reconciler/review/served-names.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { mayRead } from "../../runtime/http/rights.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { evaluateZoneRights } from "../../steering/resource/rights.ts";
import type { Rights } from "../../steering/resource/types.ts";

type Aliases = NonNullable<ZoneStatus["aliases"]>;

export function limitStatusToRights(
  host: Pick<Host, "memory">,
  status: ZoneStatus,
  rights: Rights | undefined,
): ZoneStatus {
  if (rights === undefined) return status;

  const { member, catalog, aliases } = status;
  const isShown = (zone: string): boolean => mayRead({ rights }, zone);
  const clashes = catalog?.clashes.filter(({ zone }) => isShown(zone)) ?? [];
  return {
    ...status,
    member: member && isShown(member.catalog) ? member : null,
    catalog: catalog && { ...catalog, clashes },
    ...(aliases && { aliases: limitAliases(host, aliases, rights) }),
  };
}

/** Shows a target outside the caller's zones as remote, whether or not this server serves it. */
export function limitAliases(
  { memory }: Pick<Host, "memory">,
  aliases: Aliases,
  rights: Rights | undefined,
): Aliases {
  if (rights === undefined) return aliases;

  const allZones = zonesInTable(memory.table, currentRoot(memory.control));
  const readableZones = filterZones(allZones, (apex) => evaluateZoneRights(rights, apex).mayRead);
  return aliases.map((alias) =>
    "unknown" in findChainEnd(nameFromText(alias.target)!, readableZones)
      ? { ...alias, kind: "remote", policy: null, regions: [], notes: [] }
      : alias,
  );
}
