// SPDX-License-Identifier: Apache-2.0
/**
 * Sends dnstap messages to a receiver as a Frame Stream: frames with a length prefix, after both
 * sides have agreed on the content type.
 *
 *   READY ─►   ◄─ ACCEPT   START ─►   data ─► …
 *
 * Invariants
 *   F1  It never blocks the caller: a frame is refused if no stream is open or too much data is
 *       unsent.
 *   F2  A lost or silent receiver is tried again, at growing intervals, for as long as the thread
 *       lives. The retries never keep the thread alive.
 */

import { connect, type NetConnectOpts, type Socket } from "node:net";
import { computeBackoff } from "../../base/common/backoff.ts";

const ACCEPT = 1;
const START = 2;
const READY = 4;
const CONTENT_TYPE_FIELD = 1;
const CONTROL_SIZE_MAX = 512;
/** With more unsent octets than this, the receiver is too slow and frames are refused. */
export const UNREAD_MAX = 1 << 20;
/** The time for the connection, and for the receiver's ACCEPT. */
const HANDSHAKE_MS = 5000;
const RETRY_MS = { min: 500, max: 30_000 } as const;

export interface FrameStream {
  send(frame: Uint8Array): boolean;
  close(): void;
}

export function openFrameStream(target: NetConnectOpts, contentType: string): FrameStream {
  let socket: Socket | null = null;
  let isOpen = false;
  let isClosed = false;
  let failures = 0;

  const open = (): void => {
    if (isClosed) return;

    let received = Buffer.alloc(0);
    const connection = connect(target, () =>
      connection.write(encodeControlFrame(READY, contentType)),
    );
    socket = connection;
    connection.unref();
    connection.on("error", () => {});
    connection.setTimeout(HANDSHAKE_MS, () => connection.destroy());

    connection.on("data", (chunk) => {
      if (isOpen) return;
      received = Buffer.concat([received, chunk]);
      const controlType = readControlFrameType(received);
      if (controlType === null) return;
      if (controlType !== ACCEPT) return void connection.destroy();

      connection.setTimeout(0);
      connection.write(encodeControlFrame(START, contentType));
      isOpen = true;
      failures = 0;
    });
    connection.on("close", () => {
      isOpen = false;
      failures += 1;
      setTimeout(open, computeBackoff(failures, RETRY_MS)).unref();
    });
  };
  open();

  return {
    send(frame) {
      if (!isOpen || socket === null || socket.writableLength > UNREAD_MAX) return false;

      // All frames of one turn of the event loop are written together.
      if (socket.writableCorked === 0) {
        const corked = socket;
        corked.cork();
        process.nextTick(() => corked.uncork());
      }
      const length = Buffer.alloc(4);
      length.writeUInt32BE(frame.length);
      socket.write(length);
      socket.write(frame);
      return true;
    },
    close() {
      isClosed = true;
      socket?.destroy();
    },
  };
}

/**
 * Encodes a control frame: a zero length as its marker, then its real length, its type and the
 * content type field.
 */
function encodeControlFrame(type: number, contentType: string): Buffer {
  const text = Buffer.from(contentType);
  const head = Buffer.alloc(20);
  [0, 12 + text.length, type, CONTENT_TYPE_FIELD, text.length].forEach((word, i) => {
    head.writeUInt32BE(word, i * 4);
  });
  return Buffer.concat([head, text]);
}

/** Returns the type of a control frame, null while it is incomplete, or 0 if it is invalid. */
export function readControlFrameType(octets: Buffer): number | null {
  if (octets.length < 12) return null;
  const size = octets.readUInt32BE(4);
  if (octets.readUInt32BE(0) !== 0 || size < 4 || size > CONTROL_SIZE_MAX) return 0;
  return octets.length < 8 + size ? null : octets.readUInt32BE(8);
}
