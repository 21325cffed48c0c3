// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of "losses": records or steered names that a change by API sets, and that the staged
 * revision will not serve. That revision was reviewed before the change, so its review missed them.
 */

import { firstLines } from "../../base/common/list-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { remembered } from "../../base/common/remembered.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { ChangeResult } from "../../state/documents/documents.ts";
import { findEnclosingZone, findZoneByApex, parentOf } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { lostToRolloutText } from "../../steering/resource/staged.ts";
import { listOwnersBelow } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { StagedZone } from "../compile/staged-zone.ts";
import { listSteeredTypesAt } from "../review/addresses.ts";
import { givesAddress, isAnswer } from "../review/records.ts";
import { readServedNames, type ServedNames } from "../review/served-names.ts";
import {
  compareWithStaged,
  type NamedType,
  type Rollout,
  type RolloutHost,
} from "./staged-comparison.ts";

/** A record type that a change sets, steers or deletes at a name. */
export interface ChangedType extends NamedType {
  readonly change: "set" | "steer" | "delete";
}

export function listChangedTypes({ diff }: ChangeResult): ChangedType[] {
  const listTypes = (change: ChangedType["change"], sets: readonly RRset[] = []) =>
    sets.map(({ owner, type }) => ({ owner: nameToText(lowerName(owner)), type, change }));
  return [...listTypes("delete", diff?.removed), ...listTypes("set", diff?.added)];
}

/** The RRsets of a parent zone that a new zone below it would hide, or null for none. */
export type Hidden = ReturnType<ServedNames["hiddenBy"]>;

export interface RolloutReview {
  /**
   * Sets the staged revision. `files` is its state, or null without a rollout. `steering` is that
   * state plus the steering changes made through the API.
   */
  stage(files: DesiredState | null, steering: DesiredState | null): void;
  /**
   * Returns one warning for each cause of a loss. `changed` lists the types that the change
   * touches, and is called only during a rollout. `isMade` means that the change is already in the
   * store. Only then can the result warn that the staged zone will fail to compile with it.
   */
  losses(apex: string, changed: () => readonly ChangedType[], isMade: boolean): Promise<string[]>;
  /**
   * Returns the names that the revision adds and that a new zone at `apex` would hide. A string
   * gives the reason why they are unknown.
   */
  hiddenBy(apex: string): Promise<Hidden | string>;
}

const LINES_MAX = 10;
const describeFailure = (error: unknown): string =>
  `the change could not be compared with the revision that is being rolled out: ${reasonOf(error)}`;

export function createRolloutReview(host: () => RolloutHost): RolloutReview {
  let rollout: Rollout | null = null;
  const findStaged = ({ apex }: Zone) => ({ zone: host().storedZones.stagedZone(apex) });

  return {
    stage(files, steering) {
      if (files === null || steering === null) rollout = null;
      else if (files === rollout?.files) rollout.steering = steering;
      else rollout = { files, steering, findStaged: remembered(findStaged), compared: new Map() };
    },
    async losses(apex, changed, isMade) {
      if (rollout === null) return [];
      try {
        const losses = await findLosses(host(), rollout, apex, { changed: changed(), isMade });
        return firstLines([...new Set(losses)], LINES_MAX);
      } catch (error) {
        rollout?.compared.delete(apex);
        return [describeFailure(error)];
      }
    },
    async hiddenBy(apex) {
      try {
        return rollout === null ? null : await findHiddenNames(host(), rollout, apex);
      } catch (error) {
        rollout?.compared.clear();
        return describeFailure(error);
      }
    },
  };
}

/** The RRsets and steered names that the revision adds to the parent, and a new zone at `apex` would hide. */
async function findHiddenNames(host: RolloutHost, rollout: Rollout, apex: string): Promise<Hidden> {
  const { desired } = host.loop.core;
  const stagedParent = findEnclosingZone(rollout.steering, apex);
  if (!stagedParent || stagedParent.apex === apex) return null;
  const isParentInFiles = findZoneByApex(rollout.files, stagedParent.apex) !== undefined;
  if (!isParentInFiles) return null;

  // If a zone of the API lies between the parent and the new zone, it hides the names already.
  const parentInForce = findZoneByApex(desired, stagedParent.apex);
  const nearest = findEnclosingZone(desired, apex);
  if (nearest?.isFromApi && nearest.apex.length > stagedParent.apex.length) return null;

  // So does a delegation between them or at `apex`, whether it is served or added.
  const { added } = await compareWithStaged(host, rollout, [parentInForce, stagedParent], []);
  const { recordTypes } = readServedNames(host.memory);
  for (let name = apex; name !== stagedParent.apex; name = parentOf(name)) {
    const types = [...(added.get(name) ?? []), ...(recordTypes(name) ?? [])];
    if (types.includes(Type.NS)) return null;
  }

  const isInNewZone = (name: string): boolean => name === apex || name.endsWith(`.${apex}`);
  const newlySteered = [apex, ...listOwnersBelow(stagedParent.steered, apex)]
    .filter((owner) => listSteeredTypesAt(parentInForce, owner).length === 0)
    .map((owner) => [owner, listSteeredTypesAt(stagedParent, owner)] as const);
  const newRecords = added.entries().filter(([name]) => isInNewZone(name));
  const sets = [...newRecords, ...newlySteered].flatMap(([name, types]) =>
    types.map((type) => ({ owner: nameFromText(name)!, type })),
  );
  return sets.length === 0 ? null : { parent: stagedParent.apex, sets };
}

