// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the overrides to each desired state of a running server. The result is kept while only zones
 * without steered names come and go, and a server without overrides computes nothing.
 */

import { remembered } from "../../base/common/remembered.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { type Merged, merge } from "../../state/merge/steering/merge.ts";
import { apexOf, zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import { byCode } from "../../steering/resource/decode/decode-rows.ts";
import {
  type CombineContext,
  type Earlier,
  withCombined,
} from "../../steering/resource/overlay/combine.ts";
import type { Overrides } from "../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../steering/resource/overlay/row-map.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

export interface Overlay {
  /** `state`: what the files and the zones of the API say. `revision`: that of the files in a cluster. */
  merged(state: DesiredState, overrides: Overrides, revision: number | undefined): Merged;
  /** The same object for the same arguments. */
  extend(state: DesiredState, overrides: Overrides, revision: number | undefined): DesiredState;
}

export function createOverlay(context: CombineContext): Overlay {
  const steeredIn = createFilter<Zone>(apexOf, ({ steered }) => steered.length > 0);
  const listSteeredZones = remembered((zones: DesiredState["zones"]) =>
    [...steeredIn(zones).values()].sort((a, b) => byCode(a.apex, b.apex)),
  );
  let last: {
    readonly overrides: Overrides;
    readonly revision: number | undefined;
    /** Of the zones that overrides name. */
    readonly apexes: ReadonlyMap<string, unknown>;
    readonly merged: Merged;
  } | null = null;
  let earlier: (Earlier & { readonly merged: Merged }) | undefined;
  const merged: Overlay["merged"] = (state, overrides, revision) => {
    if (last?.overrides === overrides && last.revision === revision) {
      const { files, view } = last.merged;
      if (files.state === state) return last.merged;
      if (isAlike(files.state, state, last.apexes)) {
        const moved = { ...last.merged, files: { ...files, state }, view: { ...view, state } };
        last = { ...last, merged: moved };
        return moved;
      }
    }
    const zones = listSteeredZones(state.zones);
    const apexes = RowMap.from(overrides.rows).names;
    const found = merge(viewOfFiles(state, zones), overrides, revision, context);
    last = { overrides, revision, apexes, merged: found };
    return found;
  };
  return {
    merged,
    extend(state, overrides, revision) {
      if (overrides.rows.size === 0 || state.written === undefined) return state;
      const found = merged(state, overrides, revision);
      if (earlier?.merged !== found) {
        const result = withCombined(state, found, earlier);
        earlier = { state, names: found.names, merged: found, result };
      }
      return earlier.result;
    },
  };
}

/** They differ only in zones that have nothing to do with steering. */
function isAlike(
  before: DesiredState,
  state: DesiredState,
  apexes: ReadonlyMap<string, unknown>,
): boolean {
  const parts = [
    "written",
    "exportNumber",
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
  const { removed, put } = zoneChanges(before, state);
  const isSteered = (apex: string): boolean =>
    apexes.has(apex) || [before, state].some((one) => zoneAt(one, apex)?.steered.length);
  return ![...removed, ...put.map(apexOf)].some(isSteered);
}
