// SPDX-License-Identifier: Apache-2.0
/**
 * The warnings about a change of steering that need the running server: its rollout, and its compiled maps.
 */

import { findResource, findZoneByApex } from "../../steering/resource/changes.ts";
import type { ChangedType } from "../live-review/rollout.ts";
import { listSteeredTypesAt } from "../review/addresses.ts";
import type { Host } from "../service-host/service.ts";
import type { Checked } from "./present.ts";
import { readMapFailure } from "./row-verdict.ts";
import type { Changed } from "./types.ts";

/**
 * Adds warnings for the steered names that the staged revision will not serve. Only a change that is in the store
 * (`isCommitted`) can also get the warning that the staged zone will not compile with it.
 */
export async function addRolloutWarnings<T extends Pick<Changed, "resources" | "warnings">>(
  { rollout }: Host,
  [, after]: Checked["states"],
  result: T,
  { isCommitted = false } = {},
): Promise<T> {
  const names = result.resources.filter(({ kind }) => kind === "names");
  const warnings = [...result.warnings];
  for (const [apex, zoneNames] of Map.groupBy(names, ({ parent }) => parent)) {
    const listSteeredTypes = (owner: string): ChangedType[] =>
      listSteeredTypesAt(findZoneByApex(after, apex), owner).map((type) => ({
        owner,
        type,
        change: "steer",
      }));
    const listChangedTypes = () => zoneNames.flatMap(({ id }) => listSteeredTypes(id));
    warnings.push(...(await rollout.losses(apex, listChangedTypes, isCommitted)));
  }
  return { ...result, warnings };
}

/**
 * Warns of changed policies whose map has failed to compile. Such a policy is served, but a map
 * that has never had its database puts all clients into one region.
 */
export function warnOfFailedMaps(
  { loop }: Host,
  { resources, states: [, after] }: Checked,
): string[] {
  const listChangedIds = (kind: string) =>
    new Set(resources.filter((resource) => resource.kind === kind).map(({ id }) => id));
  const [policies, maps] = [listChangedIds("policies"), listChangedIds("maps")];

  return [...policies].sort().flatMap((id) => {
    const map = findResource(after.policies, id)?.map;
    // The same change may repair the map.
    if (map === undefined || maps.has(map)) return [];
    const reason = readMapFailure(loop.serving.ofMap(map));
    if (reason === null) return [];
    return `the policy ${id} uses the map ${map}, so clients may get a distant POP until this is corrected: ${reason}`;
  });
}
