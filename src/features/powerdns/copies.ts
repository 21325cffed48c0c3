// SPDX-License-Identifier: Apache-2.0
/** Limits the memory of replies with large zones: each has a copy of its zone until it is sent. */
import { nameFromText } from "../../dns/protocol/names.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { Refusal } from "../../runtime/powerdns/fields.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";

/** Names of a zone that is not counted. A new zone has fewer, so the reply to its creation passes. */
const SMALL_MAX = 60_000;
/** Names of all other copies. A single zone may have more. */
const HELD_MAX = 2_000_000;

let held = 0;

/** Returns the function that ends the reservation. Throws a Refusal if there is no room. */
export function reserveNames(count: number): () => void {
  let own = count > SMALL_MAX ? count : 0;
  if (own > 0 && held > 0 && held + own > HELD_MAX) {
    throw new Refusal("Too many large zones are being read. Try again.", 503);
  }
  held += own;
  return () => {
    held -= own;
    own = 0;
  };
}

export function reserveCopy({ memory: { table, control } }: Host, apex: string): () => void {
  return reserveNames(
    sourceZone(table, currentRoot(control), nameFromText(apex)!)?.ownerCount ?? 0,
  );
}
