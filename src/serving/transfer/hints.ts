// SPDX-License-Identifier: Apache-2.0
/**
 * Fills in automatic address hints for a transfer. Other servers cannot do it for each answer, so
 * the hints get the addresses that the transfer itself has for their target, static or flattened.
 *
 * The rules are those for answers (src/serving/answer/hints.ts): without an address there is no parameter,
 * and the lowest TTL counts.
 */
import { lookUp, type PackedMap } from "../../base/common/packed-map.ts";
import { NODE_FLAG_CUT, NODE_FLAG_OCCLUDED } from "../../base/layout/gen/enums.ts";
import { fillHints } from "../../dns/protocol/fill-hints.ts";
import { isSubdomain, lowerName, nameToText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { TableViews } from "../table/reader.ts";
import { type ZonePlace, zoneNode } from "../table/zone-records.ts";

/** The static RRsets that a transfer sends in the place of steered ones, by owner. */
export type Flattened = PackedMap<readonly Omit<RRset, "owner">[]>;

/**
 * An SVCB or HTTPS RRset with its `auto` hints filled in. Steered targets take their addresses from
 * `flattened`.
 */
export function fillHintsForTransfer(
  views: TableViews,
  zone: ZonePlace,
  rrset: RRset,
  flattened: Flattened,
): RRset {
  let { ttl } = rrset;
  const findAddresses = (target: Uint8Array, type: number): RRset | null => {
    if (!isSubdomain(target, zone.apex)) return null;
    const flat = lookUp(flattened, nameToText(lowerName(target)))?.find(
      (candidate) => candidate.type === type,
    );
    if (flat !== undefined) return { ...flat, owner: target };
    const node = zoneNode(views, zone, target);
    if (node === null || (node.flags & (NODE_FLAG_CUT | NODE_FLAG_OCCLUDED)) !== 0) return null;
    return node.rrsets.get(type) ?? null;
  };

  const rdatas = rrset.rdatas.map((rdata) =>
    fillHints(rrset.owner, rdata, (target, type) => {
      const addresses = findAddresses(target, type);
      ttl = Math.min(ttl, addresses?.ttl ?? ttl);
      return addresses?.rdatas ?? null;
    }),
  );
  return { ...rrset, ttl, rdatas };
}
