// SPDX-License-Identifier: Apache-2.0
/** Finds the state that the last run has served, so that an edit is also reviewed if the server was stopped meanwhile. */

import { statSync } from "node:fs";
import { join } from "node:path";
import { sameValue } from "../../base/common/same-value.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { apexOf, zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { hadLargeFolders, LAST_GOOD_NAME, readLastGood } from "../reload/last-good.ts";

export interface StartHost {
  readonly memory: Memory;
  readonly stateFolder: string;
  readonly data: { readonly configFile: string };
}

/**
 * Null if there is nothing to review. That includes large zone folders, since reading them twice would slow the start.
 * `rules`: the steering of the saved table. `state`: the loaded files with the changes by API.
 */
export function readStateBeforeStart(
  { memory, stateFolder, data: { configFile } }: StartHost,
  rules: DesiredState,
  loaded: LastGood,
  state: DesiredState,
): DesiredState | null {
  if (loaded.node.cluster || currentRoot(memory.control) === 0) return null;

  // The comparison is false if either file is missing.
  const [savedAtMs, editedAtMs] = [join(stateFolder, LAST_GOOD_NAME), configFile].map(
    (file) => statSync(file, { throwIfNoEntry: false })?.ctimeMs,
  );
  const wasEdited = editedAtMs! > savedAtMs!;
  if (!wasEdited || hadLargeFolders(stateFolder)) return null;

  const former = readLastGood(stateFolder, configFile);
  if (former === null || former.digest === loaded.digest) return null;

  // Taking the edit back from `state` keeps the zones of the API.
  const { removed, put } = zoneChanges(loaded.state, former.state);
  const changed = put.filter((zone) => !sameValue(zone, zoneAt(loaded.state, zone.apex)));
  const zones = withChanges(state.zones, { removed, put: changed }, apexOf);

  const { exportNumber, exportPoint, exportOmits = [] } = former.state;
  const mark = exportNumber && exportPoint && { exportNumber, exportPoint, exportOmits };
  return { ...rules, zones, ...mark };
}
