// SPDX-License-Identifier: Apache-2.0
/**
 * Values over a socket: MessagePack with a length prefix. Used between servers of one cluster, and
 * between an operator's command and a server.
 */
import type { Duplex } from "node:stream";
import { Decoder, Encoder } from "@msgpack/msgpack";

/** Octets of the length. */
const HEAD = 4;

/** Kept: servers send each other some hundred small messages in a second. */
let encoder = new Encoder();
const decoder = new Decoder();
const KEPT_MAX = 1024 * 1024;
/** Octets of a message that is remembered, in case it comes again. */
const REPEATED_MAX = 1024;

/** A value as it goes through a socket. */
export function encodeFrame(value: unknown): Buffer {
  const payload = encoder.encodeSharedRef(value);
  const frame = Buffer.allocUnsafe(HEAD + payload.length);
  frame.writeUInt32BE(payload.length);
  frame.set(payload, HEAD);
  // It keeps the memory of the largest value.
  if (payload.length > KEPT_MAX) encoder = new Encoder();
  return frame;
}

/** The frames of one turn leave in one piece: each costs both ends a system call and a TLS record. */
export function sendFrame(socket: Duplex, value: unknown): void {
  if (socket.writableCorked === 0) {
    socket.cork();
    process.nextTick(() => socket.uncork());
  }
  socket.write(encodeFrame(value));
}

/**
 * Hands over each value that arrives; `sizeMax` octets at most. A peer that sends anything else is cut off.
 * An error that the receiver throws is its own. A frame that is repeated unchanged is the same value: a
 * cluster at rest repeats itself.
 */
export function receiveFrames(
  socket: Duplex,
  sizeMax: number,
  onValue: (value: unknown) => void,
  isAdmitted: (size: number) => boolean = () => true,
): void {
  let parts: Buffer[] = [];
  let size = 0;
  let wanted = HEAD;
  let isHead = true;
  let last: { readonly octets: Uint8Array; readonly value: unknown } | null = null;
  const take = (count: number): Buffer => {
    const all = parts.length === 1 ? parts[0]! : Buffer.concat(parts, size);
    parts = size === count ? [] : [all.subarray(count)];
    size -= count;
    return all.subarray(0, count);
  };
  socket.on("data", function onData(chunk: Buffer) {
    parts.push(chunk);
    size += chunk.length;
    while (size >= wanted && !socket.destroyed) {
      const octets = take(wanted);
      if (isHead) {
        wanted = octets.readUInt32BE();
        if (wanted > sizeMax) {
          socket.destroy(
            new Error(`received a message of ${wanted} bytes, but the limit is ${sizeMax}`),
          );
          return;
        }
        // The rest of the connection is read and dropped, so that its sender gets to read the refusal.
        if (!isAdmitted(wanted)) return void socket.off("data", onData).resume();
      } else wanted = HEAD;
      isHead = !isHead;
      if (!isHead) continue;
      if (last === null || !octets.equals(last.octets)) {
        try {
          // A copy: what is kept of it would hold on to all that came with it.
          const copy = Uint8Array.from(octets);
          last = { octets: copy, value: decoder.decode(copy) };
        } catch {
          socket.destroy(new Error("received data that is not a message"));
          return;
        }
      }
      const { value } = last;
      if (octets.length > REPEATED_MAX) last = null;
      onValue(value);
    }
  });
}
