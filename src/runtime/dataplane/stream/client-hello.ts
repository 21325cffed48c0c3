// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether the first message of a TLS client is complete (RFC 8446 §4.1.2, §5.1). Its content
 * is not examined.
 *
 * The reason: the time for a handshake is charged to the client (time.ts). If a ClientHello arrives
 * in two segments, as it does with post-quantum key shares, the answer with its signature would
 * otherwise not be measured.
 */

/** Larger ones are left to TLS, which refuses them. */
export const HELLO_SIZE_MAX = 32 * 1024;

const RECORD_HEADER_SIZE = 5;
const MESSAGE_HEADER_SIZE = 4;
const HANDSHAKE = 22;
const CLIENT_HELLO = 1;

/**
 * Returns false while more octets are needed, and true if the message is complete or cannot be a
 * ClientHello.
 */
export function isHelloWhole(octets: Uint8Array): boolean {
  if (octets.length >= HELLO_SIZE_MAX) return true;

  /** Type and length of the message, which may be spread over records. */
  const messageHeader: number[] = [];
  let receivedSize = 0;
  for (let offset = 0; offset < octets.length; ) {
    if (octets[offset] !== HANDSHAKE) return true;
    if (offset + RECORD_HEADER_SIZE > octets.length) return false;
    const recordSize = (octets[offset + 3]! << 8) | octets[offset + 4]!;
    if (recordSize === 0) return true;

    offset += RECORD_HEADER_SIZE;
    const end = Math.min(offset + recordSize, octets.length);
    for (let i = offset; i < end && messageHeader.length < MESSAGE_HEADER_SIZE; i += 1)
      messageHeader.push(octets[i]!);
    if (messageHeader.length > 0 && messageHeader[0] !== CLIENT_HELLO) return true;
    receivedSize += end - offset;

    // TLS decodes a record only when it is complete.
    if (end < offset + recordSize) return false;
    offset = end;

    if (messageHeader.length < MESSAGE_HEADER_SIZE) continue;
    const messageSize = (messageHeader[1]! << 16) | (messageHeader[2]! << 8) | messageHeader[3]!;
    if (receivedSize >= MESSAGE_HEADER_SIZE + messageSize) return true;
  }
  return false;
}
