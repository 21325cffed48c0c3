// SPDX-License-Identifier: Apache-2.0
/**
 * Ethernet frames with a UDP datagram, as an interface receives them: made of a message, and read with
 * every checksum looked at.
 */
import assert from "node:assert/strict";
import { addressFromText } from "../../../src/base/common/address.ts";

export interface Frame {
  readonly family: 4 | 6;
  /** 4 or 16 octets each. */
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly fromPort: number;
  readonly toPort: number;
  /** Hardware addresses. */
  readonly fromStation: readonly number[];
  readonly toStation: readonly number[];
  readonly message: Uint8Array;
  /** A VLAN tag in hexadecimal, such as 81000007. */
  readonly tag?: string;
}

export const SERVER_STATION = [2, 0, 0, 0, 0, 1];
export const CLIENT_STATION = [2, 0, 0, 0, 0, 2];
export const SERVER = { 4: "192.0.2.53", 6: "2001:db8:53::53" } as const;

/** A query of a client to port 53 of SERVER. */
export function queryFrame(client: Uint8Array, message: Uint8Array, changes: Partial<Frame> = {}) {
  const family = client.length === 4 ? 4 : 6;
  return writeFrame({
    ...{ family, from: client, to: addressFromText(SERVER[family])!, message },
    ...{ fromPort: 40_000, toPort: 53 },
    ...{ fromStation: CLIENT_STATION, toStation: SERVER_STATION },
    ...changes,
  });
}

/** The Internet checksum over words of 16 bits (RFC 1071). */
function sumOf(...parts: readonly Uint8Array[]): number {
  let sum = 0;
  for (const part of parts) {
    for (let i = 0; i < part.length; i += 2) sum += (part[i]! << 8) | (part[i + 1] ?? 0);
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + Math.floor(sum / 0x10000);
  return sum;
}

function pseudoHeader({ from, to }: Pick<Frame, "from" | "to">, size: number): Uint8Array {
  return Uint8Array.from([...from, ...to, 0, 17, size >> 8, size & 0xff]);
}

export function writeFrame(frame: Frame): Uint8Array {
  const { family, from, to, message } = frame;
  const ipSize = family === 4 ? 20 : 40;
  const octets = new Uint8Array(14 + ipSize + 8 + message.length);
  const view = new DataView(octets.buffer);
  octets.set([...frame.toStation, ...frame.fromStation]);
  view.setUint16(12, family === 4 ? 0x0800 : 0x86dd);
  const size = 8 + message.length;
  if (family === 4) {
    octets.set([0x45, 0, 0, 0, 0x12, 0x34, 0, 0, 61, 17], 14);
    view.setUint16(16, ipSize + size);
  } else {
    octets.set([0x60, 0, 0, 0, 0, 0, 17, 61], 14);
    view.setUint16(18, size);
  }
  octets.set([...from, ...to], 14 + ipSize - from.length * 2);
  if (family === 4) view.setUint16(24, 0xffff & ~sumOf(octets.subarray(14, 34)));
  const udp = 14 + ipSize;
  for (const [i, word] of [frame.fromPort, frame.toPort, size].entries()) {
    view.setUint16(udp + i * 2, word);
  }
  octets.set(message, udp + 8);
  const sum = 0xffff & ~sumOf(pseudoHeader(frame, size), octets.subarray(udp));
  view.setUint16(udp + 6, sum === 0 ? 0xffff : sum);
  if (!frame.tag) return octets;
  return Uint8Array.of(
    ...octets.subarray(0, 12),
    ...Buffer.from(frame.tag, "hex"),
    ...octets.subarray(12),
  );
}

/** Takes a frame apart whose lengths and checksums all must be right. */
export function readFrame(octets: Uint8Array): Frame {
  const view = new DataView(octets.buffer, octets.byteOffset, octets.byteLength);
  if ([0x8100, 0x88a8].includes(view.getUint16(12))) {
    const inner = readFrame(Uint8Array.of(...octets.subarray(0, 12), ...octets.subarray(16)));
    assert.equal(inner.tag, undefined);
    return { ...inner, tag: Buffer.from(octets.subarray(12, 16)).toString("hex") };
  }
  const family = view.getUint16(12) === 0x0800 ? 4 : 6;
  const ipSize = family === 4 ? 20 : 40;
  const addressSize = family === 4 ? 4 : 16;
  const udp = 14 + ipSize;
  const size = view.getUint16(udp + 4);
  assert.equal(octets.length, udp + size, "the frame ends with the datagram");
  if (family === 4) {
    assert.equal(octets[14], 0x45);
    assert.equal(view.getUint16(16), ipSize + size);
    assert.equal(sumOf(octets.subarray(14, 34)), 0xffff, "checksum of the IPv4 header");
  } else {
    assert.equal(octets[14]! >> 4, 6);
    assert.equal(view.getUint16(18), size);
  }
  const from = octets.slice(udp - addressSize * 2, udp - addressSize);
  const to = octets.slice(udp - addressSize, udp);
  const sum = sumOf(pseudoHeader({ from, to }, size), octets.subarray(udp));
  assert.equal(sum, 0xffff, "checksum of the datagram");
  return {
    ...{ family, from, to, message: octets.slice(udp + 8) },
    ...{ fromPort: view.getUint16(udp), toPort: view.getUint16(udp + 2) },
    ...{ fromStation: [...octets.slice(6, 12)], toStation: [...octets.slice(0, 6)] },
  };
}
