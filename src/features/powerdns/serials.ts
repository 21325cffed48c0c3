// SPDX-License-Identifier: Apache-2.0
/**
 * The serial that `soa_edit_api` gives a zone. Secondaries ignore a zone whose serial is older than theirs
 * (RFC 1982), so a zone that a tool moves here must count as it did on PowerDNS.
 */

import { serialNewer } from "../../dns/zone/serial.ts";
import { nextCount } from "../../state/store/transaction.ts";
import type { ZoneProperties } from "../zones/resource.ts";

type Attributes = ZoneProperties["attributes"];

/** The least serial at this time; 0 if the zone only counts. Days are those of UTC, as on all servers. */
function floorOf({ soa_edit_api: own = "", soa_edit: other }: Attributes, now: Date): number {
  const rule = own.startsWith("SOA-EDIT") ? other : own;
  if (rule === "EPOCH" || rule === "INCEPTION-EPOCH") return Math.floor(now.getTime() / 1000);
  const isDate = rule === "DEFAULT" || rule === "INCEPTION-INCREMENT";
  return isDate ? Number(`${now.toISOString().slice(0, 10).replaceAll("-", "")}01`) : 0;
}

/** Of a new zone whose request has the serial `given`. */
export function firstSerial(attributes: Attributes, given: number, now: Date): number {
  if (attributes["soa_edit_api"] === undefined) return given;
  return Math.max(floorOf(attributes, now), nextCount(given));
}

/** The serial that a change has to pass; null if the next one will do. */
export function serialToPass(attributes: Attributes, serial: number, now: Date): number | null {
  const floor = floorOf(attributes, now);
  return floor > serial + 1 && serialNewer(floor, serial) ? floor - 1 : null;
}
