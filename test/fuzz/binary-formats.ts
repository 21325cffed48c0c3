// SPDX-License-Identifier: Apache-2.0
/** The binary formats that we parse ourselves, for parsers.test.ts. */
import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { buildProtoFile } from "../../src/app/api/grpc/proto.ts";
import { decodeMessage, encodeMessage } from "../../src/app/api/grpc/protobuf.ts";
import { isCapture, readCapturedClients } from "../../src/dns/formats/capture.ts";
import { Type } from "../../src/dns/protocol/iana.ts";
import { readMessage } from "../../src/dns/protocol/message.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { rdatasFromText } from "../../src/dns/protocol/rdata-text.ts";
import { readUpdates } from "../../src/migrations/journals/log.ts";
import { isHelloWhole } from "../../src/runtime/dataplane/stream/client-hello.ts";
import { readProxyHeader } from "../../src/runtime/dataplane/stream/proxy-header.ts";
import { encodeFrame, receiveFrames } from "../../src/runtime/net/frames.ts";
import { readControlFrameType } from "../../src/runtime/telemetry/frame-stream.ts";
import {
  decodeEntry,
  encodeEntry,
  JOURNAL_HEAD,
  readJournal,
} from "../../src/serving/transfer/journal.ts";
import { decodeResponse } from "../../src/steering/plugins/probe-grpc/message.ts";
import type { FuzzCase } from "../support/fuzz.ts";
import { encodeUpdatesHead } from "../support/zones/journals.ts";

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
/** Sizes at their limits. */
const SIZES = [hex("00"), hex("ff"), hex("00000001"), hex("7fffffff")];

const QUERY =
  "0001 0000 0001 0000 0000 0001 0161 00 0001 0001 00 0029 04d0 00000000 000b 0008 0007 0001 1800 c00002";
const DATAGRAM = `4500 0045 0000 0000 4011 0000 c0000201 c0000202 c000 0035 0031 0000 ${QUERY}`;
const PCAP = `a1b2c3d4 0002 0004 00000000 00000000 0000ffff 00000065 00000000 00000000 00000045 00000045 ${DATAGRAM}`;
const PCAPNG = [
  "0a0d0d0a 0000001c 1a2b3c4d 0001 0000 ffffffffffffffff 0000001c",
  "00000001 00000014 0065 0000 0000ffff 00000014",
  `00000006 00000068 00000000 00000000 00000000 00000045 00000045 ${DATAGRAM} 000000 00000068`,
].join("");

/** Every entry has this checksum, so that spoiled ones are read to their end. */
const anySum = (): Uint8Array => new Uint8Array(8);

function journalEntry(serial: number): Uint8Array {
  const record = (type: number, text: string) => {
    return { owner: nameFromText("a.")!, type, ttl: 60, rdata: rdatasFromText(type, [text])![0]! };
  };
  const soa = (one: number) => record(Type.SOA, `ns.a. me.a. ${one} 1 1 1 1`);
  const added = [record(Type.A, "192.0.2.1")];
  const step = { from: soa(serial), to: soa(serial + 1), removed: [], added };
  return encodeEntry(step, new Uint8Array(16), anySum);
}
const ENTRIES = Buffer.concat([journalEntry(1), journalEntry(2)]);

/** A stream as it may arrive: in small parts. */
function* partsOf(octets: Buffer, size: number): Generator<Buffer> {
  for (let at = 0; at < octets.length; at += size) yield octets.subarray(at, at + size);
}

const changeRequest = buildProtoFile().methods.find(({ name }) => name === "ChangeRecords")!.input;
const changes = [{ name: "a.example", type: "A", ttl: 60, data: ["192.0.2.1"] }];

export const binaryFormats: Readonly<Record<string, FuzzCase>> = {
  "DNS messages outside of the kernel": {
    samples: [hex(QUERY)],
    pieces: [...SIZES, hex("c00c"), hex("0161")],
    size: 65_000,
    read: readMessage,
  },
  "pcap and pcapng": {
    samples: [hex(PCAP), hex(PCAPNG)],
    pieces: [...SIZES, hex("8100"), hex("0000000c")],
    read: (octets) => isCapture(octets) && [...readCapturedClients(octets)],
  },
  "PROXY headers": {
    samples: [
      "PROXY TCP6 2001:db8::1 2001:db8::2 50000 53\r\n",
      hex("0d0a0d0a000d0a515549540a 21 11 000c c0000201 c0000202 c350 0035"),
    ],
    pieces: [...SIZES, " ", "\r", ":"],
    read(octets) {
      const header = readProxyHeader(octets);
      assert.ok(header.kind !== "header" || header.size <= octets.length);
    },
  },
  "the first records of TLS": {
    samples: [hex("160301 0002 0100 160301 0006 0004 0303 0000")],
    pieces: [...SIZES, hex("160301 0000"), hex("160301 0001 01")],
    read: isHelloWhole,
  },
  "the handshake of Frame Streams": {
    samples: [hex("00000000 0000000d 00000001 00000001 00000001 61")],
    pieces: SIZES,
    // It waits for more only while little has come, so nothing piles up.
    read: (octets) => assert.ok(readControlFrameType(octets) !== null || octets.length < 520),
  },
  "replies to a gRPC probe": {
    samples: [hex("00 00000002 0801"), hex("00 00040000")],
    pieces: [hex("ff"), hex("01"), hex("00 00000010")],
    read: (octets) => void decodeResponse(octets),
  },
  "Protocol Buffers, as the library gives them to a route": {
    samples: [encodeMessage(changeRequest, { zone: "example", changes }), ""],
    pieces: [hex("1200"), hex("0b"), hex("ff")],
    read: (octets) => decodeMessage(changeRequest, octets),
  },
  "frames of the cluster": {
    samples: [Buffer.concat([encodeFrame({ kind: "a", list: [1, hex("00")] }), encodeFrame(null)])],
    pieces: [...SIZES, hex("00000001 c0"), hex("91"), hex("dcffff")],
    read(octets) {
      const socket = new PassThrough().on("error", () => {});
      receiveFrames(socket, 1 << 20, () => {});
      for (const part of partsOf(octets, 7)) socket.emit("data", part);
    },
  },
  "journals of transfers": {
    samples: [Buffer.concat([JOURNAL_HEAD, ENTRIES])],
    pieces: [...SIZES, ENTRIES],
    read(octets) {
      const { entries, size } = readJournal(octets, anySum);
      assert.ok(size <= octets.length);
      for (const one of entries) decodeEntry(octets.subarray(one.at, one.at + one.size), anySum);
    },
  },
  "journals of updates": {
    samples: [Buffer.concat([encodeUpdatesHead(new Uint8Array(32), null, anySum), ENTRIES])],
    pieces: [...SIZES, ENTRIES],
    read: (octets) => readUpdates(octets, anySum),
  },
};
