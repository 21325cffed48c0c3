// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a zone file that validators would reject from replacing a signed version that they accept.
 * Without such a version the file is served: it is no worse, and other resolvers need its answers.
 * A secondary always follows its primary.
 */
import { type Fault, type FaultKey, fault, hasError } from "../../base/common/faults.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { readApexValidity } from "../../serving/table/apex-validity.ts";
import { isSignedAt } from "../../serving/table/find-zone.ts";
import { findHeaderRef, readZoneHeader, type TableImage } from "../../serving/table/table-image.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";

export interface ValidVersion {
  /** UNIX time. */
  readonly untilSecs: number;
  /** False if Azimuth signs the zone, or its `dnssec` says that the signatures of the file may end. */
  readonly needsSignedFile: boolean;
}

const BOGUS_KEYS: ReadonlySet<FaultKey> = new Set([
  "ZONE_RRSIG_MISSING",
  "ZONE_RRSIG_EXPIRED",
  "ZONE_RRSIG_EARLY",
  "ZONE_DENIAL_MISSING",
  "ZONE_DENIAL_BROKEN",
]);

const makesBogus = ({ key }: Fault): boolean => BOGUS_KEYS.has(key);

/** Null unless the served version is valid, and the zone's next file may bring its own signatures. */
export function findValidVersion(
  core: Pick<CoreView, "zones">,
  image: TableImage,
  zone: Zone,
  nowSecs: number,
): ValidVersion | null {
  // The cheap tests come first, because a start calls this for each zone.
  if (image.zoneCount === 0 || !hasOwnFile(zone)) return null;
  const ref = findHeaderRef(image, nameFromText(zone.apex)!);
  if (ref === 0 || !isSignedAt(image.views, ref)) return null;

  const header = readZoneHeader(image.views, ref);
  // Only a zone that Azimuth has signed has windows of signature validity.
  const isSignedHere = Boolean(header.signing?.facts.windows.length);
  const staysSignedHere = isSignedHere && typeof zone.dnssec === "object";
  if (staysSignedHere) return null;

  // After an error the findings are those of a refused file, and not of the served version.
  const faults = core.zones.get(zone.apex)?.faults ?? [];
  const isServedBogus = faults.some(makesBogus) && !hasError(faults);
  if (isServedBogus) return null;

  const { inception, expiration } = readApexValidity(image.views, header);
  if (nowSecs < inception || nowSecs >= expiration) return null;
  return { untilSecs: expiration, needsSignedFile: !isSignedHere && zone.dnssec === undefined };
}

/** `faults` are the findings of the new file, with those about the dates of its signatures. */
export function refuseBogusFile(
  { apex, file }: Pick<Zone, "apex" | "file">,
  { needsSignedFile }: ValidVersion,
  isSigned: boolean,
  faults: readonly Fault[],
): Fault | null {
  const refuse = (cause: string, place = { file, line: 0, column: 0 }): Fault =>
    fault("ZONE_BOGUS", place, `validators would reject the new version of ${apex}: ${cause}`);

  if (!isSigned) {
    const cause = "it is not signed. If the parent has no DS for it, set `dnssec: off`";
    return needsSignedFile ? refuse(cause) : null;
  }
  const finding = faults.find(makesBogus);
  return finding ? refuse(finding.detail, finding.place) : null;
}
