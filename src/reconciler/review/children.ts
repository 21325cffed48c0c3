// SPDX-License-Identifier: Apache-2.0
/** What the review of a zone needs to know of the zones below it on this server. */
import { sameOctets } from "../../base/common/octets.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { parentName } from "../../dns/protocol/names.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import { coveredBy } from "../../dns/zone/records.ts";
import {
  type Digest,
  type DigestType,
  DS_HASHES,
  dsRdata,
  keyTag,
} from "../../serving/sign/key-records.ts";
import { findZoneHeader } from "../../serving/table/find-zone.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { servedZone, zoneNode } from "../../serving/table/zone-records.ts";

/** RFC 4034 §3.1 */
const RRSIG_TAG_AT = 16;

export interface Children {
  /** Whether this server has a zone of this name. */
  isZone(name: Uint8Array): boolean;
  /** One of them answers for the name, whatever the parent has. */
  has(owner: Uint8Array): boolean;
  /** Whether validators reject the zone of this name if its parent has these DS records. */
  isBogus(child: Uint8Array, ds: readonly Uint8Array[]): boolean;
}

/** `root` gives that of the table in force, 0 for none. */
export function childrenOf(
  views: TableViews,
  root: () => number,
  apex: Uint8Array,
  digest: Digest,
): Children {
  const isZone = (name: Uint8Array): boolean =>
    root() !== 0 && findZoneHeader(views, root(), name) !== 0;
  return {
    isZone,
    has: (owner) => isInChild(owner, apex, isZone),
    isBogus(child, ds) {
      // Validators ignore the digests that they do not know (RFC 6840 §5.2).
      const known = ds.filter((one) => one[3]! in DS_HASHES);
      const zone = known.length > 0 && isZone(child) ? servedZone(views, root(), child) : null;
      const top = zone && zoneNode(views, zone, child);
      if (!top?.rrsets.has(Type.SOA)) return false;
      const fits = (one: Uint8Array, key: Uint8Array): boolean =>
        sameOctets(one, dsRdata(child, key, one[3] as DigestType, digest));
      const signatures = top.signatures.filter((set) => coveredBy(set) === Type.DNSKEY);
      const tags = signatures.flatMap(({ rdatas }) =>
        rdatas.map((one) => get16(one, RRSIG_TAG_AT)),
      );
      // The DS of another key, such as a ZSK, is of no use.
      const keys = (top.rrsets.get(Type.DNSKEY)?.rdatas ?? []).filter((key) =>
        tags.includes(keyTag(key)),
      );
      return !known.some((one) => keys.some((key) => fits(one, key)));
    },
  };
}

/** Without the zones that fail `isShown`. */
export function filterChildren(
  children: Children,
  apex: Uint8Array,
  isShown: (apex: Uint8Array) => boolean,
): Children {
  const isZone = (name: Uint8Array): boolean => children.isZone(name) && isShown(name);
  return {
    isZone,
    has: (owner) => isInChild(owner, apex, isZone),
    isBogus: (child, ds) => isZone(child) && children.isBogus(child, ds),
  };
}

function isInChild(owner: Uint8Array, apex: Uint8Array, isZone: Children["isZone"]): boolean {
  for (let name = owner; name.length > apex.length; name = parentName(name)!)
    if (isZone(name)) return true;
  return false;
}
