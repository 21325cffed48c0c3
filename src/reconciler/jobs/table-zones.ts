// SPDX-License-Identifier: Apache-2.0
/**
 * Reads zones from the table for the jobs: the unsigned source for the compilers, and the zone as
 * it is served for signing.
 */

import { hash } from "node:crypto";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { isDigestOnly } from "../../serving/sign/windows.ts";
import { apexAt, forEachSlot } from "../../serving/table/find-zone.ts";
import { shardDigestsOf } from "../../serving/table/packed-zone.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import {
  allHeaders,
  factsAt,
  findHeaderRef,
  findZone,
  policiesAt,
  readZoneHeader,
  sourceOf,
  type TableImage,
} from "../../serving/table/table-image.ts";
import type { ZoneVersion } from "../compile/serials.ts";
import type { ZoneInForce } from "../compile/zone-source.ts";
import type { ControlCore } from "../core/state.ts";

export interface SignedTable {
  /** The zone as it is served. It may be a placeholder. */
  zoneOf(apex: string): ZoneInForce | null;
  /** How the zone is signed. Null for a zone that was never signed, even if it has got a ZONEMD. */
  factsOf(apex: string): SignedFacts | null;
  /** A fingerprint of the zone's records and signatures. It is "" for a missing zone or a placeholder. */
  fingerprintOf(apex: string): string;
  /** The zones that Azimuth has signed, by apex. */
  allSigned(): Map<string, SignedFacts>;
}

export function createSignedTable(getImage: () => TableImage): SignedTable {
  // Calls `extract` with the offset of the zone's header. Returns null if the table lacks the zone.
  const read = <T>(apex: string, extract: (image: TableImage, zone: number) => T): T | null => {
    const image = getImage();
    const name = nameFromText(apex);
    const zone = name === null ? 0 : findHeaderRef(image, name);
    return zone === 0 ? null : extract(image, zone);
  };

  return {
    zoneOf: (apex) =>
      read(apex, (image, zone) => ({
        views: image.views,
        header: readZoneHeader(image.views, zone),
        policies: policiesAt(image, zone),
      })),
    factsOf: (apex) => read(apex, ({ views }, zone) => readSignedFacts(views, zone)),
    fingerprintOf: (apex) => read(apex, computeFingerprint) ?? "",
    allSigned() {
      const { views, index } = getImage();
      const signed = new Map<string, SignedFacts>();
      const visit = (zone: number): void => {
        const facts = readSignedFacts(views, zone);
        if (facts !== null) signed.set(nameToText(apexAt(views, zone)), facts);
      };
      for (const { ref } of index) forEachSlot(views, ref, visit);
      return signed;
    },
  };
}

function readSignedFacts(views: TableImage["views"], zone: number): SignedFacts | null {
  const facts = factsAt(views, zone);
  return isDigestOnly(facts) ? null : facts;
}

const NO_OCTETS = new Uint8Array(0);

/** The numbers by which the zone refers to policies are left out, as they change only the header. */
function computeFingerprint({ views }: TableImage, zone: number): string {
  const { negativeSoa, shardDigests, denialDigests, signing } = readZoneHeader(views, zone);
  // Only a placeholder lacks the SOA for negative answers. No job builds upon one, so it counts as a missing zone.
  const isPlaceholder = negativeSoa.length === 0;
  if (isPlaceholder) return "";

  const digests = [shardDigests, denialDigests, signing?.source.shardDigests ?? NO_OCTETS];
  return hash("sha256", Buffer.concat(digests));
}

/** The unsigned form of the served zone. Null if the table lacks it, or another version waits. */
export function sourceInTable(
  image: TableImage,
  core: ControlCore,
  apex: string,
): ZoneInForce | null {
  // The cheap tests come first, because a start calls this twice for each zone.
  if (image.zoneCount === 0 || core.zones.get(apex)?.waiting !== null) return null;

  const name = nameFromText(apex);
  const entry = name === null ? null : findZone(image, name);
  if (entry === null) return null;

  const { views } = image;
  const header = sourceOf(readZoneHeader(views, entry.header.ref));
  return { views, header, policies: entry.policies };
}

/** The version that a new one is compared with: the waiting one, or else the one in force. */
export function findPreviousVersion(
  image: TableImage,
  core: ControlCore,
  apex: string,
): ZoneVersion | null {
  const latest = core.zones.get(apex)?.waiting ?? null;
  // Of a signed version, the unsigned source is compared.
  const waiting = latest?.signing?.source ?? latest;
  if (waiting !== null) return { serial: waiting.serial, digests: shardDigestsOf(waiting) };

  const zone = sourceInTable(image, core, apex);
  // A zone without a SOA is a placeholder, and has no serial.
  if (zone === null || zone.header.negativeSoa.length === 0) return null;
  return { serial: zone.header.serial, digests: zone.header.shardDigests };
}

/** Zones of the table that are not in `kept`. */
export function listZonesNotKept(image: TableImage, kept: ReadonlySet<string>): Uint8Array[] {
  const apexes = allHeaders(image).map((zone) => apexAt(image.views, zone).slice());
  return apexes.filter((apex) => !kept.has(nameToText(apex))).toArray();
}
