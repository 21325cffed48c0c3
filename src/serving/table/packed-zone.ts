// SPDX-License-Identifier: Apache-2.0
/**
 * A "packed" zone is a small zone whose header was already built by the thread that compiled it
 * (src/reconciler/compile/pack-zones.ts). Many share one buffer, the pack, and placing one in the
 * table is a plain copy. This works for zones without policies, whose headers need nothing from the
 * table but the refs and the tally.
 */
import { ZONE_OWNER_COUNT, ZONE_SERIAL } from "../../base/layout/gen/table.ts";
import type { BuiltZone } from "./build/build-zone.ts";
import { headerWord } from "./find-zone.ts";
import { copyBuiltZoneFromTable } from "./kept-zone.ts";
import type { TableViews } from "./reader.ts";
import { readZoneHeader } from "./table-image.ts";

const NO_POLICIES: readonly string[] = [];

/**
 * The header is at `at` of `pack`, and the other segments follow up to `end`. Its refs are offsets
 * in `pack`.
 */
export class PackedZone {
  readonly pack: TableViews;
  readonly at: number;
  readonly end: number;

  constructor(pack: TableViews, at: number, end: number) {
    this.pack = pack;
    this.at = at;
    this.end = end;
  }

  get serial(): number {
    return headerWord(this.pack, this.at, ZONE_SERIAL);
  }

  get ownerCount(): number {
    return headerWord(this.pack, this.at, ZONE_OWNER_COUNT);
  }

  get policies(): readonly string[] {
    return NO_POLICIES;
  }

  /** A packed zone is never signed by Azimuth: signing unpacks it first. */
  get signing(): undefined {
    return undefined;
  }
}

/** A zone that can be put into the table. */
export type ReadyZone = BuiltZone | PackedZone;

export function shardDigestsOf(zone: ReadyZone): Uint8Array {
  if (zone instanceof PackedZone) return readZoneHeader(zone.pack, zone.at).shardDigests;
  return zone.shards.digests;
}

/** The same zone in the form that compilers give. */
export function unpackZone(zone: ReadyZone): BuiltZone {
  if (!(zone instanceof PackedZone)) return zone;
  const header = readZoneHeader(zone.pack, zone.at);
  return copyBuiltZoneFromTable({ views: zone.pack, header, policies: NO_POLICIES });
}