/**
 * Returns a line for each loss; the caller removes equal lines. Three versions of the zone occur:
 * `zone` is in force, `staged` is what the revision makes of it, and `next` is `staged` with the
 * steered names that it will have.
 */
async function findLosses(
  host: RolloutHost,
  rollout: Rollout,
  apex: string,
  { changed, isMade }: { readonly changed: readonly ChangedType[]; readonly isMade: boolean },
): Promise<string[]> {
  const { desired } = host.loop.core;
  const zone = findZoneByApex(desired, apex);
  // Only zones of the API and of the files are concerned. The member zones of a catalog are not
  // part of any revision.
  const isConcerned =
    zone?.isFromApi || findZoneByApex(host.configuration.state.loaded.state, apex);
  if (zone === undefined || !isConcerned || changed.length === 0) return [];

  // First come the losses of the whole zone.
  const staged = rollout.findStaged(zone).zone;
  const additions = changed.filter(({ change }) => change !== "delete");
  if (staged === undefined)
    return additions.length === 0 ? [] : [lostToRolloutText(`removes the zone ${apex}`)];
  if (!isPrimary(staged) && changed.some(({ change }) => change !== "steer"))
    return [lostToRolloutText(`takes the records of ${apex} from other servers`)];

  // A zone of the API, or one that the staged steering lacks, keeps its present steered names.
  const inSteering = staged.isFromApi ? undefined : findZoneByApex(rollout.steering, apex);
  const next = { ...staged, steered: (inSteering ?? zone).steered };
  const { added, error } = await compareWithStaged(host, rollout, [zone, next], changed);
  if (error !== undefined && isMade)
    return [`the revision that is being rolled out will fail if the zone stays as it is: ${error}`];
  // A file that is signed already takes no changes by API, which would break its signatures.
  if (added.get(apex)?.includes(Type.RRSIG))
    return [lostToRolloutText(`has a signed file for ${apex}`)];

  // Otherwise the revision may still hide single names.
  const isNewZone = (name: string): boolean =>
    findZoneByApex(rollout.files, name) !== undefined &&
    findZoneByApex(desired, name) === undefined &&
    host.storedZones.stagedZone(name) !== undefined;
  return additions
    .map((addition) => findCauseOfLoss(addition, next, added, isNewZone))
    .filter((cause) => cause !== null)
    .map(lostToRolloutText);
}

/**
 * Returns why the staged zone will not serve this type, or null if it will. The text continues a
 * sentence whose subject is the revision.
 */
function findCauseOfLoss(
  { owner, type, change }: ChangedType,
  next: Zone,
  added: StagedZone["added"],
  isNewZone: (name: string) => boolean,
): string | null {
  // Walks from the owner up to the apex. A new DNAME hides only the names below it, and may be at
  // the apex. A new zone or delegation also hides its own name.
  for (let name = owner; ; name = parentOf(name)) {
    if (name !== owner && added.get(name)?.includes(Type.DNAME)) return `adds a DNAME at ${name}`;
    if (name.length <= next.apex.length) break;

    // A zone cut at the owner itself does not take away the records of a delegation, such as NS and
    // DS. They stay in the parent zone.
    if (name === owner && !isAnswer(type)) continue;
    if (isNewZone(name)) return `adds the zone ${name}`;
    if (added.get(name)?.includes(Type.NS)) return `delegates ${name}`;
  }

  // Records and steering of one name can exclude each other. New steering competes with the records
  // that the revision adds, and new records with the types that it steers.
  const competingTypes =
    change === "steer" ? (added.get(owner) ?? []) : listSteeredTypesAt(next, owner);
  const isLost =
    type === Type.ALIAS ? competingTypes.some(givesAddress) : isSteeredAway(competingTypes, type);
  if (!isLost) return null;
  return change === "steer" ? `has records for ${owner}` : `steers ${owner}`;
}
