// SPDX-License-Identifier: Apache-2.0
/** Compares a zone with its file in the staged revision, and caches the result for rollout.ts. */

import { join } from "node:path";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { createRevisionBounds } from "../../state/config/bounds.ts";
import { STAGED_FOLDER } from "../../state/revision/revision.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { nameOfKey, RRSET_KEYS, zoneScope } from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import { sameNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { StagedZone } from "../compile/staged-zone.ts";
import type { StoredZones } from "../desired/stored-zones.ts";
import { digestOfStaged } from "../jobs/served-rows.ts";
import type { Configuration } from "../reload/configuration.ts";
import { type ReviewHost, reviewInThread } from "./thread.ts";

export interface RolloutHost extends ReviewHost {
  readonly configuration: Configuration;
  readonly store: { readonly reader: StoreReader };
  readonly storedZones: StoredZones;
}

export interface Rollout {
  /** The state that the revision's files describe. */
  readonly files: DesiredState;
  /** `files`, plus the steering changes made through the API. */
  steering: DesiredState;
  /**
   * Returns the zone as it will be with these files, or undefined if they remove it. The result is
   * wrapped so that undefined is cached too.
   */
  readonly findStaged: (zone: Zone) => { readonly zone: Zone | undefined };
  /**
   * By apex: the last result of `compareWithStaged`, and the version of the store up to which it
   * holds.
   */
  readonly compared: Map<string, { readonly result: Promise<StagedZone>; version: number }>;
}

export interface NamedType {
  /** Absolute, in lower case. */
  readonly owner: string;
  readonly type: number;
}

/** After this many changed rows, a zone is compared again whatever they are. */
const CHANGED_ROWS_MAX = 1000;

/** The record types that decide whether other names and types are valid. */
const STRUCTURAL_TYPES: readonly number[] = [Type.NS, Type.DS, Type.DNAME, Type.ALIAS];

/**
 * Returns the types that the staged file adds to a zone, by owner, and the error if it does not
 * compile. `changed` is the change under review. A comparison reads the whole zone in a thread.
 * Most changes cannot alter its result, so they reuse the last one.
 */
export async function compareWithStaged(
  host: RolloutHost,
  { files, compared }: Rollout,
  [zone, next]: readonly [inForce: Zone | undefined, next: Zone],
  changed: readonly NamedType[],
): Promise<StagedZone> {
  const { apex, file, aliases, steered, strict } = next;
  const readServedDigest = () => host.loop.rows.served(apex)?.file;
  const staysTheSame = (): boolean =>
    digestOfStaged(findZoneByApex(files, apex)!) === readServedDigest() &&
    zone !== undefined &&
    sameNames(zone.steered, steered) &&
    zone.strict === strict;
  if (!hasOwnFile(next) || staysTheSame()) return { added: new Map() };

  const cached = compared.get(apex);
  const cachedResult = cached && (await cached.result);
  const { reader } = host.store;
  const { version } = reader.head();
  // Any change may repair an error, or cause a warning, which refuses a `strict` zone.
  if (cachedResult && !cachedResult.error && !strict) {
    const altersResult = ({ owner, type }: NamedType): boolean =>
      STRUCTURAL_TYPES.includes(type) || cachedResult.added.has(owner);
    const isOutdated =
      changed.some(altersResult) || hasStoredChange(reader, apex, cached.version, altersResult);
    if (!isOutdated) {
      cached.version = version;
      return cachedResult;
    }
  }

  // Changes that have waited for the same comparison share the next one.
  const isStartedByOther = compared.get(apex) !== cached && compared.has(apex);
  if (!isStartedByOther) {
    const folder = join(host.stateFolder, STAGED_FOLDER);
    const bounds = { ...createRevisionBounds(host.configuration.state.loaded), folder };
    const job = { apex, file, aliases, steered, strict, bounds };
    compared.set(apex, { version, result: reviewInThread(host, "stagedZone", job) });
  }
  return compared.get(apex)!.result;
}

/**
 * Checks for relevant changes that did not pass this review, such as those by UPDATE or on other
 * servers. It also returns true if there are too many changes to examine.
 */
function hasStoredChange(
  reader: StoreReader,
  apex: string,
  sinceVersion: number,
  matters: (changed: NamedType) => boolean,
): boolean {
  const rows = reader.changes(sinceVersion, CHANGED_ROWS_MAX);
  const rrsets = rows
    .filter(({ scope, key }) => scope === zoneScope(apex) && key.startsWith(RRSET_KEYS))
    .map(({ key }) => nameOfKey(key));
  return (
    rows.length === CHANGED_ROWS_MAX ||
    rrsets.some(({ owner, type }) => matters({ owner: nameToText(owner), type }))
  );
}
