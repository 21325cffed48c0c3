// SPDX-License-Identifier: Apache-2.0
/**
 * Gives the review of a zone what it needs to know about the child zones on this server: which
 * names they cover, and whether a DS record matches their keys.
 */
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

/** The offset of the key tag in RRSIG RDATA (RFC 4034 §3.1). */
const RRSIG_TAG_AT = 16;
/** The offset of the digest type in DS RDATA (RFC 4034 §5.1). */
const DS_DIGEST_TYPE_AT = 3;

export interface Children {
  /** Whether this server has a zone of this name. */
  isZone(name: Uint8Array): boolean;
  /** Whether a child zone answers for this name, regardless of the parent's records. */
  has(owner: Uint8Array): boolean;
  /** Whether validators reject the zone of this name if its parent has these DS records. */
  isBogus(child: Uint8Array, ds: readonly Uint8Array[]): boolean;
}

/** `root` returns the root of the table in force, or 0 if there is none. */
export function createChildZoneView(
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
      const usableDs = ds.filter((rdata) => rdata[DS_DIGEST_TYPE_AT]! in DS_HASHES);
      const zone = usableDs.length > 0 && isZone(child) ? servedZone(views, root(), child) : null;
      const apexNode = zone && zoneNode(views, zone, child);
      if (!apexNode?.rrsets.has(Type.SOA)) return false;

      const matchesKey = (rdata: Uint8Array, key: Uint8Array): boolean =>
        sameOctets(rdata, dsRdata(child, key, rdata[DS_DIGEST_TYPE_AT] as DigestType, digest));
      const signatures = apexNode.signatures.filter((set) => coveredBy(set) === Type.DNSKEY);
      const tags = signatures.flatMap(({ rdatas }) =>
        rdatas.map((rdata) => get16(rdata, RRSIG_TAG_AT)),
      );
      // Only a key that signs the DNSKEY RRset counts. A DS for another key, such as a ZSK, is
      // useless.
      const keys = (apexNode.rrsets.get(Type.DNSKEY)?.rdatas ?? []).filter((key) =>
        tags.includes(keyTag(key)),
      );
      return !usableDs.some((rdata) => keys.some((key) => matchesKey(rdata, key)));
    },
  };
}

/** Returns a view without the zones for which `isShown` is false. */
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
