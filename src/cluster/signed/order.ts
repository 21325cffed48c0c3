// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether an offer is older than the zone that a server has. The offers of one control thread are
 * numbered. Those of another one are compared by what they are made of, since signers go their own pace.
 */
import { serialAdd, serialNewer } from "../../dns/zone/serial.ts";
import type { Cursor } from "./messages.ts";

/** What a version is made of. */
export interface Making {
  readonly serial: number;
  readonly step: number;
  readonly serialOffset: number;
}

/** The last offer that was taken for a zone. */
export interface Mark extends Cursor {
  readonly revision: number;
  /** Of its rows; null if it is not known, as after a start. */
  readonly version: number | null;
}

export interface Offered extends Mark, Making {
  /** The last revision that its sender has finished. */
  readonly settled: number;
}

/**
 * `inForce` is null if there is no signed version, or it says nothing. `rowStep` is that of the zone's keys
 * in the store, which begins again if the zone is deleted and made anew.
 */
export function isOlder(
  offer: Offered,
  mark: Mark,
  inForce: Making | null,
  rowStep: number,
): boolean {
  if (offer.life === mark.life) return offer.sequence < mark.sequence;
  const rows = offer.version ?? 0;
  if (rows < (mark.version ?? 0)) return true;
  if (offer.revision < mark.revision && !(inForce !== null && renews(offer, inForce))) return true;
  if (inForce === null) return false;
  if (offer.step < Math.min(inForce.step, rowStep)) return true;
  // A file or a primary may lower the serial, and a signer may be late with a renewal.
  const isAhead =
    offer.settled > mark.revision ||
    rows > (mark.version ?? rows) ||
    offer.serialOffset > inForce.serialOffset;
  return !isAhead && serialNewer(inForce.serial, offer.serial);
}

/** The same records with later signatures. A signer that has refused a revision still makes those. */
function renews(offer: Making, inForce: Making): boolean {
  const gain = offer.serialOffset - inForce.serialOffset;
  return gain > 0 && offer.serial === serialAdd(inForce.serial, gain);
}
