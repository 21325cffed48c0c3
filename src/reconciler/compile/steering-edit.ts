// SPDX-License-Identifier: Apache-2.0
/**
 * Applies a few changed steered names to a large zone that is a secondary or has rows in the store,
 * without compiling it again. Other large zones are edited by comparing them with their kept text
 * (zone-source.ts). These have no kept text, so the settings that they were compiled with are kept here.
 *
 * Invariant
 *   N1  The result equals that of a full compilation. It is made only if the files are unchanged
 *       since they were read, the zone in force has all rows, and no row belongs to a changed name.
 *       Of a secondary, the zone in force must have all records of the latest version.
 */

import { sameOctets } from "../../base/common/octets.ts";
import { sha256 } from "../../base/system/digest.ts";
import type { ReceivedEdit } from "../../runtime/dataplane/transfer-link.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import { editZone } from "../../serving/table/edit/edit-zone.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { isUpToDate } from "../core/zone-key.ts";
import type { ZoneToCompile } from "./batches.ts";
import { restampFiles } from "./stamps.ts";
import { listSteeringEdits } from "./steering-diff.ts";
import type { ZoneResult } from "./zone.ts";
import type { ZoneInForce } from "./zone-source.ts";

/**
 * Returns the basis of the zone in force, if that has all rows and none of them belongs to
 * `owners`. Otherwise null.
 */
export type SettledBasis = (apex: string, owners: readonly Uint8Array[]) => ZoneBasis | null;

export interface SteeringEditor {
  /** Must be called with each result of a zone. With null, the zone is forgotten. */
  keep(zone: Zone, result: ZoneResult | null): void;
  /** Must be called when an incremental transfer has edited the zone. */
  follow(apex: string, edit: ReceivedEdit): void;
  has(apex: string): boolean;
  retain(isWanted: (apex: string) => boolean): void;
  /** Null if the zone has to be compiled as a whole. */
  edit(
    zone: ZoneToCompile,
    inForce: () => ZoneInForce | null,
    findSettledBasis: SettledBasis,
  ): ZoneResult | null;
}

interface Compiled extends Pick<ZoneResult, "files" | "recordCount"> {
  readonly zone: Zone;
  /** The digests of its shards. If the table has others by now, the child counts are outdated. */
  readonly digests: Uint8Array;
  readonly children: Children;
}

/** A zone with fewer names is compiled as quickly as it is edited. */
const OWNERS_MIN = 1000;
const NO_RECORDS = { removed: [], added: [], fixed: new Set<string>() };

export function createSteeringEditor(): SteeringEditor {
  const kept = new Map<string, Compiled>();
  /** Holds the counts of children from an edit until its result is passed to `keep`. */
  const childrenByResult = new WeakMap<ZoneResult, Children>();

  return {
    has: (apex) => kept.has(apex),
    keep(zone, result) {
      kept.delete(zone.apex);
      if (result === null) return;

      const { apex, built, basis, faults, files, recordCount, isAsReceived } = result;
      if (!built || built.ownerCount < OWNERS_MIN) return;
      // A primary has a `basis`. A secondary `isAsReceived` if steering hides none of its records.
      const isEditable = (basis || isAsReceived) && faults.length === 0;
      if (!isEditable) return;

      const children = childrenByResult.get(result) ?? { counts: null };
      kept.set(apex, { zone, files, recordCount, children, digests: built.shards.digests.slice() });
    },
    follow(apex, { before, built, stamp }) {
      const last = kept.get(apex);
      if (last === undefined || !sameOctets(last.digests, before.shardDigests)) return;
      const files = [{ file: last.zone.file, stamp }];
      const digests = built.shards.digests.slice();
      kept.set(apex, { ...last, files, digests, children: { counts: null } });
    },
    retain(isWanted) {
      for (const apex of [...kept.keys()]) if (!isWanted(apex)) kept.delete(apex);
    },
    edit(zone, inForceNow, findSettledBasis) {
      const { apex } = zone;
      const last = kept.get(apex);
      // A strict zone must be checked as a whole. The stamps show only the saved version of a
      // secondary, so they would miss a later one that could not be saved.
      if (last === undefined || zone.strict || zone.unsaved !== undefined) return null;

      if (!differsOnlyInNames(last, zone)) return null;
      const inForce = inForceNow();
      if (inForce === null) return null;

      const edits = listSteeringEdits(last.zone.steered, zone.steered, inForce.policies);
      if (edits === null || edits.length === 0) return null;

      // A primary needs all its rows in force, and a secondary all its received records (N1).
      const owners = edits.map(({ owner }) => owner);
      const isLastInForce = sameOctets(last.digests, inForce.header.shardDigests);
      const basis = isSecondary(zone) ? null : findSettledBasis(apex, owners);
      const isAsReceived = isSecondary(zone) && isLastInForce;
      if (basis === null && !isAsReceived) return null;

      const children = isLastInForce ? last.children : { counts: null };
      const steering = { edits, children };
      const built = editZone({ ...inForce, ...NO_RECORDS, steering, digest: sha256 });
      if (built === null) return null;

      const { files, recordCount } = last;
      const origin = basis === null ? { isAsReceived } : { basis };
      const result = { apex, built, faults: [], files, recordCount, source: null, ...origin };
      childrenByResult.set(result, children);
      return result;
    },
  };
}

function differsOnlyInNames({ zone: lastZone, files }: Compiled, zone: Zone): boolean {
  const withNewNames = { settings: { ...lastZone, steered: zone.steered }, files };
  return isUpToDate(withNewNames, { settings: zone, files: restampFiles(files) });
}
