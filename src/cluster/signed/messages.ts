// SPDX-License-Identifier: Apache-2.0
/**
 * The messages with which a server without private keys fetches signed zones from another server.
 * It first polls for "offers", which describe the current version of each changed zone. An offer's
 * "outline" lists the digests of the zone's "pieces", its segments of the table. The server then
 * requests the pieces that it lacks. The messages are the same on all kinds of connections.
 */
import type { Fault } from "../../base/common/faults.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import type { Outline } from "../../serving/table/zone-pieces.ts";

/** A position in the list of changes that one run of a control thread has numbered. */
export interface Cursor {
  /** The run id: random, and new for each start of the control thread. */
  readonly life: string;
  readonly sequence: number;
}

export const FIRST_CURSOR: Cursor = { life: "", sequence: 0 };

export interface Stamp {
  readonly revision: number;
  readonly version: number;
}

/** A long poll. The reply is an `OfferPage`, sent as soon as the sequence has passed the cursor. */
export interface OffersQuestion {
  readonly kind: "zone-offers";
  readonly after: Cursor;
}

/**
 * The sequence advances at this interval even without changes, so a relay cannot withhold changes
 * unnoticed.
 */
export const OFFERS_WAIT_MS = 10_000;

/**
 * The reply has the pieces in this order, as many as fit; the last one may be incomplete. A piece
 * that the server no longer has is null.
 */
export interface PiecesQuestion {
  readonly kind: "zone-pieces";
  /** `sequence` is that of the offer, and `digests` are those of the pieces, concatenated. */
  readonly zones: readonly {
    readonly apex: string;
    readonly sequence: number;
    readonly digests: Uint8Array;
  }[];
  /** The number of octets of the first piece that were already received. */
  readonly at: number;
}

export type PiecesAnswer = readonly (Uint8Array | null)[];

/**
 * Asks for a new offer of the zone that includes its basis: the file and the version of the store
 * that it is served from. Changes are prepared against the basis. A signer computes it only on
 * demand.
 */
export interface BasisQuestion {
  readonly kind: "zone-basis";
  readonly apex: string;
}

export type ZonesQuestion = OffersQuestion | PiecesQuestion | BasisQuestion;

export type AskZones = (question: ZonesQuestion) => Promise<unknown>;

/** Control thread → cluster thread. `turn` means: switch to another source. */
export type OwnQuestion = ZonesQuestion | { readonly kind: "turn" };

/** The zones that have changed after a cursor; all zones if the cursor is from another run. */
export interface OfferPage {
  /** The cursor of the request, so that a relay cannot pass one page off as another. */
  readonly after: Cursor;
  /** The cursor for the next request. */
  readonly next: Cursor;
  readonly offers: readonly Offer[];
  /** The latest revision that its zones may come from. The sender may still be loading it. */
  readonly revision: number;
  /** With this page, all zones have reached at least this stamp. Null if more pages follow. */
  readonly settled: Stamp | null;
  /** Why the server itself gets no new versions; "" if it signs or receives them. */
  readonly trouble: string;
}

export interface Offer {
  readonly apex: string;
  /** The position of the zone's last change in the sender's list. */
  readonly sequence: number;
  /** Null if the server has no signed version. */
  readonly outline: Outline | null;
  /** An `OfferStatus` in JSON, which leaves out what is undefined. */
  readonly status: string;
}

export interface OfferStatus {
  readonly basis?: ZoneBasis | undefined;
  /** The faults of the zone's last compilation. */
  readonly faults: readonly Fault[];
  /** Why the zone is not signed as configured. */
  readonly signingFault?: Fault | undefined;
  /** Why its latest rows are not served. */
  readonly lag?: string | undefined;
}
