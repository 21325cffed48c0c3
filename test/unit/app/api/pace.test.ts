// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createPace, plainAddress } from "../../../../src/app/api/pace.ts";

test("a token bucket allows a burst and refills over time", () => {
  let now = 0;
  const pace = createPace({ rate: () => 0.5, size: () => 3, now: () => now });
  const client = "192.0.2.1";
  for (let i = 0; i < 3; i += 1) {
    assert.equal(pace.wait(client), 0);
    pace.take(client);
  }
  assert.equal(pace.wait(client), 2);
  assert.equal(pace.wait("192.0.2.2"), 0, "others have their own");
  now = 1;
  assert.equal(pace.wait(client), 1);
  now = 2;
  assert.equal(pace.wait(client), 0);
  now = 1000;
  for (let i = 0; i < 3; i += 1) pace.take(client);
  assert.ok(pace.wait(client) > 0, "it never holds more than its size");
});

test("a /64 is one client, and IPv4 is the same in both forms", () => {
  const pace = createPace({ rate: () => 1, size: () => 1, now: () => 0 });
  pace.take("2001:db8::1");
  assert.ok(pace.wait("2001:db8::ffff:2") > 0);
  assert.equal(pace.wait("2001:db8:0:1::1"), 0);
  pace.take("::ffff:192.0.2.1");
  assert.ok(pace.wait("192.0.2.1") > 0);
  assert.equal(plainAddress("::ffff:192.0.2.1"), "192.0.2.1");
});

test("the oldest client is evicted when there are too many", () => {
  const pace = createPace({ rate: () => 1, size: () => 1, now: () => 0 });
  const client = (i: number): string => `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`;
  for (let i = 0; i <= 10_000; i += 1) pace.take(client(i));
  assert.equal(pace.wait(client(0)), 0);
  assert.ok(pace.wait(client(1)) > 0);
});
