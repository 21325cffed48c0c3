// SPDX-License-Identifier: Apache-2.0
/**
 * The short way of slow requests from the native pump (slow.ts L3): the transfer thread gets the
 * packet slot as it is, and sends the replies from the pump's socket. So the UDP thread is not woken
 * a second time.
 */
import {
  PACKET_SLOT_SIZE,
  PACKET_SLOT_SIZE_IN,
  PACKET_SLOT_SIZE_OUT,
} from "../../base/layout/gen/slab.ts";
import { TCP_SIZE_MAX, UDP_SIZE_MAX } from "../../base/layout/limits.ts";
import { type TableViews, tableViews } from "../../serving/table/reader.ts";
import type { NativeAddon } from "./native-addon.ts";
import type { SlowDatagram, SlowRequest } from "./slow.ts";
import { putQuestion, readSlowQuestion } from "./slow-link.ts";

/** Returns a function that packs the request in a slot of `slab`, for the socket with this key. */
export function createDatagramPacker(slab: TableViews) {
  const octets = Buffer.from(slab.u8.buffer);
  return (key: number, slotAt: number): SlowDatagram => {
    const size = Math.min(slab.u32[(slotAt + PACKET_SLOT_SIZE_IN) >> 2]!, UDP_SIZE_MAX);
    return [key, octets.toString("latin1", slotAt, slotAt + PACKET_SLOT_SIZE + size)];
  };
}

/** The end in the transfer thread. */
export interface DatagramEnd {
  unpack(datagram: SlowDatagram): SlowRequest;
  /** Like any datagram, the reply may be lost. It is if the socket has been closed. */
  send(key: number, request: SlowRequest, reply: Uint8Array): void;
}

export function createDatagramEnd(addon: NativeAddon): DatagramEnd {
  const slab = tableViews(new ArrayBuffer(PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  return {
    unpack(datagram) {
      const slot = datagram[1];
      for (let i = 0; i < slot.length; i += 1) slab.u8[i] = slot.charCodeAt(i);
      const { octets, client, family, port, transport } = readSlowQuestion(slab, 0);
      return { kind: "request", id: 0, octets, client, family, port, transport };
    },
    send(key, request, reply) {
      putQuestion(slab, request, TCP_SIZE_MAX, 0);
      slab.u8.set(reply, PACKET_SLOT_SIZE);
      slab.u32[PACKET_SLOT_SIZE_OUT >> 2] = reply.length;
      addon.sendDatagram(key, slab.u8);
    },
  };
}
