// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether the offer of a signed zone is older than the version that this server already
 * has. Offers from the same run of a control thread are compared by sequence number. Others are
 * compared by their inputs (revision, rows, keys and serial), since each signer works at its own
 * pace. A run is identified by `life`, and its offers are numbered by `sequence`. A *renewal* is a
 * signed version with the same records and fresher signatures; each one raises `serialOffset`.
 */
import { serialNewer } from "../../dns/zone/serial.ts";
import type { Cursor } from "./messages.ts";

/**
 * The inputs of a signed version: its SOA serial, the step of its key rollover, and how much
 * signing has added to the serial.
 */
export interface VersionInputs {
  readonly serial: number;
  readonly step: number;
  readonly serialOffset: number;
}

/** The last offer that was accepted for a zone. */
export interface Mark extends Cursor {
  /** The latest revision that the zone may come from; its sender may still have been loading it. */
  readonly revision: number;
  /** The store version of its rows; null if unknown, as after a start. */
  readonly version: number | null;
}

export interface Offered extends Mark, VersionInputs {
  /**
   * The last revision that its sender has finished loading. The zone comes from a revision between
   * `settled` and `revision`.
   */
  readonly settled: number;
}

/**
 * An offer from another run is older in five cases:
 *   1. It has older rows of the store.
 *   2. It has an older revision, and is no renewal.
 *   3. It has an earlier step of the key rollover than both the served zone and the store.
 *   4. It may be of an older revision, and its zone has a lower serial before signing. The served serial
 *      proves nothing here, since renewals raise it also for old records.
 *   5. It has a lower serial, and none of its inputs is known to be newer.
 *
 * `inForce` is null if no signed version is served, or if it cannot be trusted. `rowStep` is the
 * step of the zone's keys in the store, which restarts if the zone is deleted and created again.
 */
export function isOlder(
  offer: Offered,
  mark: Mark,
  inForce: VersionInputs | null,
  rowStep: number,
): boolean {
  if (offer.life === mark.life) return offer.sequence < mark.sequence;

  const rowsVersion = offer.version ?? 0;
  if (rowsVersion < (mark.version ?? 0)) return true;
  const isRenewal = (): boolean => inForce !== null && renews(offer, inForce);
  if (offer.revision < mark.revision && !isRenewal()) return true;

  if (inForce === null) return false;
  if (offer.step < Math.min(inForce.step, rowStep)) return true;
  if (offer.settled < mark.revision && serialNewer(sourceSerial(inForce), sourceSerial(offer)))
    return true;

  // A newer revision or newer rows may lower the serial, by a zone file or a primary. Rows count as
  // newer only if the mark's version is known. A higher `serialOffset` shows a later renewal.
  const isAhead =
    offer.settled > mark.revision ||
    rowsVersion > (mark.version ?? rowsVersion) ||
    offer.serialOffset > inForce.serialOffset;
  return !isAhead && serialNewer(inForce.serial, offer.serial);
}

/**
 * True if the offer has the same records with fresher signatures. A signer that has refused a
 * revision still makes those.
 */
function renews(offer: VersionInputs, inForce: VersionInputs): boolean {
  return offer.serialOffset > inForce.serialOffset && sourceSerial(offer) === sourceSerial(inForce);
}

const sourceSerial = ({ serial, serialOffset }: VersionInputs): number =>
  (serial - serialOffset) >>> 0;
