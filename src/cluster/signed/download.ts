// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the pieces of one version of a signed zone as they arrive from another server. The
 * outline lists the digests of all pieces, and each piece is verified as soon as it is complete.
 */
import { sha256 } from "../../base/system/digest.ts";
import {
  findPieceProblem,
  isPiece,
  type Outline,
  type Piece,
  pieceKey,
  pieceSize,
} from "../../serving/table/zone-pieces.ts";

export interface Download {
  readonly outline: Outline;
  /** The pieces that are still missing. This map and `pieces` are keyed by `pieceKey`. */
  readonly lacking: Map<string, Piece>;
  readonly pieces: Map<string, Uint8Array>;
  /** The first of `lacking`, if only its first `at` octets have arrived. */
  cut: { readonly octets: Uint8Array; at: number } | null;
  /** The size of the table, which no piece can exceed. */
  readonly sizeMax: number;
  /** Why a piece with the right digest still cannot be served; "" if all can. */
  trouble: string;
}

/** The most pieces of one zone in a request. More seldom fit into a reply. */
const ASKED_MAX = 64;

export function listNextPieces({ lacking }: Download): Piece[] {
  return lacking.values().take(ASKED_MAX).toArray();
}

/**
 * Adds the received `parts` to the download. Returns false if the sender no longer has one of the
 * pieces. Throws if a part is not the requested piece.
 */
export function addReceivedParts(
  download: Download,
  requested: readonly Piece[],
  parts: readonly unknown[],
): boolean {
  for (const [i, part] of parts.entries()) {
    const { cut } = download;
    download.cut = null;
    if (part === null) return false;
    if (!(part instanceof Uint8Array) || part.length === 0) throw new Error(DAMAGED);

    const size = cut?.octets.length ?? pieceSize(part);
    const offset = cut?.at ?? 0;
    if (size > download.sizeMax || offset + part.length > size) throw new Error(DAMAGED);

    // The part is copied, because the verification needs aligned words.
    const octets = cut?.octets ?? new Uint8Array(size);
    octets.set(part, offset);
    if (offset + part.length < size) {
      download.cut = { octets, at: offset + part.length };
      return true;
    }

    const piece = requested[i]!;
    if (!isPiece(piece, octets, sha256)) throw new Error(DAMAGED);
    download.trouble ||= findPieceProblem(download.outline, piece, octets);
    download.pieces.set(pieceKey(piece.digest), octets);
    download.lacking.delete(pieceKey(piece.digest));
  }
  return true;
}

const DAMAGED = "a received part of the zone is not the one that was offered";
