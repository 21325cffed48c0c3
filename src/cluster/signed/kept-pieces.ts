// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the pieces (segments of the table) of signed zones that were offered to other servers,
 * after the table has replaced them. So a slow server can finish the version that it has begun,
 * however often the zone changes meanwhile.
 *
 * Invariants
 *   K1  The table is held (its memory is not reused) only from one tick to the next, never for the
 *       length of a download. A piece that has left the table is copied if an offer still needs it.
 *   K2  An offer is kept for some seconds after it was last used, and longer if its download has
 *       been running for long.
 *   K3  The copies of a zone are limited in proportion to its size. Beyond that, the offers that
 *       would expire first are dropped.
 */

import { SEGMENT_DIGEST } from "../../base/layout/gen/table.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import {
  type Hold,
  type Publisher,
  releaseHold,
  takeHold,
} from "../../runtime/dataplane/publisher.ts";
import { segmentLength } from "../../serving/table/reader.ts";
import { findHeaderRef, readZoneHeader } from "../../serving/table/table-image.ts";
import { pieceKey, pieceRefs } from "../../serving/table/zone-pieces.ts";

/** How long an offer is kept after its last use (K2). */
const KEPT_MS = { min: 4000, max: 30_000 } as const;
/** The copies of a zone may take this many octets plus twice its size (K3). */
const SPARE_SIZE = 64 * 1024 * 1024;

export interface KeptPieces {
  /** Records that the version in force is offered under this sequence number. */
  offer(apex: string, sequence: number): void;
  /**
   * Returns a piece, which is valid only until the next `await`; null if it is gone. It also
   * extends the life of the offer `sequence`. `key` is the digest of the piece.
   */
  find(apex: string, sequence: number, key: string): Uint8Array | null;
  tick(): void;
}

interface Piece {
  /** A view of the table, or a copy. */
  octets: Uint8Array;
  /** How many times it occurs in the zone in force. */
  count: number;
  /**
   * The piece belongs to the offers with sequence numbers above `from`, up to and including `to`.
   * Each is the zone's last offer at the time: `from` when the piece entered the table, and `to`
   * when it left.
   */
  readonly from: number;
  to: number;
}

interface KeptZone {
  /**
   * The table offset of the zone header from which `keys` was read; 0 if the table lacks the zone.
   */
  header: number;
  /** The keys of the pieces in the table, by their offset (ref). */
  keys: Map<number, string>;
  /**
   * By key, which is the digest: the pieces in the table, and the copies of those that have left
   * it.
   */
  readonly pieces: Map<string, Piece>;
  /** Keys of the pieces that have left the table. */
  readonly left: Set<string>;
  /** Octets of the zone in force. */
  size: number;
  /** By sequence number: when each offer was first used, and when it expires. */
  readonly offers: Map<number, { readonly since: number; until: number }>;
  /** The highest sequence number that was offered. */
  last: number;
}

export function createKeptPieces(publisher: Publisher, now: () => number): KeptPieces {
  const zones = new Map<string, KeptZone>();
  // While it is set, the memory of replaced segments is not reused (K1).
  let hold: Hold | null = null;

  const touchOffer = (apex: string, sequence: number): KeptZone => {
    hold ??= takeHold(publisher);
    const zone = zones.get(apex) ?? newZone();
    zones.set(apex, zone);
    syncWithTable(publisher, apex, zone);

    const { since = now() } = zone.offers.get(sequence) ?? {};
    // An offer that has been in use for 2 s is kept for 4 + 4 × 2 s more (K2).
    const until = now() + Math.min(KEPT_MS.min + 4 * (now() - since), KEPT_MS.max);
    zone.offers.set(sequence, { since, until });
    zone.last = Math.max(zone.last, sequence);
    return zone;
  };

  return {
    offer: (apex, sequence) => void touchOffer(apex, sequence),
    find: (apex, sequence, key) => touchOffer(apex, sequence).pieces.get(key)?.octets ?? null,
    tick() {
      for (const [apex, zone] of zones) {
        for (const [sequence, { until }] of zone.offers)
          if (until < now()) zone.offers.delete(sequence);
        if (zone.offers.size === 0) zones.delete(apex);
        else {
          syncWithTable(publisher, apex, zone);
          prune(zone);
        }
      }

      // The hold is renewed. All pieces that have left the table are copied by now, so their memory
      // may be reused (K1).
      if (hold !== null) releaseHold(publisher, hold);
      hold = zones.size === 0 ? null : takeHold(publisher);
    },
  };
}

function newZone(): KeptZone {
  const lists = { keys: new Map(), pieces: new Map(), left: new Set<string>(), offers: new Map() };
  return { ...lists, header: 0, size: 0, last: 0 };
}

/**
 * Updates the pieces of a zone to its current version in the table, and copies those that have left
 * it (K1). No memory is reused during a hold, so equal refs are equal segments.
 */
function syncWithTable({ image }: Publisher, apex: string, zone: KeptZone): void {
  const { views } = image;
  const header = findHeaderRef(image, nameFromText(apex)!);
  if (header === zone.header) return;

  const { keys: previousKeys, pieces } = zone;
  zone.header = header;
  zone.keys = new Map();

  for (const ref of header === 0 ? [] : pieceRefs(readZoneHeader(views, header))) {
    const key = previousKeys.get(ref) ?? pieceKey(views.u8, ref + SEGMENT_DIGEST);
    zone.keys.set(ref, key);
    // The piece was there before. Deleting it leaves only the departed ones in `previousKeys`.
    if (previousKeys.delete(ref)) continue;

    const octets = views.u8.subarray(ref, ref + segmentLength(views, ref));
    const piece = pieces.get(key) ?? { octets, count: 0, from: zone.last, to: 0 };
    pieces.set(key, piece);
    piece.count += 1;
    zone.size += octets.length;
    zone.left.delete(key);
  }

  for (const key of previousKeys.values()) {
    const piece = pieces.get(key)!;
    piece.count -= 1;
    piece.to = zone.last;
    zone.size -= piece.octets.length;

    // If the zone no longer has the piece and no offer needs it, it is dropped. Otherwise it is
    // copied, because this place in the table will be reused. The zone may still have an equal
    // piece elsewhere (`count`).
    if (piece.count === 0 && !isOffered(zone, piece)) pieces.delete(key);
    else piece.octets = piece.octets.slice();
    if (piece.count === 0 && pieces.has(key)) zone.left.add(key);
  }
}

function isOffered({ offers }: KeptZone, { from, to }: Piece): boolean {
  return offers.keys().some((sequence) => sequence > from && sequence <= to);
}

/** Drops the copies that no offer needs, and then offers, until the copies fit the limit (K3). */
function prune(zone: KeptZone): void {
  const { pieces, offers, left } = zone;
  // Each round drops half of the offers. Without offers no copy is needed, so the loop ends.
  for (;;) {
    let size = 0;
    for (const key of left) {
      const piece = pieces.get(key)!;
      if (isOffered(zone, piece)) size += piece.octets.length;
      else for (const collection of [pieces, left]) collection.delete(key);
    }
    if (size <= 2 * zone.size + SPARE_SIZE) return;

    const byExpiry = [...offers].sort(([, a], [, b]) => a.until - b.until);
    for (const [sequence] of byExpiry.slice(0, Math.ceil(byExpiry.length / 2)))
      offers.delete(sequence);
  }
}
