// SPDX-License-Identifier: Apache-2.0
/**
 * The transfer thread's end of the short way from a native pump (slow.ts L3): it reads packet slots
 * from a pipe, and sends the replies from the pump's socket. So the UDP thread runs no JavaScript for
 * them, and is not woken a second time.
 *
 * Other side: native/src/udp/slow_pipe.hh.
 */
import { Socket, type SocketConstructorOpts } from "node:net";
import {
  PACKET_SLOT_ROOM,
  PACKET_SLOT_SIZE,
  PACKET_SLOT_SIZE_OUT,
} from "../../base/layout/gen/slab.ts";
import { TCP_SIZE_MAX } from "../../base/layout/limits.ts";
import { tableViews } from "../../serving/table/reader.ts";
import type { NativeAddon } from "./native-addon.ts";
import type { SlowPipe, SlowRequest } from "./slow.ts";
import { putQuestion, readSlowQuestion } from "./slow-link.ts";

export interface DatagramEnd {
  /** Reads a pipe until either end is closed. `key` is that of the socket of a request. */
  read(pipe: SlowPipe, onRequest: (key: number, request: SlowRequest) => void): Socket;
  /** Like any datagram, the reply may be lost. It is if the socket has been closed. */
  send(key: number, request: SlowRequest, reply: Uint8Array): void;
}

export function createDatagramEnd(addon: NativeAddon): DatagramEnd {
  const slab = tableViews(new ArrayBuffer(PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  return {
    read: readPipe,
    send(key, request, reply) {
      putQuestion(slab, request, TCP_SIZE_MAX, 0);
      slab.u8.set(reply, PACKET_SLOT_SIZE);
      slab.u32[PACKET_SLOT_SIZE_OUT >> 2] = reply.length;
      addon.sendDatagram(key, slab.u8);
    },
  };
}

const readPipe: DatagramEnd["read"] = ({ descriptor, capacity }, onRequest) => {
  // Each read empties the pipe, so no record is cut.
  const records = tableViews(new ArrayBuffer(capacity));
  const callback = (size: number): boolean => {
    for (let at = 0; at < size; ) {
      const { octets, client, family, port, transport } = readSlowQuestion(records, at);
      const key = records.u32[(at + PACKET_SLOT_ROOM) >> 2]!;
      onRequest(key, { kind: "request", id: 0, octets, client, family, port, transport });
      at += (PACKET_SLOT_SIZE + octets.length + 3) & ~3;
    }
    return true;
  };

  const onread = { buffer: records.u8, callback };
  return new Socket({ fd: descriptor, writable: false, onread } as SocketConstructorOpts);
};
