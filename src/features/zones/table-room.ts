// SPDX-License-Identifier: Apache-2.0
/** Finds before a zone is created or signed whether the table has room for it. */

import { nameFromText } from "../../dns/names.ts";
import { isToBeSigned } from "../../resource/signing.ts";
import type { Zone } from "../../resource/types.ts";
import type { Host } from "../../service-host/service.ts";
import { sourceAt } from "../../table/find-zone.ts";
import {
  describeShortage,
  estimateNewZone,
  estimateSigning,
  measureRoom,
} from "../../table/room.ts";
import { headerOf } from "../../table/table-image.ts";
import type { RRset } from "../../zone/records.ts";

/** `sets` are the records of a new primary. Null if the zone fits. */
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

  const header = headerOf(image, apex);
  const beginsSigning = isToBeSigned(zone) && !isToBeSigned(before);
  if (!beginsSigning || header === 0 || sourceAt(image.views, header) !== 0) return null;
  return describeShortage(room, estimateSigning(image.views, header, apex));
}
