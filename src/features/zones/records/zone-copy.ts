// SPDX-License-Identifier: Apache-2.0
/** Reserves the memory for a reply that is sent from a copy of a whole zone. */
import { LARGE_NEED } from "../../../base/system/budget/admission.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import type { Memory } from "../../../runtime/dataplane/memory.ts";
import { awaitRoom } from "../../../runtime/http/reply-memory.ts";
import type { RouteRequest } from "../../../runtime/http/route.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { sourceZone } from "../../../serving/table/zone-records.ts";
import { measureZone } from "../../../serving/table/zone-volume.ts";

/** Resolves when the zone may be copied. Rejects with a refusal of the budget. */
export async function reserveZoneCopy(
  { table, control }: Pick<Memory, "table" | "control">,
  apex: string,
  request: Pick<RouteRequest, "memory">,
): Promise<void> {
  const header = sourceZone(table, currentRoot(control), nameFromText(apex)!);
  if (header !== null) await reserveZoneOctets(measureZone(table, header).octets, request);
}

export async function reserveZoneOctets(
  octets: number,
  request: Pick<RouteRequest, "memory">,
): Promise<void> {
  // A small zone does not wait for the downloads of large ones.
  await request.memory?.reserve(octets, octets < LARGE_NEED ? "small zone" : "large zone");
  await awaitRoom(octets);
}
