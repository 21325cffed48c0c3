// SPDX-License-Identifier: Apache-2.0
/**
 * Finds what this version does differently on this server after an upgrade. It applies the rows of
 * release-changes.ts to what the server serves, and lists the endpoints and names that each row
 * concerns.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { listAliasOwners } from "../../serving/table/alias-nodes.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import type { UpgradeDifference } from "../../state/documents/documents.ts";
import {
  iterateSteeredNames,
  listSteeredPolicyIds,
} from "../../steering/resource/steered-names.ts";
import { findAffected, listReleaseChanges } from "./affected.ts";
import type { SavedUpgrade } from "./file.ts";
import { readSetting } from "./setting.ts";

/**
 * The most endpoints and names that one difference lists. A zone may have a million steered names.
 */
const LISTED_MAX = 1000;

/** A difference without endpoints and names concerns the server as a whole. */
export function findDifferences(host: Host, upgrade: SavedUpgrade): UpgradeDifference[] {
  const setting = readSetting(host);

  return listReleaseChanges(upgrade).flatMap((row) => {
    const { endpoints, policies, isServerAffected, ...affected } = findAffected(row, setting);
    const names = [...new Set([...affected.names, ...listSteeredNames(host, policies)])];
    if (!isServerAffected && endpoints.length + names.length === 0) return [];

    return {
      since: row.since,
      change: row.change,
      endpoints: endpoints.slice(0, LISTED_MAX),
      endpointCount: endpoints.length,
      names: names.slice(0, LISTED_MAX).map((name) => name.replace(/(?<=.)\.$/, "")),
      nameCount: names.length,
    };
  });
}

/**
 * Yields the names that these policies steer, including owners of ALIAS records, which have hidden
 * policies.
 */
function* listSteeredNames(
  { loop, memory }: Host,
  policies: ReadonlySet<string>,
): Generator<string> {
  if (policies.size === 0) return;
  const hasAliases = policies.values().some(isHidden);
  const isAffected = (id: string): boolean => policies.has(id);

  for (const { apex, steered } of loop.core.desired.zones) {
    if (listSteeredPolicyIds(steered).some(isAffected)) {
      for (const { owner, policy } of iterateSteeredNames(steered))
        if (isAffected(policy)) yield owner;
    }

    const zone = hasAliases
      ? sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!)
      : null;
    if (!zone?.aliases?.some(isAffected)) continue;
    for (const { owner, policy } of listAliasOwners(memory.table, zone, zone.aliases)) {
      if (isAffected(policy)) yield owner;
    }
  }
}
