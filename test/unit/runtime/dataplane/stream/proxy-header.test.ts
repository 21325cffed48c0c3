// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  PROXY_HEADER_SIZE_MAX,
  readProxyHeader,
} from "../../../../../src/runtime/dataplane/stream/proxy-header.ts";

const SIGNATURE = [13, 10, 13, 10, 0, 13, 10, 81, 85, 73, 84, 10];

/** A header of version 2 with the octets that its length counts. */
function v2(command: number, family: number, ...rest: readonly number[]): Uint8Array {
  const head = [...SIGNATURE, command, family, rest.length >> 8, rest.length & 255];
  return Uint8Array.from([head, rest].flat());
}

const V4 = [192, 0, 2, 1, 198, 51, 100, 7, 0x9c, 0x40, 0, 53];
const octets = (text: string): Uint8Array => new TextEncoder().encode(text);

test("§2.2: addresses of both families are read, TLVs are skipped, and following data is untouched", () => {
  const plain = readProxyHeader(Uint8Array.of(...v2(0x21, 0x11, ...V4), 1, 2, 3));
  assert.ok(plain.kind === "header" && plain.client !== null);
  assert.equal(plain.size, 28);
  assert.deepEqual([...plain.client.octets.subarray(0, 5)], [192, 0, 2, 1, 0]);
  assert.deepEqual([plain.client.family, plain.client.port], [4, 40_000]);
  const tlv = readProxyHeader(v2(0x21, 0x12, ...V4, 4, 0, 1, 9));
  assert.ok(tlv.kind === "header" && tlv.size === 32);
  const addresses = [...new Uint8Array(15), 1, ...new Uint8Array(15), 2];
  const six = readProxyHeader(v2(0x21, 0x21, ...addresses, 0, 99, 0, 53));
  assert.ok(six.kind === "header" && six.client?.family === 6 && six.client.port === 99);
  assert.equal(six.client.octets[15], 1);
});

test("an IPv4 client of a balancer's IPv6 socket is an IPv4 client", () => {
  const mapped = (...v4: readonly number[]) => [...new Uint8Array(10), 255, 255, ...v4];
  const client = {
    family: 4,
    octets: Uint8Array.of(192, 0, 2, 1, ...new Uint8Array(12)),
    port: 99,
  };
  for (const header of [
    v2(0x21, 0x22, ...mapped(192, 0, 2, 1), ...mapped(192, 0, 2, 2), 0, 99, 0, 53),
    octets("PROXY TCP6 ::ffff:192.0.2.1 ::ffff:192.0.2.2 99 53\r\n"),
  ]) {
    assert.deepEqual(readProxyHeader(header), { kind: "header", size: header.length, client });
  }
});

test("§2.2: LOCAL and families without an address make the sender the client", () => {
  const headers = [v2(0x20, 0), v2(0x20, 0x11, ...V4), v2(0x21, 0), v2(0x21, 0x31, ...V4)];
  for (const header of headers) {
    assert.deepEqual(readProxyHeader(header), {
      kind: "header",
      size: header.length,
      client: null,
    });
  }
});

test("§2.2: a header may have any 16-bit length, and the content of LOCAL is ignored", () => {
  const tlv = new Array<number>(65_535 - V4.length).fill(7);
  const long = v2(0x21, 0x11, ...V4, ...tlv);
  const read = readProxyHeader(long);
  assert.ok(read.kind === "header" && read.size === PROXY_HEADER_SIZE_MAX && read.client !== null);
  assert.equal(readProxyHeader(long.subarray(0, -1)).kind, "more");
  assert.equal(readProxyHeader(v2(0x20, 0xf7, 1, 2)).kind, "header");
});

test("§2.2: other versions, unknown commands and impossible lengths are rejected", () => {
  const wrong = [
    v2(0x11, 0x11, ...V4),
    v2(0x22, 0x11, ...V4),
    v2(0x21, 0x11, ...V4.slice(1)),
    v2(0x21, 0x21, ...V4),
    // Families and protocols that are not assigned.
    v2(0x21, 0x41, ...V4),
    v2(0x21, 0xf1, ...V4),
    v2(0x21, 0x13, ...V4),
    octets("GET / HTTP/1.1\r\n"),
    Uint8Array.of(0, 29, 1, 2),
  ];
  for (const one of wrong) assert.equal(readProxyHeader(one).kind, "malformed", String(one));
});

test("§2.1: version 1 lines are parsed", () => {
  const line = octets("PROXY TCP4 192.0.2.1 198.51.100.7 40000 53\r\nxx");
  const read = readProxyHeader(line);
  assert.ok(read.kind === "header" && read.size === line.length - 2);
  assert.deepEqual([read.client?.family, read.client?.port], [4, 40_000]);
  const six = readProxyHeader(octets("PROXY TCP6 2001:db8::1 2001:db8::2 1 2\r\n"));
  assert.ok(six.kind === "header" && six.client?.octets[15] === 1);
  const unknown = readProxyHeader(octets("PROXY UNKNOWN whatever it is\r\n"));
  assert.ok(unknown.kind === "header" && unknown.client === null);
  for (const wrong of [
    "PROXY TCP4 192.0.2.1 198.51.100.7 40000\r\n",
    "PROXY TCP4 2001:db8::1 2001:db8::2 1 2\r\n",
    "PROXY TCP4 192.0.2.1 198.51.100.7 65536 53\r\n",
    "PROXY TCP4 192.0.2.1 198.51.100.7 040 53\r\n",
    "PROXY UDP4 192.0.2.1 198.51.100.7 1 2\r\n",
    "PROXY TCP4 192.0.2.1 198.51.100.7 1 2\n",
    `PROXY UNKNOWN ${"x".repeat(200)}`,
  ]) {
    assert.equal(readProxyHeader(octets(wrong)).kind, "malformed", wrong);
  }
});

test("X2: every prefix of a header gives MORE, and trailing data does not change the header", () => {
  const sound = [
    v2(0x21, 0x11, ...V4, 4, 0, 1, 9),
    v2(0x20, 0),
    octets("PROXY TCP4 192.0.2.1 198.51.100.7 40000 53\r\n"),
  ];
  for (const header of sound) {
    for (let size = 0; size < header.length; size += 1) {
      assert.equal(readProxyHeader(header.subarray(0, size)).kind, "more", String(size));
    }
    fc.assert(
      fc.property(fc.uint8Array(), (data) => {
        const both = Uint8Array.of(...header, ...data);
        assert.deepEqual(readProxyHeader(both), readProxyHeader(header));
      }),
    );
  }
});

test("X1, X3: any octets are read, and no header is longer than its bound or than the octets", () => {
  const start = fc.constantFrom<number[]>(
    [],
    SIGNATURE,
    [...SIGNATURE, 0x21],
    [80, 82, 79, 88, 89, 32],
  );
  fc.assert(
    fc.property(start, fc.uint8Array({ maxLength: 60 }), (from, rest) => {
      const all = Uint8Array.of(...from, ...rest);
      const read = readProxyHeader(all);
      if (read.kind !== "header") return;
      assert.ok(read.size <= all.length && read.size <= PROXY_HEADER_SIZE_MAX);
    }),
  );
});
