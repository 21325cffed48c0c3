// SPDX-License-Identifier: Apache-2.0
/** Applies a difference of two zones to a whole zone: the product applies it to the table. */
import { sameOctets } from "../../../src/base/common/octets.ts";
import type { ZoneDiff } from "../../../src/dns/zone/diff.ts";
import { indexZone, iterateRRsets } from "../../../src/dns/zone/owner-index.ts";
import { type RRset, signedKey, zoneOfRRsets } from "../../../src/dns/zone/records.ts";
import type { ZoneValue } from "../../../src/dns/zone/value.ts";

/**
 * The zone after a difference: RRsets of `removed` (by owner and type) left out, those of `added`
 * put in. Null if one to be removed is not there as it was: the difference is of another zone.
 */
export function applyDiff(zone: ZoneValue, diff: ZoneDiff): ZoneValue | null {
  const index = indexZone(zone);
  const removed = new Map(diff.removed.map((rrset) => [signedKey(rrset), rrset]));
  const kept: RRset[] = [];
  for (const rrset of iterateRRsets(zone, index)) {
    const key = signedKey(rrset);
    const gone = removed.get(key);
    if (gone === undefined) kept.push(rrset);
    else if (!sameRRset(gone, rrset)) return null;
    removed.delete(key);
  }
  if (removed.size > 0) return null;
  return zoneOfRRsets(zone.apex, [...kept, ...diff.added], zone.files[0]);
}

function sameRRset(a: RRset, b: RRset): boolean {
  if (a.ttl !== b.ttl || a.rdatas.length !== b.rdatas.length) return false;
  return a.rdatas.every((rdata, i) => sameOctets(rdata, b.rdatas[i]!));
}
