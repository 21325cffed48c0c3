// SPDX-License-Identifier: Apache-2.0
/**
 * The pieces of offered versions, while the table moves on. A slow server can finish the version that it
 * has begun, however often the zone changes meanwhile.
 *
 * Invariants
 *   K1  The table is held from one tick to the next, and never for another server. A piece that has left it
 *       is copied if an offer still needs it.
 *   K2  An offer is kept for some seconds after it was last used, and longer if its use has lasted long.
 *   K3  The copies of a zone are limited by its size. Beyond that the offers go that would end first.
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
import { headerOf, readZoneHeader } from "../../serving/table/table-image.ts";
import { pieceKey, pieceRefs } from "../../serving/table/zone-pieces.ts";

/** K2. Milliseconds. */
const KEPT_MS = { min: 4000, max: 30_000 } as const;
/** K3: octets beyond twice the size of the zone. */
const SPARE_SIZE = 64 * 1024 * 1024;

export interface KeptPieces {
  /** The version in force is offered under this number. */
  offer(apex: string, sequence: number): void;
  /** Valid for this turn. Null if the piece is gone. */
  find(apex: string, sequence: number, key: string): Uint8Array | null;
  tick(): void;
}

interface Piece {
  /** A view of the table, or a copy. */
  octets: Uint8Array;
  /** How often the zone in force has it. */
  count: number;
  /** It is in the offers after `from`, up to `to`. */
  readonly from: number;
  to: number;
}

interface KeptZone {
  /** Where the header was that `keys` are of. */
  header: number;
  /** Of the pieces in the table, by ref. */
  keys: Map<number, string>;
  readonly pieces: Map<string, Piece>;
  /** Keys of the pieces that have left the table. */
  readonly left: Set<string>;
  size: number;
  /** By sequence. */
  readonly offers: Map<number, { readonly since: number; until: number }>;
  last: number;
}

export function createKeptPieces(publisher: Publisher, now: () => number): KeptPieces {
  const zones = new Map<string, KeptZone>();
  let hold: Hold | null = null;
  const use = (apex: string, sequence: number): KeptZone => {
    hold ??= takeHold(publisher);
    const zone = zones.get(apex) ?? newZone();
    zones.set(apex, zone);
    follow(publisher, apex, zone);
    const { since = now() } = zone.offers.get(sequence) ?? {};
    const until = now() + Math.min(KEPT_MS.min + 4 * (now() - since), KEPT_MS.max);
    zone.offers.set(sequence, { since, until });
    zone.last = Math.max(zone.last, sequence);
    return zone;
  };
  return {
    offer: (apex, sequence) => void use(apex, sequence),
    find: (apex, sequence, key) => use(apex, sequence).pieces.get(key)?.octets ?? null,
    tick() {
      for (const [apex, zone] of zones) {
        for (const [sequence, { until }] of zone.offers)
          if (until < now()) zone.offers.delete(sequence);
        if (zone.offers.size === 0) zones.delete(apex);
        else {
          follow(publisher, apex, zone);
          prune(zone);
        }
      }
      if (hold !== null) releaseHold(publisher, hold);
      hold = zones.size === 0 ? null : takeHold(publisher);
    },
  };
}

function newZone(): KeptZone {
  const lists = { keys: new Map(), pieces: new Map(), left: new Set<string>(), offers: new Map() };
  return { ...lists, header: 0, size: 0, last: 0 };
}

/** K1. No place is used again during a hold, so equal refs are equal segments. */
function follow({ image }: Publisher, apex: string, zone: KeptZone): void {
  const { views } = image;
  const header = headerOf(image, nameFromText(apex)!);
  if (header === zone.header) return;
  const { keys: before, pieces } = zone;
  zone.header = header;
  zone.keys = new Map();
  for (const ref of header === 0 ? [] : pieceRefs(readZoneHeader(views, header))) {
    const key = before.get(ref) ?? pieceKey(views.u8, ref + SEGMENT_DIGEST);
    zone.keys.set(ref, key);
    if (before.delete(ref)) continue;
    const octets = views.u8.subarray(ref, ref + segmentLength(views, ref));
    const piece = pieces.get(key) ?? { octets, count: 0, from: zone.last, to: 0 };
    pieces.set(key, piece);
    piece.count += 1;
    zone.size += octets.length;
    zone.left.delete(key);
  }
  for (const key of before.values()) {
    const piece = pieces.get(key)!;
    piece.count -= 1;
    piece.to = zone.last;
    zone.size -= piece.octets.length;
    if (piece.count === 0 && !isOffered(zone, piece)) pieces.delete(key);
    else piece.octets = piece.octets.slice();
    if (piece.count === 0 && pieces.has(key)) zone.left.add(key);
  }
}

function isOffered({ offers }: KeptZone, { from, to }: Piece): boolean {
  return offers.keys().some((sequence) => sequence > from && sequence <= to);
}

/** K3 */
function prune(zone: KeptZone): void {
  const { pieces, offers, left } = zone;
  for (;;) {
    let size = 0;
    for (const key of left) {
      const piece = pieces.get(key)!;
      if (isOffered(zone, piece)) size += piece.octets.length;
      else for (const list of [pieces, left]) list.delete(key);
    }
    if (size <= 2 * zone.size + SPARE_SIZE) return;
    const byEnd = [...offers].sort(([, a], [, b]) => a.until - b.until);
    for (const [sequence] of byEnd.slice(0, Math.ceil(byEnd.length / 2))) offers.delete(sequence);
  }
}
