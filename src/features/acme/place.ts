// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the zone and the owner name for the TXT record of an ACME challenge, and the other
 * temporary records that must be added with it.
 *
 * Invariants
 *   P1  A CNAME is followed through the zones of this server, as certificate authorities follow it.
 *       So a zone that is signed elsewhere, whose records cannot change here, may point to one that
 *       can.
 *   P2  No other name loses its answers. If a name is answered only by a wildcard, a record below
 *       it makes the name exist, and the wildcard does not apply to it any more (RFC 4592 §2.2.1).
 *       So the records of the wildcard are copied to each name that begins to exist, and to a
 *       wildcard below it.
 *   P3  With `mayRead`, other zones count as absent. A name outside the caller's zones is denied,
 *       whether this server has it or not.
 */

import { Type } from "../../dns/protocol/iana.ts";
import {
  equalName,
  lowerName,
  nameFromText,
  nameToText,
  parentName,
} from "../../dns/protocol/names.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { sourceZone, type ZonePlace, zoneNode } from "../../serving/table/zone-records.ts";
import type { ChallengePlace } from "../../state/store/challenge-rows.ts";

export interface NoPlace {
  readonly refusal: string;
  /**
   * `unknown`: no zone of this server has the name. `denied`: the caller has no rights in any zone
   * that could have it (P3).
   */
  readonly outcome: "unknown" | "refused" | "denied";
}

/** The longest chain of CNAMEs that is followed. It also ends a loop. */
const CNAMES_MAX = 8;

const refuse = (refusal: string, outcome: NoPlace["outcome"] = "refused"): NoPlace => ({
  refusal,
  outcome,
});

/**
 * Follows the CNAMEs from `fqdn` in the table version `root`, and returns the place for the record,
 * or why there is none.
 */
export function placeChallenge(
  views: TableViews,
  root: number,
  fqdn: Uint8Array,
  mayRead: (zone: string) => boolean = () => true,
): ChallengePlace | NoPlace {
  let owner = lowerName(fqdn);
  for (let hopsLeft = CNAMES_MAX; hopsLeft > 0; hopsLeft -= 1) {
    const zone = findEnclosingZone(views, root, owner, mayRead);
    const name = nameToText(owner);
    if (zone === null) {
      const cnameNote = equalName(owner, lowerName(fqdn))
        ? ""
        : `${nameToText(fqdn)} leads by CNAME to ${name}, and `;
      // The test tells the two cases apart without revealing which zones exist (P3).
      if (!listNamesUpward(owner).some((above) => mayRead(nameToText(above))))
        return refuse(`${cnameNote}you have no rights in a zone that has ${name}`, "denied");
      return refuse(`${cnameNote}no zone of this server has ${name}`, "unknown");
    }

    const cname = zoneNode(views, zone, owner)?.rrsets.get(Type.CNAME);
    if (cname === undefined) return placeInZone(views, zone, owner);
    owner = lowerName(cname.rdatas[0]!);
  }
  return refuse(`${nameToText(fqdn)} leads through more than ${CNAMES_MAX} CNAMEs`);
}

function findEnclosingZone(
  views: TableViews,
  root: number,
  owner: Uint8Array,
  mayRead: (zone: string) => boolean,
): ZonePlace | null {
  for (const name of listNamesUpward(owner)) {
    const zone = sourceZone(views, root, name);
    if (zone !== null && mayRead(nameToText(name))) return zone;
  }
  return null;
}

/** Lists the name and all its ancestors, the root last. */
function listNamesUpward(name: Uint8Array | null): Uint8Array[] {
  return name === null ? [] : [name, ...listNamesUpward(parentName(name))];
}

/**
 * Returns the place for a record at `owner`, with the copies of a wildcard that it would otherwise
 * hide (P2).
 */
function placeInZone(
  views: TableViews,
  zone: ZonePlace,
  owner: Uint8Array,
): ChallengePlace | NoPlace {
  // Find the ancestors that do not exist yet, and the closest one that does (RFC 4592 §3.3.1).
  const missing: Uint8Array[] = [];
  let encloser: Uint8Array | null = null;
  for (let name = owner; !equalName(name, zone.apex); ) {
    name = parentName(name)!;
    const node = zoneNode(views, zone, name);
    if (node === null) missing.push(name);
    else encloser ??= name;
    const isCut = node?.rrsets.has(Type.NS) === true && !equalName(name, zone.apex);
    if (isCut)
      return refuse(`${nameToText(name)} is delegated to other servers: set the challenge there`);
  }

  // `beside` has the records that are added together with the TXT record.
  const place = { zone: nameToText(zone.apex), owner, beside: [] };
  if (missing.length === 0 || encloser === null) return place;

  const wildcardName = wildcardBelow(encloser);
  const wildcard = zoneNode(views, zone, wildcardName);
  if (wildcard === null) return place;

  if (wildcard.steered.length > 0) {
    const hidden = nameToText(missing.at(-1)!);
    return refuse(
      `a challenge below ${hidden} would stop that name from matching the steered wildcard ${nameToText(wildcardName)}: get a wildcard certificate instead`,
    );
  }

  // Example: `*.example.org` answers `a.example.org`, and the challenge is at
  // `_acme-challenge.a.example.org`. The records of the wildcard are copied to `a.example.org` and
  // `*.a.example.org`.
  const names = missing.flatMap((name) => [name, wildcardBelow(name)]);
  const copies = [...wildcard.rrsets.values()];
  return {
    ...place,
    beside: names.flatMap((name) => copies.map((rrset) => ({ ...rrset, owner: name }))),
  };
}

function wildcardBelow(name: Uint8Array): Uint8Array {
  return nameFromText("*", name)!;
}
