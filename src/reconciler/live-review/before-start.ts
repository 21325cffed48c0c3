// SPDX-License-Identifier: Apache-2.0
/**
 * Reconstructs the state that the previous run served, so that an edit of the configuration is
 * reviewed even if it was made while the server was stopped.
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import { sameValue } from "../../base/common/same-value.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { hadLargeFolders, LAST_GOOD_NAME, readLastGood } from "../reload/last-good.ts";

export interface StartHost {
  readonly memory: Memory;
  readonly stateFolder: string;
  readonly data: { readonly configFile: string };
}

/**
 * Returns null if there is nothing to review. It also does so with large zone folders, because
 * reading them twice would slow the start. `savedSteering` is the steering of the saved table.
 * `state` is the loaded files plus the changes made through the API.
 */
export function readStateBeforeStart(
  { memory, stateFolder, data: { configFile } }: StartHost,
  savedSteering: DesiredState,
  loaded: LastGood,
  state: DesiredState,
): DesiredState | null {
  // The root is 0 if the server has started without a saved table.
  if (loaded.node.cluster || currentRoot(memory.control) === 0) return null;

  const savedAtMs = readChangeTimeMs(join(stateFolder, LAST_GOOD_NAME));
  const editedAtMs = readChangeTimeMs(configFile);
  const wasEdited = savedAtMs !== undefined && editedAtMs !== undefined && editedAtMs > savedAtMs;
  if (!wasEdited || hadLargeFolders(stateFolder)) return null;

  const former = readLastGood(stateFolder, configFile);
  if (former === null || former.digest === loaded.digest) return null;

  // The edit is undone in `state`, because `former` lacks the zones that were created through the
  // API.
  const { removed, put } = diffZones(loaded.state, former.state);
  const changed = put.filter((zone) => !sameValue(zone, findZoneByApex(loaded.state, zone.apex)));
  const zones = withChanges(state.zones, { removed, put: changed }, apexOf);

  return { ...savedSteering, zones };
}

const readChangeTimeMs = (file: string) => statSync(file, { throwIfNoEntry: false })?.ctimeMs;
