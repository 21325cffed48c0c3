// SPDX-License-Identifier: Apache-2.0
/** Dumps an expired secondary. The table has none of its records, and its primary may be gone for good. */

import { estimateScan } from "../../../base/system/budget/estimates.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { generateWireLines, readWireZone } from "../../../dns/zone/wire-zone.ts";
import type { RouteRequest } from "../../../runtime/http/route.ts";
import { peekSavedZone, readSavedVersion } from "../../../state/store/saved-zones.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import { reserveZoneOctets } from "./zone-copy.ts";

/** Returns the saved version as the lines of a master file; null if there is none. */
export async function dumpExpiredZone(
  { apex, file }: Zone,
  request: Pick<RouteRequest, "memory">,
): Promise<Iterable<string> | null> {
  const saved = peekSavedZone(file);
  if (saved === null) return null;

  await reserveZoneOctets(estimateScan(saved.size), request);
  const version = readSavedVersion(file);
  const zone = version && readWireZone(version.wire, { apex: nameFromText(apex)!, file });
  return zone && generateWireLines(zone);
}
