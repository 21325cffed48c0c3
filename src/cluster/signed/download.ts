// SPDX-License-Identifier: Apache-2.0
/** The pieces of one version of a zone while they arrive. Each is checked as soon as it is whole. */
import { sha256 } from "../../base/system/digest.ts";
import {
  isPiece,
  type Outline,
  type Piece,
  pieceKey,
  pieceSize,
  pieceTrouble,
} from "../../serving/table/zone-pieces.ts";

export interface Download {
  readonly outline: Outline;
  /** By key, as `pieces`. */
  readonly lacking: Map<string, Piece>;
  readonly pieces: Map<string, Uint8Array>;
  /** The first of `lacking`, if only `at` octets of it have come. */
  cut: { readonly octets: Uint8Array; at: number } | null;
  /** That of the table. */
  readonly sizeMax: number;
  /** Why a piece that its signer vouches for cannot be served; "" if all can. */
  trouble: string;
}

/** More seldom fit into an answer. */
const ASKED_MAX = 64;

export function nextPieces({ lacking }: Download): Piece[] {
  return lacking.values().take(ASKED_MAX).toArray();
}

/** False if the sender has one of them no more. Throws if it has sent other octets. */
export function fill(
  download: Download,
  asked: readonly Piece[],
  parts: readonly unknown[],
): boolean {
  for (const [i, part] of parts.entries()) {
    const { cut } = download;
    download.cut = null;
    if (part === null) return false;
    if (!(part instanceof Uint8Array) || part.length === 0) throw new Error(DAMAGED);
    const size = cut?.octets.length ?? pieceSize(part);
    const from = cut?.at ?? 0;
    if (size > download.sizeMax || from + part.length > size) throw new Error(DAMAGED);
    // A copy, since the verification needs aligned words.
    const octets = cut?.octets ?? new Uint8Array(size);
    octets.set(part, from);
    if (from + part.length < size) {
      download.cut = { octets, at: from + part.length };
      return true;
    }
    const piece = asked[i]!;
    if (!isPiece(piece, octets, sha256)) throw new Error(DAMAGED);
    download.trouble ||= pieceTrouble(download.outline, piece, octets);
    download.pieces.set(pieceKey(piece.digest), octets);
    download.lacking.delete(pieceKey(piece.digest));
  }
  return true;
}

const DAMAGED = "a received part of the zone is not the one that was offered";
