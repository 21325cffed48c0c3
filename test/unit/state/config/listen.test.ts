// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import fc from "fast-check";
import {
  isLoopback,
  type ListenAddress,
  listenText,
  parseDnsListen,
  parseListen,
} from "../../../../src/state/config/listen.ts";

function one(text: string): ListenAddress {
  const parsed = parseListen(text);
  assert.ok(typeof parsed !== "string", `${text}: ${String(parsed)}`);
  assert.equal(parsed.length, 1);
  return parsed[0]!;
}

test("addresses of both families are parsed", () => {
  assert.deepEqual(one("127.0.0.1:5300"), {
    family: 4,
    address: "127.0.0.1",
    port: 5300,
    every: false,
  });
  assert.deepEqual(one("[2001:DB8:0::1]:53"), {
    family: 6,
    address: "2001:db8::1",
    port: 53,
    every: false,
  });
});

test("an IPv4-mapped address is read as IPv4", () => {
  assert.deepEqual(one("[::ffff:192.0.2.1]:53"), one("192.0.2.1:53"));
  assert.deepEqual(one("[::ffff:0:0]:53"), one("0.0.0.0:53"));
  assert.equal(typeof parseListen("::ffff:192.0.2.1:53"), "string");
});

test("wildcards stand for every address", () => {
  assert.deepEqual(parseListen("*:53"), [
    { family: 4, address: "0.0.0.0", port: 53, every: true },
    { family: 6, address: "::", port: 53, every: true },
  ]);
  assert.deepEqual(parseListen(":53"), parseListen("*:53"));
  assert.equal(one("0.0.0.0:53").every, true);
  assert.equal(one("[::]:53").every, true);
});

test("any other address is refused with an explanation", () => {
  for (const text of ["", "53", "localhost:53", "127.0.0.1:", "127.0.0.1:x", "[127.0.0.1]:53"]) {
    assert.equal(typeof parseListen(text), "string", text);
  }
  for (const text of ["::1:53", "[::1]", "[::1:53", "1.2.3.4:053x", "1.2.3:53", " 1.2.3.4:53"]) {
    assert.equal(typeof parseListen(text), "string", text);
  }
  assert.match(String(parseListen("192.0.2.1", "53")), /has no port; write 192\.0\.2\.1:53$/);
  assert.match(String(parseListen("::1", "53")), /has no port; write \[::1\]:53$/);
  assert.match(String(parseListen("192.0.2.1")), /has no port; write 192\.0\.2\.1:PORT$/);
  assert.match(String(parseListen("1.2.3.4:65536")), /maximum is 65535/);
});

test("loopback addresses are recognised", () => {
  assert.ok(isLoopback(one("127.9.9.9:1")));
  assert.ok(isLoopback(one("[::1]:1")));
  assert.ok(!isLoopback(one("0.0.0.0:1")));
  assert.ok(!isLoopback(one("[::]:1")));
  assert.ok(!isLoopback(one("192.0.2.1:1")));
});

test("a parsed address can be printed and parsed again", () => {
  const address = fc.oneof(
    fc.ipV4(),
    fc.ipV6().map((text) => `[${text}]`),
  );
  fc.assert(
    fc.property(address, fc.integer({ min: 0, max: 65_535 }), (host, port) => {
      const listen = one(`${host}:${port}`);
      assert.deepEqual(one(listenText(listen)), listen);
    }),
  );
});

test("only a link-local address of node.listen names an interface", () => {
  const listen = { family: 6, address: "fe80::53%eth0.7", port: 53, every: false };
  assert.deepEqual(parseDnsListen("[FE80:0::53%eth0.7]:53"), [listen]);
  assert.equal(listenText(listen), "[fe80::53%eth0.7]:53");

  assert.match(String(parseDnsListen("[2001:db8::53%eth0]:53")), /is not link-local/);
  assert.match(String(parseDnsListen("[fe80::53%]:53")), /is not an IP address/);
  assert.match(String(parseListen("[fe80::53%eth0]:53")), /is not an IP address/);
});
