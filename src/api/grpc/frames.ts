// SPDX-License-Identifier: Apache-2.0
/**
 * The framing of gRPC: each message follows one octet (1 if it is compressed) and its size in four.
 *
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */

const HEAD_SIZE = 5;

export interface FrameReader {
  push(part: Buffer): void;
  /** The next message, or why it is refused; null until it is complete. */
  next(): Buffer | "too large" | "compressed" | null;
}

export function createFrameReader(sizeMax: number): FrameReader {
  let parts: Buffer[] = [];
  let held = 0;
  /** Parts are joined only when this much is there, so that tiny ones cost no copy each. */
  let needed = HEAD_SIZE;
  return {
    push(part) {
      parts.push(part);
      held += part.length;
    },
    next() {
      if (held < needed) return null;
      const octets = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
      parts = [octets];
      const size = octets.readUInt32BE(1);
      if (size > sizeMax) return "too large";
      if (octets[0] !== 0) return "compressed";
      needed = HEAD_SIZE + size;
      if (held < needed) return null;
      parts = [octets.subarray(needed)];
      held -= needed;
      needed = HEAD_SIZE;
      return octets.subarray(HEAD_SIZE, HEAD_SIZE + size);
    },
  };
}

export function framed(message: Uint8Array): Buffer {
  const head = Buffer.alloc(HEAD_SIZE);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}
