// SPDX-License-Identifier: Apache-2.0
/**
 * Refuses a configuration that can be read, but would remove most zones, cut off secondaries,
 * exceed the resources of the server, or split traffic between pools of which only some have IPv4 or IPv6.
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { estimateZones } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { checkSignatureBudget, computeSignatureBudget } from "../../serving/sign/budget.ts";
import { findUndecidedCatalogs, isPrivate } from "../../steering/resource/catalog-membership.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { createFamilyFault, listNewUnequalShares } from "../../steering/rules/families.ts";
import { refuseRemoval } from "../core/removals.ts";
import { explainSteeringShortage } from "../desired/steering-budget.ts";
import { type ConfigurationOptions, findPlaces } from "./config-state.ts";
import { refuseEmptiedFolder } from "./emptied-folder.ts";
import { refuseEndOfTransfers } from "./ended-transfers.ts";
import { refuseLostExportLine } from "./lost-export-line.ts";

/** The configuration in force: its files alone, and with all that the API and catalogs add. */
export interface InForce {
  readonly files: DesiredState;
  desired(): DesiredState;
}

/** Returns the fault for which a configuration without errors is refused, or null. `isConfirmed` allows it to remove things. */
export function findRefusal(
  { composer, data }: ConfigurationOptions,
  { files, desired }: InForce,
  next: LastGood,
  isConfirmed: boolean,
): Fault | null {
  const file = data.configFile;
  const lostLine = isConfirmed ? null : refuseLostExportLine(() => files, next, data);
  if (lostLine !== null) return lostLine;

  // The members of catalogs count too: removing a catalog removes them, and their saved data.
  const before = desired();
  const after = composer.extend(next.state);
  if (!isConfirmed) {
    const removal =
      refuseRemoval(before, after, file) ??
      refuseEmptiedFolder(() => before, { ...next, state: after }, next.faults ?? []);
    if (removal !== null) return removal;
  }

  return (
    refuseEndOfTransfers(next, before, after, file) ??
    refuseUndecidedCatalog(after, next, file) ??
    refuseSteeringGrowth(before, after, file) ??
    refuseZoneGrowth(before, after, file) ??
    refuseUnequalShares(before, after, next, file) ??
    refuseSignatureGrowth(before, after, next, file)
  );
}

function refuseSignatureGrowth(
  before: DesiredState,
  after: DesiredState,
  next: LastGood,
  file: string,
) {
  // The check of the files has covered their own signature budget.
  const hasOnlyFiles = after === next.state;
  if (hasOnlyFiles) return null;

  const [excess] = checkSignatureBudget(
    after,
    next.node.signing.variantsMax,
    findPlaces(next, file),
  );
  if (excess === undefined) return null;

  // A server that is over the budget already must accept a change that makes it no worse.
  const isWorse =
    computeSignatureBudget(after).signatures > computeSignatureBudget(before).signatures;
  return isWorse ? excess : null;
}

/** Refuses a catalog that covers a private zone, until `includePrivate` decides whether to list it. */
function refuseUndecidedCatalog(after: DesiredState, { node, state }: LastGood, file: string) {
  // A cluster has stored its revision already, so each server must serve it.
  if (node.cluster || state.catalogs === undefined) return null;
  // The filter drops the members of received catalogs, which no catalog of this server lists.
  const zones = Iterator.from(after.zones)
    .filter((zone) => isPrivate(zone) && (zone.isFromApi || findZoneByApex(state, zone.apex)))
    .toArray();
  return findUndecidedCatalogs({ zones, catalogs: state.catalogs }, file)[0] ?? null;
}

/** A cluster is exempt: it has stored its revision already, so each server must serve it. */
function refuseUnequalShares(
  before: DesiredState,
  after: DesiredState,
  next: LastGood,
  file: string,
): Fault | null {
  const [shares] = next.node.cluster ? [] : listNewUnequalShares(before, after);
  return shares ? createFamilyFault(shares, findPlaces(next, file)) : null;
}

export function refuseSteeringGrowth(
  before: DesiredState,
  after: DesiredState,
  file: string,
): Fault | null {
  const shortage = explainSteeringShortage(before, after);
  if (shortage === null) return null;
  return fault("MEMORY_SHORT", { file, line: 0, column: 0 }, `to plan its policies, ${shortage}`);
}

/**
 * Returns a fault if the server lacks the memory for the number of new zones. Each zone's records
 * are estimated when it is built.
 */
function refuseZoneGrowth(before: DesiredState, after: DesiredState, file: string): Fault | null {
  const shortage = explainShortage(estimateZones(after.zones.length - before.zones.length));
  if (shortage === null) return null;
  return fault("MEMORY_SHORT", { file, line: 0, column: 0 }, `to serve its new zones, ${shortage}`);
}
