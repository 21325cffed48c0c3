// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { addressFromText, addressText } from "../../../../src/base/common/address.ts";
import { isCapture, readCapturedClients } from "../../../../src/dns/formats/capture.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";

const query = composeQuery({ name: "www.example.org.", type: "A" });
const withSubnet = composeQuery({ name: "www.example.org.", type: "A", ecs: "198.51.100.0/24" });
const reply = query.slice();
reply[2]! |= 0x80;

/** An IP packet with UDP from this address. */
function packet(from: string, payload: Uint8Array, protocol = 17): Buffer {
  const source = addressFromText(from)!;
  const isV4 = source.length === 4;
  const ip = Buffer.alloc(isV4 ? 20 : 40);
  ip[0] = isV4 ? 0x45 : 0x60;
  ip[isV4 ? 9 : 6] = protocol;
  ip.set(source, isV4 ? 12 : 8);
  return Buffer.concat([ip, Buffer.alloc(8), payload]);
}

function ethernet(ip: Buffer, vlan = false): Buffer {
  const tag = vlan ? [0x81, 0, 0, 7] : [];
  return Buffer.concat([Buffer.alloc(12), Buffer.from([...tag, 8, 0]), ip]);
}

const u32 = (little: boolean, ...values: number[]): Buffer => {
  const octets = Buffer.alloc(4 * values.length);
  values.forEach((value, i) => {
    if (little) octets.writeUInt32LE(value, 4 * i);
    else octets.writeUInt32BE(value, 4 * i);
  });
  return octets;
};

function pcap(link: number, frames: readonly Buffer[], little = true, magic = 0xa1b2c3d4): Buffer {
  const head = u32(little, magic, 0x00040002, 0, 0, 65_535, link);
  const rows = frames.flatMap((one) => [u32(little, 0, 0, one.length, one.length), one]);
  return Buffer.concat([head, ...rows]);
}

function pcapng(link: number, frames: readonly Buffer[], little = true): Buffer {
  const block = (type: number, body: Buffer): Buffer => {
    const padded = Buffer.concat([body, Buffer.alloc(-body.length & 3)]);
    const size = padded.length + 12;
    return Buffer.concat([u32(little, type, size), padded, u32(little, size)]);
  };
  const linkWord = little ? link : link << 16;
  return Buffer.concat([
    block(0x0a0d0d0a, u32(little, 0x1a2b3c4d, 1, 0xffffffff, 0xffffffff)),
    block(1, u32(little, linkWord, 65_535)),
    ...frames.map((one) =>
      block(6, Buffer.concat([u32(little, 0, 0, 0, one.length, one.length), one])),
    ),
  ]);
}

const clientsOf = (octets: Uint8Array): string[] => {
  assert.ok(isCapture(octets));
  return [...readCapturedClients(octets)].map((one) => addressText(one));
};

test("a client is the subnet of a query, or else its source address; other packets are skipped", () => {
  const packets = [
    packet("192.0.2.1", query),
    packet("192.0.2.1", withSubnet),
    packet("2001:db8::1", query),
    packet("192.0.2.2", reply),
    packet("192.0.2.3", query, 6),
    packet("192.0.2.4", Buffer.from("no DNS at all")),
  ];
  const wanted = ["192.0.2.1", "198.51.100.0", "2001:db8::1"];
  const frames = packets.map((one, i) => ethernet(one, i === 1));
  for (const little of [true, false]) {
    assert.deepEqual(clientsOf(pcap(1, frames, little)), wanted);
    assert.deepEqual(clientsOf(pcap(1, frames, little, 0xa1b23c4d)), wanted);
    assert.deepEqual(clientsOf(pcapng(1, frames, little)), wanted);
  }
  assert.deepEqual(clientsOf(pcap(101, packets)), wanted);
  const cooked = packets.map((one) => Buffer.concat([Buffer.alloc(20), one]));
  assert.deepEqual(clientsOf(pcap(276, cooked)), wanted);
  assert.deepEqual(clientsOf(pcap(105, frames)), [], "an unknown link type");
  // The last packet was cut off.
  assert.deepEqual(clientsOf(pcap(1, frames.slice(0, 2)).subarray(0, -40)), ["192.0.2.1"]);
});

test("no file makes the capture reader crash or hang", () => {
  const heads = [pcap(1, []), pcapng(1, []), pcap(101, [packet("192.0.2.1", query)])];
  fc.assert(
    fc.property(fc.constantFrom(...heads), fc.uint8Array({ maxLength: 300 }), (head, rest) => {
      assert.ok([...readCapturedClients(Buffer.concat([head, rest]))].length < 30);
    }),
  );
  assert.equal(isCapture(Buffer.from("192.0.2.1 300\n192.0.2.2 100\n")), false);
});
