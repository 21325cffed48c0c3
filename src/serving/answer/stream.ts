// SPDX-License-Identifier: Apache-2.0
/**
 * Splits the bytes of a TCP or TLS connection into DNS messages. A frame is one message after its
 * two-octet length (RFC 1035 §4.2.2, RFC 7766 §8).
 *
 * A connection holds no buffer while nothing is pending: thousands of idle ones cost only their
 * sockets. A frame that arrives in one chunk, which is nearly every frame, is handed on in place.
 *
 * Invariants
 *   F1  The frames and their order do not depend on how the octets are cut into chunks.
 *   F2  At most one partial frame is kept, in a buffer of at most twice the received size. A client
 *       that announces 65,535 octets and sends two uses the memory of two.
 *   F3  The receiver of a frame may stop. The octets behind that frame are then not consumed, and
 *       the caller must pass them again.
 */
import { HEADER_SIZE } from "../../base/layout/limits.ts";

/** Initial size of the buffer for a partial frame. */
const PARTIAL_SIZE_MIN = 64;

export interface Framer {
  /** The octets of an incomplete frame, including its length prefix. Null if there is none. */
  partial: Uint8Array | null;
  /** Octets of `partial` in use. */
  filled: number;
}

export function createFramer(): Framer {
  return { partial: null, filled: 0 };
}

/**
 * Calls `onFrame(octets, at, size)` for each message that `chunk` completes, in order, until it
 * returns false. `onFrame` must not keep the octets. Returns the number of octets consumed from
 * `chunk`, or -1 if a frame is too short to be a message. The caller must then close the
 * connection, because the framing is lost.
 */
export function pushChunk(
  framer: Framer,
  chunk: Uint8Array,
  onFrame: (octets: Uint8Array, at: number, size: number) => boolean,
): number {
  let consumed = 0;
  // First complete the frame that an earlier chunk has begun. If `chunk` is too short for that, all
  // of it is now in the partial frame.
  if (framer.partial !== null) {
    consumed = completePartial(framer, chunk);
    if (consumed < 0) return chunk.length;
    const frame = framer.partial;
    const size = framer.filled - 2;
    framer.partial = null;
    framer.filled = 0;
    if (size < HEADER_SIZE) return -1;
    if (!onFrame(frame, 2, size)) return consumed;
  }

  // Then hand on the whole frames in place, and keep the incomplete rest.
  while (chunk.length - consumed >= 2) {
    const size = (chunk[consumed]! << 8) | chunk[consumed + 1]!;
    if (size < HEADER_SIZE) return -1;
    if (consumed + 2 + size > chunk.length) break;
    const wantsMore = onFrame(chunk, consumed + 2, size);
    consumed += 2 + size;
    if (!wantsMore) return consumed;
  }

  if (consumed < chunk.length) appendToPartial(framer, chunk.subarray(consumed));
  return chunk.length;
}

/**
 * Adds to the partial frame. Returns the octets used from `chunk` if the frame is now complete, or
 * else -1.
 */
function completePartial(framer: Framer, chunk: Uint8Array): number {
  let consumed = 0;
  // The partial frame has only the first octet of its length, so add the second.
  if (framer.filled < 2) {
    if (chunk.length === 0) return -1;
    appendToPartial(framer, chunk.subarray(0, 1));
    consumed = 1;
  }

  const partial = framer.partial!;
  const end = 2 + ((partial[0]! << 8) | partial[1]!);
  const size = Math.min(end - framer.filled, chunk.length - consumed);
  appendToPartial(framer, chunk.subarray(consumed, consumed + size));
  return framer.filled === end ? consumed + size : -1;
}

/** Appends octets to the partial frame, and doubles its buffer when it is full. */
function appendToPartial(framer: Framer, octets: Uint8Array): void {
  const size = framer.filled + octets.length;
  if (framer.partial === null || framer.partial.length < size) {
    const grown = new Uint8Array(Math.max(PARTIAL_SIZE_MIN, 2 * framer.filled, size));
    if (framer.partial !== null) grown.set(framer.partial.subarray(0, framer.filled));
    framer.partial = grown;
  }
  framer.partial.set(octets, framer.filled);
  framer.filled = size;
}
