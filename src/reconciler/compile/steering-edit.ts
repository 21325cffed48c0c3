// SPDX-License-Identifier: Apache-2.0
/**
 * Puts a few changed steered names into a large zone that has rows in the store. Such a zone has no source
 * (src/reconciler/jobs/edits.ts), so what it was compiled with is kept here.
 *
 * Invariant
 *   N1  The result is that of a whole compilation: it is made only while the files are as they were read,
 *       the zone in force has all rows, and no row belongs to a changed name.
 */

import { sha256 } from "../../base/system/digest.ts";
import type { ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import { editZone } from "../../serving/table/edit/edit-zone.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { stampOf } from "./stamps.ts";
import type { ZoneResult } from "./zone.ts";
import { steeringEdits, type ZoneInForce } from "./zone-source.ts";

/** The basis of the zone in force, if that has all rows and none belongs to these owners; else null. */
export type SettledBasis = (apex: string, owners: readonly Uint8Array[]) => ZoneBasis | null;

export interface SteeringEditor {
  /** Takes each result of a zone; null forgets. */
  keep(zone: Zone, result: ZoneResult | null): void;
  has(apex: string): boolean;
  retain(isWanted: (apex: string) => boolean): void;
  /** Null if the zone has to be compiled as a whole. */
  edit(zone: Zone, inForce: () => ZoneInForce | null, settled: SettledBasis): ZoneResult | null;
}

interface Compiled extends Pick<ZoneResult, "files" | "recordCount"> {
  readonly zone: Zone;
  /** Of its shards. Rows change them, and then `children` is outdated. */
  readonly digests: Uint8Array;
  readonly children: Children;
}

/** A zone with fewer names is compiled as quickly. */
const OWNERS_MIN = 1000;
const NO_RECORDS = { removed: [], added: [], fixed: new Set<string>() };

export function createSteeringEditor(): SteeringEditor {
  const kept = new Map<string, Compiled>();
  /** From an edit until its result is kept. */
  const counted = new WeakMap<ZoneResult, Children>();
  return {
    has: (apex) => kept.has(apex),
    keep(zone, result) {
      kept.delete(zone.apex);
      if (result === null) return;
      const { apex, built, basis, faults, files, recordCount } = result;
      if (!basis || !built || built.ownerCount < OWNERS_MIN || faults.length > 0) return;
      const children = counted.get(result) ?? { counts: null };
      kept.set(apex, { zone, files, recordCount, children, digests: built.shards.digests.slice() });
    },
    retain(isWanted) {
      for (const apex of [...kept.keys()]) if (!isWanted(apex)) kept.delete(apex);
    },
    edit(zone, inForceNow, settled) {
      const { apex } = zone;
      const last = kept.get(apex);
      // A strict zone is looked at as a whole.
      if (last === undefined || last.zone.file !== zone.file || zone.strict) return null;
      const { files, recordCount } = last;
      const inForce = files.every(({ file, stamp }) => stampOf(file) === stamp) && inForceNow();
      if (!inForce) return null;
      const edits = steeringEdits(last.zone.steered, zone.steered, inForce.policies) ?? [];
      const owners = edits.map(({ owner }) => owner);
      const basis = edits.length === 0 ? null : settled(apex, owners);
      if (basis === null) return null;
      const isCounted = Buffer.compare(last.digests, inForce.header.shardDigests) === 0;
      const children = isCounted ? last.children : { counts: null };
      const built = editZone({
        ...inForce,
        ...NO_RECORDS,
        steering: { edits, children },
        digest: sha256,
      });
      if (built === null) return null;
      const result = { apex, built, faults: [], files, recordCount, source: null, basis };
      counted.set(result, children);
      return result;
    },
  };
}
