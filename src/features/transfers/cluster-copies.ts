// SPDX-License-Identifier: Apache-2.0
/**
 * Copies the file of a secondary zone from a voter of the cluster to a server that has no version
 * of the zone and cannot get one from the primaries. The file travels in pieces, which
 * src/cluster/thread/secondary-copies.ts carries.
 *
 * Invariants
 *   same-expiry  A copy expires no later than its original, also if the clocks differ. So servers cannot
 *       keep a zone alive by copying it from each other.
 *   one-file  All pieces are of one file. Differences that are appended meanwhile are left out.
 *   checked  A copy passes the checks of a transferred zone before it is served.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { decode, encode } from "@msgpack/msgpack";
import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import type { CopyQuestion } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { SavedZone } from "../../state/files/saved-zone.ts";
import { checkReceived } from "./received.ts";
import { createDiskDraft } from "./zone-draft.ts";

/** Small enough not to delay the heartbeats on the same connection. */
const PIECE_SIZE = 256 * 1024;

interface Piece {
  readonly apex: string;
  readonly dropsSignatures: boolean;
  readonly fileId: string;
  readonly fileSize: number;
  readonly at: number;
  readonly octets: Uint8Array;
  readonly timers: SavedZone;
  /** The time until `timers.expiresAt` by the clock of the sender. */
  readonly leftMs: number;
}

/**
 * Reads and encodes one piece of a zone's file, which holds the version that `timers` describes.
 * Returns null if the zone has expired, or if the file is no longer the requested one.
 */
export function readCopyPiece(
  zone: WantedZone,
  timers: SavedZone,
  { at, fileId: wantedId }: CopyQuestion,
): Uint8Array | null {
  const leftMs = timers.expiresAt - Date.now();
  if (leftMs <= 0) return null;

  const { apex, file } = zone;
  const dropsSignatures = zone.dropsSignatures === true;
  const fd = openSync(file, "r");
  try {
    const { ino, birthtimeMs, size: fileSize } = fstatSync(fd);
    const fileId = `${ino} ${birthtimeMs}`;
    if (wantedId !== undefined && wantedId !== fileId) return null;

    const buffer = new Uint8Array(Math.min(PIECE_SIZE, fileSize));
    const octets = buffer.subarray(0, readSync(fd, buffer, 0, buffer.length, at));
    const piece: Piece = { apex, dropsSignatures, fileId, fileSize, at, octets, timers, leftMs };
    return encode(piece);
  } finally {
    closeSync(fd);
  }
}

/**
 * Fetches a copy, replaces the zone's file with it, and returns its timers. Returns null if no
 * voter has a usable copy.
 */
export async function fetchCopy(
  context: TransferContext,
  zone: WantedZone,
  signal: AbortSignal,
): Promise<SavedZone | null> {
  const askedAt = Date.now();
  const firstPiece = await fetchPiece(context, zone, { at: 0 });
  if (firstPiece === null) return null;

  const { fileId, fileSize, timers, leftMs } = firstPiece;
  const expiresAt = Math.min(timers.expiresAt, askedAt + leftMs);
  if (expiresAt <= Date.now() || fileSize > FILE_SIZE_MAX) return null;

  const draft = createDiskDraft(zone.file);
  try {
    for (let at = 0; at < fileSize; ) {
      const piece = at === 0 ? firstPiece : await fetchPiece(context, zone, { at, fileId });
      signal.throwIfAborted();
      if (piece?.fileId !== fileId || piece.octets.length === 0)
        throw new Error("the zone was replaced while it was copied");

      draft.write(piece.octets.subarray(0, fileSize - at));
      at += piece.octets.length;
    }

    const text = draft.finish();
    await draft.sync();
    const rejection = await checkReceived(context, zone, text);
    if (rejection !== null) throw new Error(rejection);

    await draft.commit(signal);
    signal.throwIfAborted();
    return { ...timers, confirmedAt: Math.min(timers.confirmedAt, askedAt), expiresAt };
  } finally {
    draft.discard();
  }
}

async function fetchPiece(
  { askCopy }: TransferContext,
  { apex, dropsSignatures }: WantedZone,
  place: Pick<CopyQuestion, "at" | "fileId">,
): Promise<Piece | null> {
  const encoded = await askCopy?.({ kind: "secondary-copy", apex, ...place });
  if (!(encoded instanceof Uint8Array)) return null;

  // The piece must match the question, because a relay could return the signed answer to another
  // one.
  const piece = decode(encoded) as Piece;
  const fits = piece.apex === apex && piece.at === place.at;
  return fits && piece.dropsSignatures === (dropsSignatures === true) ? piece : null;
}
