// SPDX-License-Identifier: Apache-2.0
/**
 * Checks, before a zone is created or signed, whether it fits into the table: the shared memory
 * from which queries are answered.
 */

import { nameFromText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { sourceAt } from "../../serving/table/find-zone.ts";
import {
  describeShortage,
  estimateNewZone,
  estimateSigning,
  measureRoom,
} from "../../serving/table/room.ts";
import { findHeaderRef } from "../../serving/table/table-image.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";

/**
 * Returns a description of the missing room, or null if the zone fits. `sets` are the records of a
 * new primary.
 */
export function findZoneShortage(
  { loop }: Pick<Host, "loop">,
  before: Zone | undefined,
  { zone, sets = [] }: { readonly zone: Zone | undefined; readonly sets?: readonly RRset[] },
): string | null {
  if (zone === undefined) return null;

  const { image } = loop.publisher;
  const apex = nameFromText(zone.apex)!;
  const room = measureRoom(image);
  if (before === undefined)
    return describeShortage(room, estimateNewZone(sets, apex, isToBeSigned(zone)));

  const header = findHeaderRef(image, apex);
  const beginsSigning = isToBeSigned(zone) && !isToBeSigned(before);
  if (!beginsSigning || header === 0 || sourceAt(image.views, header) !== 0) return null;
  return describeShortage(room, estimateSigning(image.views, header, apex));
}
