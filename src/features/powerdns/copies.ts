// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the memory that replies with large zones use. Each such reply keeps a copy of its zone
 * until it is sent, and reserves the zone's number of names for that time.
 */
import { nameFromText } from "../../dns/protocol/names.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { Refusal } from "../../runtime/powerdns/fields.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";

/**
 * A zone with up to this many names is not counted. A new zone has fewer, so the reply to its
 * creation is never refused.
 */
const SMALL_MAX = 60_000;
/**
 * The most names of all counted copies together. A single zone may exceed it if it is the only
 * copy.
 */
const HELD_MAX = 2_000_000;

let reservedNames = 0;

/** Returns the function that ends the reservation. Throws a Refusal if there is no room. */
export function reserveNames(count: number): () => void {
  let ownCount = count > SMALL_MAX ? count : 0;
  if (ownCount > 0 && reservedNames > 0 && reservedNames + ownCount > HELD_MAX) {
    throw new Refusal("Too many large zones are being read. Try again.", 503);
  }

  reservedNames += ownCount;
  return () => {
    reservedNames -= ownCount;
    ownCount = 0;
  };
}

/** Reserves room for a copy of the whole zone, like `reserveNames`. */
export function reserveCopy({ memory: { table, control } }: Host, apex: string): () => void {
  return reserveNames(
    sourceZone(table, currentRoot(control), nameFromText(apex)!)?.ownerCount ?? 0,
  );
}
