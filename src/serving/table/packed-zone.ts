// SPDX-License-Identifier: Apache-2.0
/**
 * A zone whose header was completed by the thread that compiled it (src/reconciler/compile/pack-zones.ts). Many
 * share one buffer, and placing one is a copy. This is possible for zones without policies, whose
 * headers have nothing that only the table can give but the refs and the tally.
 */
import { ZONE_OWNER_COUNT, ZONE_SERIAL } from "../../base/layout/gen/table.ts";
import type { BuiltZone } from "./build/build-zone.ts";
import { headerWord } from "./find-zone.ts";
import { copiedZone } from "./kept-zone.ts";
import type { TableViews } from "./reader.ts";
import { readZoneHeader } from "./table-image.ts";

const NO_POLICIES: readonly string[] = [];

/** Its header is at `at` of `pack`, and its other segments follow up to `end`. Refs count in `pack`. */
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

  /** Signing unpacks a zone. */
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
  return copiedZone({ views: zone.pack, header, policies: NO_POLICIES });
}
