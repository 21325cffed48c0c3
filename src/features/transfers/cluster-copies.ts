// SPDX-License-Identifier: Apache-2.0
/**
 * Copies a saved secondary zone from a voter of the cluster to a server that has no version
 * of the zone and cannot get one from the primaries. It travels in pieces, which
 * src/cluster/thread/secondary-copies.ts carries.
 *
 * Invariants
 *   same-expiry  A copy expires no later than its original, also if the clocks differ. So servers cannot
 *       keep a zone alive by copying it from each other.
 *   one-version  All pieces are of one version. Differences that are appended meanwhile are left out.
 *   checked  A copy passes the checks of a transferred zone before it is served.
 */

import { decode, encode } from "@msgpack/msgpack";
import { estimateScan } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import { allocateWire } from "../../reconciler/compile/saved-reading.ts";
import type { CopyQuestion } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import {
  createZoneVersion,
  peekSavedZone,
  readSavedPiece,
  type ZoneTimers,
  type ZoneVersion,
} from "../../state/store/saved-zones.ts";
import { checkReceived } from "./received.ts";

interface Piece {
  readonly apex: string;
  readonly dropsSignatures: boolean;
  /** The id and the size of the whole version. */
  readonly id: number;
  readonly size: number;
  readonly at: number;
  readonly octets: Uint8Array;
  readonly timers: ZoneTimers;
  /** The time until `timers.expiresAt` by the clock of the sender. */
  readonly leftMs: number;
}

/**
 * Reads and encodes one piece of a saved zone, which is the version that `timers` describes.
 * Returns null if the zone has expired, or if the requested version was replaced.
 */
export function readCopyPiece(
  zone: WantedZone,
  timers: ZoneTimers,
  { at, versionId }: CopyQuestion,
): Uint8Array | null {
  const { apex, file } = zone;
  const leftMs = timers.expiresAt - Date.now();
  const saved = leftMs > 0 ? peekSavedZone(file) : null;
  if (saved === null) return null;

  const { id, size } = saved;
  const octets = readSavedPiece(file, versionId ?? id, at);
  const dropsSignatures = zone.dropsSignatures === true;
  return (
    octets &&
    encode({ apex, dropsSignatures, id, size, at, octets, timers, leftMs } satisfies Piece)
  );
}

/** Fetches and checks a copy. Returns null if no voter has a usable one. */
export async function fetchCopy(
  context: TransferContext,
  job: Parameters<typeof checkReceived>[1],
  signal: AbortSignal,
): Promise<{ readonly timers: ZoneTimers; readonly version: ZoneVersion } | null> {
  const { zone } = job;
  const askedAt = Date.now();
  const firstPiece = await fetchPiece(context, zone, { at: 0 });
  if (firstPiece === null) return null;

  const { id, size, timers, leftMs } = firstPiece;
  const expiresAt = Math.min(timers.expiresAt, askedAt + leftMs);
  if (expiresAt <= Date.now() || size > FILE_SIZE_MAX) return null;

  requireRoom(estimateScan(size));
  const version = createZoneVersion(allocateWire(size));
  for (let at = 0; at < size; ) {
    const piece = at === 0 ? firstPiece : await fetchPiece(context, zone, { at, versionId: id });
    signal.throwIfAborted();
    if (piece?.id !== id || piece.octets.length === 0)
      throw new Error("the zone was replaced while it was copied");

    version.wire.set(piece.octets.subarray(0, size - at), at);
    at += piece.octets.length;
  }

  const rejection = await checkReceived(context, job, version, signal);
  if (rejection !== null) throw new Error(rejection);

  const confirmedAt = Math.min(timers.confirmedAt, askedAt);
  return { timers: { ...timers, confirmedAt, expiresAt }, version };
}

async function fetchPiece(
  { askCopy }: TransferContext,
  { apex, dropsSignatures }: WantedZone,
  place: Pick<CopyQuestion, "at" | "versionId">,
): Promise<Piece | null> {
  const encoded = await askCopy?.({ kind: "secondary-copy", apex, ...place });
  if (!(encoded instanceof Uint8Array)) return null;

  // The piece must match the question, because a relay could return the signed answer to another
  // one.
  const piece = decode(encoded) as Piece;
  const fits = piece.apex === apex && piece.at === place.at;
  return fits && piece.dropsSignatures === (dropsSignatures === true) ? piece : null;
}
