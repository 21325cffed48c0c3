// SPDX-License-Identifier: Apache-2.0
/** What a server without keys asks for, and what it gets. The same over all kinds of connections. */
import type { Fault } from "../../base/common/faults.ts";
import type { ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
import type { Outline } from "../../serving/table/zone-pieces.ts";

/** A place in the changes of one control thread. */
export interface Cursor {
  /** Random; a new one for each control thread. */
  readonly life: string;
  readonly sequence: number;
}

export const FIRST_CURSOR: Cursor = { life: "", sequence: 0 };

/** How far a server has come with revisions, and with the store. */
export interface Stamp {
  readonly revision: number;
  readonly version: number;
}

/** Is answered with an `OfferPage` as soon as the sequence has passed the cursor. */
export interface OffersQuestion {
  readonly kind: "zone-offers";
  readonly after: Cursor;
}

/** The sequence rises so often even without news. So a relay cannot withhold news unnoticed. Milliseconds. */
export const OFFERS_WAIT_MS = 10_000;

/**
 * Is answered with the pieces in this order, as far as there is room: the last one may be cut. One that the
 * server has no more is null.
 */
export interface PiecesQuestion {
  readonly kind: "zone-pieces";
  /** `sequence` is that of the offer. `digests`: one behind the other. */
  readonly zones: readonly {
    readonly apex: string;
    readonly sequence: number;
    readonly digests: Uint8Array;
  }[];
  /** So many octets of the first piece have come before. */
  readonly at: number;
}

export type PiecesAnswer = readonly (Uint8Array | null)[];

/** Has the zone offered again with its basis, which a signer finds only when it is needed. */
export interface BasisQuestion {
  readonly kind: "zone-basis";
  readonly apex: string;
}

export type ZonesQuestion = OffersQuestion | PiecesQuestion | BasisQuestion;

export type AskZones = (question: ZonesQuestion) => Promise<unknown>;

/** Control thread → cluster thread. `turn`: another server is to be asked from now on. */
export type OwnQuestion = ZonesQuestion | { readonly kind: "turn" };

/** The zones that have changed after a cursor; all of them after that of another life. */
export interface OfferPage {
  readonly format: number;
  /** As it was asked for, so that a relay cannot pass one page off as another. */
  readonly after: Cursor;
  readonly next: Cursor;
  readonly offers: readonly Offer[];
  /** The latest revision that its zones may be of. */
  readonly revision: number;
  /** With this page, all zones are as of this stamp at least. Null if more pages follow. */
  readonly settled: Stamp | null;
  /** Why the server has no new versions itself; "" if it signs or gets them. */
  readonly trouble: string;
}

export interface Offer {
  readonly apex: string;
  readonly sequence: number;
  /** Null if the server has no signed version. */
  readonly outline: Outline | null;
  /** An `OfferStatus` in JSON, which leaves out what is undefined. */
  readonly status: string;
}

export interface OfferStatus {
  readonly basis?: ZoneBasis | undefined;
  /** Of its last compilation. */
  readonly faults: readonly Fault[];
  /** Why it is not signed as it is wanted. */
  readonly signingFault?: Fault | undefined;
  /** Why its latest rows are not served. */
  readonly lag?: string | undefined;
}
