// SPDX-License-Identifier: Apache-2.0
/**
 * Sends and receives values over a socket, as frames of MessagePack with a length prefix. They are
 * used between the servers of a cluster, and between an operator's command and a server.
 */
import type { Duplex } from "node:stream";
import { Decoder, Encoder } from "@msgpack/msgpack";

const PREFIX_SIZE = 4;

/** Reused, because servers send each other some hundred small messages per second. */
let encoder = new Encoder();
const decoder = new Decoder();
const ENCODER_BUFFER_MAX = 1024 * 1024;
/** A message up to this size is remembered, so that a repetition need not be decoded again. */
const REPEATED_MAX = 1024;

export function encodeFrame(value: unknown): Buffer {
  const payload = encoder.encodeSharedRef(value);
  const frame = Buffer.allocUnsafe(PREFIX_SIZE + payload.length);
  frame.writeUInt32BE(payload.length);
  frame.set(payload, PREFIX_SIZE);
  // An encoder never shrinks its buffer, so replace it after a large value.
  if (payload.length > ENCODER_BUFFER_MAX) encoder = new Encoder();
  return frame;
}

/**
 * Sends a value. The frames of one turn of the event loop are written together, because each write
 * costs both ends a system call and a TLS record.
 */
export function sendFrame(socket: Duplex, value: unknown): void {
  if (socket.writableCorked === 0) {
    socket.cork();
    process.nextTick(() => socket.uncork());
  }
  socket.write(encodeFrame(value));
}

/**
 * Calls `onValue` for each value that arrives. A frame that exceeds `sizeMax` or cannot be decoded
 * destroys the socket. Exceptions of `onValue` are not caught. A repeated frame, which is usual in
 * an idle cluster, yields the same object again.
 */
export function receiveFrames(
  socket: Duplex,
  sizeMax: number,
  onValue: (value: unknown) => void,
  isAdmitted: (size: number) => boolean = () => true,
): void {
  let chunks: Buffer[] = [];
  let bufferedSize = 0;
  let neededSize = PREFIX_SIZE;
  let expectsPrefix = true;
  let lastFrame: { readonly octets: Uint8Array; readonly value: unknown } | null = null;

  const takeOctets = (count: number): Buffer => {
    const buffered = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks, bufferedSize);
    chunks = bufferedSize === count ? [] : [buffered.subarray(count)];
    bufferedSize -= count;
    return buffered.subarray(0, count);
  };

  socket.on("data", function onData(chunk: Buffer) {
    chunks.push(chunk);
    bufferedSize += chunk.length;

    while (bufferedSize >= neededSize && !socket.destroyed) {
      const octets = takeOctets(neededSize);
      if (expectsPrefix) {
        neededSize = octets.readUInt32BE();
        if (neededSize > sizeMax) {
          socket.destroy(
            new Error(`received a message of ${neededSize} bytes, but the limit is ${sizeMax}`),
          );
          return;
        }
        // Read and drop the rest, so that the sender can finish writing and read the refusal.
        if (!isAdmitted(neededSize)) return void socket.off("data", onData).resume();
      } else neededSize = PREFIX_SIZE;
      expectsPrefix = !expectsPrefix;
      if (!expectsPrefix) continue;

      if (lastFrame === null || !octets.equals(lastFrame.octets)) {
        try {
          // Copy it, or the decoded value would keep the whole chunk in memory.
          const copy = Uint8Array.from(octets);
          lastFrame = { octets: copy, value: decoder.decode(copy) };
        } catch {
          socket.destroy(new Error("received data that is not a message"));
          return;
        }
      }

      const { value } = lastFrame;
      if (octets.length > REPEATED_MAX) lastFrame = null;
      onValue(value);
    }
  });
}
