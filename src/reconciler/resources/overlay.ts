// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the overrides (steering resources that were changed through the API) into each desired
 * state of a running server. The merge is cached, and stays valid while only zones without steered
 * names are added or removed. A server without overrides computes nothing.
 */

import { remembered } from "../../base/common/remembered.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { type Merged, mergeSteering } from "../../state/merge/steering/merge.ts";
import { hasChanges, type StoredOverrides } from "../../state/merge/steering/merge-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import { compareByCodeUnits } from "../../steering/resource/decode/decode-rows.ts";
import {
  type CombineContext,
  type Earlier,
  withCombined,
} from "../../steering/resource/overlay/combine.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

export interface Overlay {
  /** `state` comes from the files and the zones of the API. */
  merged(state: DesiredState, overrides: StoredOverrides): Merged;
  /** Returns the state with the overrides applied. The same arguments give the same object. */
  extend(state: DesiredState, overrides: StoredOverrides): DesiredState;
}

/** `getReader` returns null while the store cannot be read. */
export function createOverlay(
  context: CombineContext,
  getReader: () => StoreReader | null = () => null,
): Overlay {
  const filterSteeredZones = createFilter<Zone>(apexOf, ({ steered }) => steered.length > 0);
  const listSteeredZones = remembered((zones: DesiredState["zones"]) =>
    [...filterSteeredZones(zones).values()].sort((a, b) => compareByCodeUnits(a.apex, b.apex)),
  );

  // The cache of `merged`: its last arguments and result.
  let lastMerge: {
    readonly overrides: StoredOverrides;
    /** The keys are the apexes of the zones in which overrides have steered names. */
    readonly apexes: readonly ReadonlyMap<string, unknown>[];
    readonly merged: Merged;
  } | null = null;
  // The cache of `extend`: its last result, and the merge that it was made from. `withCombined`
  // reuses the unchanged parts.
  let lastExtended: (Earlier & { readonly merged: Merged }) | undefined;

  const merged: Overlay["merged"] = (state, overrides) => {
    // With the same overrides, the last merge is reused: as it is for the same state,
    // or with the new state put in if only unsteered zones differ.
    if (lastMerge?.overrides === overrides) {
      const { files, view } = lastMerge.merged;
      if (files.state === state) return lastMerge.merged;
      if (hasSameSteeringInput(files.state, state, lastMerge.apexes)) {
        const reused = {
          ...lastMerge.merged,
          files: { ...files, state },
          view: { ...view, state },
        };
        lastMerge = { ...lastMerge, merged: reused };
        return reused;
      }
    }

    const zones = listSteeredZones(state.zones);
    const result = mergeSteering(viewOfFiles(state, zones), overrides, context, getReader());
    const apexes = [RowMap.from(overrides.rows).names, result.rows.names];
    lastMerge = { overrides, apexes, merged: result };
    return result;
  };

  return {
    merged,
    extend(state, overrides) {
      // `written` has the resources as the files spell them. Without it, nothing can be merged.
      if (!hasChanges(overrides) || state.written === undefined) return state;
      const current = merged(state, overrides);
      if (current.rows.size + current.held.size === 0) return state;
      if (lastExtended?.merged !== current) {
        const result = withCombined(state, current, lastExtended);
        lastExtended = { state, names: current.names, merged: current, result };
      }
      return lastExtended.result;
    },
  };
}

/**
 * Whether two states differ only in zones that have nothing to do with steering. `apexes` has the
 * zones in which overrides have steered names.
 */
function hasSameSteeringInput(
  before: DesiredState,
  state: DesiredState,
  apexes: readonly ReadonlyMap<string, unknown>[],
): boolean {
  // `fileDigest`, `revision` and `restores` identify the version of the files, which decides the changes that they have seen.
  const parts = [
    "written",
    "fileDigest",
    "revision",
    "restores",
    "pops",
    "probes",
    "loads",
    "sources",
    "maps",
    "pools",
    "policies",
  ] as const;
  if (parts.some((part) => before[part] !== state[part])) return false;

  const { removed, put } = diffZones(before, state);
  const isSteered = (apex: string): boolean =>
    apexes.some((zones) => zones.has(apex)) ||
    [before, state].some((version) => findZoneByApex(version, apex)?.steered.length);
  return ![...removed, ...put.map(apexOf)].some(isSteered);
}
