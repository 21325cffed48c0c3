// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the configuration with which the control thread starts: the file, the last good one, or
 * none while the saved table serves.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { Result } from "../../base/common/result.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { Loaded } from "../../state/config/load.ts";
import { NOTHING_DESIRED } from "../../steering/planning/state.ts";
import { refuseRemoval } from "../core/removals.ts";
import { estimateSteering } from "../desired/steering-budget.ts";
import { faultLine } from "../desired/unserved-text.ts";
import { listCredentialFaults } from "./certificates.ts";
import { refuseSteeringGrowth } from "./config-refusals.ts";
import {
  type ConfigurationOptions,
  type ConfigurationState,
  createUnreadState,
  holdForJoining,
} from "./config-state.ts";
import { refuseEmptiedFolder } from "./emptied-folder.ts";
import { refuseEndOfSavedTransfers } from "./ended-transfers.ts";
import { openLastGood, readLastGood } from "./last-good.ts";
import { refuseLostExportLine } from "./lost-export-line.ts";

interface FirstChoice {
  /** The result of reading the file. */
  readonly first: Result<Loaded>;
  /** The configuration to use; null if only the saved table can serve. */
  readonly good: LastGood | null;
  /** Why a file without errors is refused: it removes zones, ends transfers, or is too large. */
  readonly refusal: Fault | null;
}

/**
 * Chooses the file if it is good, else the last good configuration. Throws if there is nothing to serve.
 * `passedLastGood` comes from the main thread: what it has read, or what was in force when this thread died.
 */
export function chooseFirst(
  options: ConfigurationOptions,
  passedLastGood: LastGood | null,
  first: Result<Loaded>,
): FirstChoice {
  const { data, servesSaved } = options;
  const { value: fromFile, faults } = first;
  if (fromFile === null) {
    // The main thread does not read large folders, so it may have passed no last good configuration.
    const good = passedLastGood ?? readSaved(options);
    if (good === null && !servesSaved) throw new Error(faults.map(faultLine).join("\n"));
    return { good, first, refusal: null };
  }

  const tooLarge = refuseSteeringAtStart(options, fromFile);
  if (tooLarge) return { good: tooLarge.last, first, refusal: tooLarge.refusal };

  // After a reboot, a zone folder may not be mounted yet.
  const findSaved = () => (servesSaved ? readSaved(options)?.state : undefined);
  const harm =
    refuseEmptiedFolder(findSaved, fromFile, faults) ??
    refuseLostExportLine(() => readSaved(options)?.state, fromFile, data) ??
    refuseEndOfSavedTransfers(fromFile, data.configFile);
  if (harm) return { good: readSaved(options), first, refusal: harm };

  // After a restart of this thread alone, no operator has asked for the present file, so it may not
  // remove most zones.
  const removal =
    passedLastGood && refuseRemoval(passedLastGood.state, fromFile.state, data.configFile);
  return { good: removal === null ? fromFile : passedLastGood, first, refusal: removal };
}

export function createFirstState(
  options: ConfigurationOptions,
  { good, first, refusal }: FirstChoice,
  readAt: number,
): ConfigurationState {
  const loaded = good ?? createUnreadState(options.data).loaded;
  const isHeld = good !== null && holdForJoining(options, good);
  // A server that waits for its cluster's revision goes on serving the saved table as it is.
  const keepsSavedTable = options.servesSaved && Boolean(good?.awaitsRevision);

  return {
    loaded,
    isConfigured: good !== null && !isHeld && !keepsSavedTable,
    faults: refusal ? [...first.faults, refusal] : first.faults,
    credentialFaults: listCredentialFaults(loaded),
    isRefused: first.value === null || refusal !== null,
    isHeld,
    unapplied: [],
    readAt,
  };
}

/**
 * At a start, refuses steering that does not fit into memory, if the last good configuration needs
 * less. Returns the fault and that configuration, or null if the steering is accepted.
 */
function refuseSteeringAtStart(options: ConfigurationOptions, { state }: LastGood) {
  const { data, servesSaved } = options;
  if (!servesSaved) return null;
  const refusal = refuseSteeringGrowth(NOTHING_DESIRED, state, data.configFile);
  if (refusal === null) return null;

  const last = readSaved(options);
  if (last === null) return null;
  const lastNeedsLess = estimateSteering(last.state).total < estimateSteering(state).total;
  return lastNeedsLess ? { refusal, last } : null;
}

function readSaved({ data, log }: ConfigurationOptions): LastGood | null {
  return readLastGood(data.node.stateFolder, data.configFile, (problem) => log.error(problem));
}

/** The main thread passes the configuration either as an object, or as serialized pieces. */
export function unpackLastGood({
  lastGood,
  configFile,
}: ConfigurationOptions["data"]): LastGood | null {
  return Array.isArray(lastGood) ? openLastGood(Buffer.concat(lastGood), configFile) : lastGood;
}
