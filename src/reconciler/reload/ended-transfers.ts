// SPDX-License-Identifier: Apache-2.0
/**
 * Refuses a configuration in which the first steered name of a zone ends the transfers to its
 * secondaries, because the zone lacks `transferSteered: flatten`. A reload compares the configuration
 * with the one in force. A start, an upgrade and `check` compare it with the last good one.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { applyStoredChanges } from "../desired/stored-steering.ts";
import {
  endsTransfers,
  NAMED_MAX,
  refusesSecondaries,
  SECONDARIES_REFUSED,
} from "../review/zone-settings.ts";
import { guardsFiles } from "./config-state.ts";
import { readLastGood } from "./last-good.ts";

/** Both states include the changes by API. */
export function refuseEndOfTransfers(
  { node }: LastGood,
  before: DesiredState,
  after: DesiredState,
  file: string,
): Fault | null {
  if (!guardsFiles(node)) return null;

  const cutOff = diffZones(before, after).put.filter((zone) => {
    const old = findZoneByApex(before, zone.apex);
    return old !== undefined && endsTransfers(old, zone);
  });
  if (cutOff.length === 0) return null;

  const detail = `${listText(cutOff.map(apexOf), NAMED_MAX)}: ${SECONDARIES_REFUSED}`;
  return fault("CONFIG_ENDS_TRANSFERS", { file, line: 0, column: 0 }, detail);
}

/**
 * Compares the files with the last good configuration. That takes time, so it is done only if a zone
 * of `known` refuses its secondaries. Pass the state with the changes by API if it is at hand.
 */
export function refuseEndOfSavedTransfers(
  next: LastGood,
  file: string,
  known: DesiredState = next.state,
): Fault | null {
  if (!guardsFiles(next.node) || !Iterator.from(known.zones).some(refusesSecondaries)) return null;

  const { stateFolder } = next.node;
  const last = readLastGood(stateFolder, file);
  const withStore = (loaded: LastGood) => applyStoredChanges(file, loaded, stateFolder).state;
  return last && refuseEndOfTransfers(next, withStore(last), withStore(next), file);
}
