// SPDX-License-Identifier: Apache-2.0
/**
 * Computes serials by the rules of the PowerDNS option `soa_edit_api`, such as the date or the UNIX
 * time. Secondaries ignore a zone whose serial is older than theirs (RFC 1982), so a zone that a
 * tool moves here must go on counting as it did on PowerDNS.
 */

import { serialNewer } from "../../dns/zone/serial.ts";
import { nextCount } from "../../state/store/transaction.ts";
import type { ZoneProperties } from "../zones/resource.ts";

type Attributes = ZoneProperties["attributes"];

/**
 * Returns the lowest serial that the zone's rule allows at this time, or 0 if the serial is only
 * incremented. Dates are in UTC, so that all servers agree.
 */
function computeSerialFloor(
  { soa_edit_api: apiRule = "", soa_edit: generalRule }: Attributes,
  now: Date,
): number {
  const rule = apiRule.startsWith("SOA-EDIT") ? generalRule : apiRule;
  if (rule === "EPOCH" || rule === "INCEPTION-EPOCH") return Math.floor(now.getTime() / 1000);
  const isDate = rule === "DEFAULT" || rule === "INCEPTION-INCREMENT";
  return isDate ? Number(`${now.toISOString().slice(0, 10).replaceAll("-", "")}01`) : 0;
}

/** Returns the serial of a new zone whose request has the serial `given`. */
export function chooseFirstApiSerial(attributes: Attributes, given: number, now: Date): number {
  if (attributes["soa_edit_api"] === undefined) return given;
  return Math.max(computeSerialFloor(attributes, now), nextCount(given));
}

/** Returns the serial that the next change must exceed, or null if an increment is enough. */
export function findSerialToExceed(
  attributes: Attributes,
  serial: number,
  now: Date,
): number | null {
  const floor = computeSerialFloor(attributes, now);
  return floor > serial + 1 && serialNewer(floor, serial) ? floor - 1 : null;
}
