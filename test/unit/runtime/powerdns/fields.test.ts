// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  countAt,
  listAt,
  nameAt,
  nameOfId,
  nameToPowerDnsId,
  textAt,
} from "../../../../src/runtime/powerdns/fields.ts";

test("an id stands for a name, with or without its final dot", () => {
  for (const [name, id] of [
    ["example.org.", "example.org."],
    ["0/25.2.0.192.in-addr.arpa.", "0=2F25.2.0.192.in-addr.arpa."],
    ["_a.test.", "=5Fa.test."],
    [".", "=2E"],
  ] as const) {
    assert.deepEqual([nameToPowerDnsId(name), nameOfId(id)], [id, name]);
  }
  assert.equal(nameOfId("Example.ORG"), "example.org.");
  assert.throws(() => nameOfId("a=2"), { status: 400 });
});

test("null is a missing field, and a refusal names its field", () => {
  assert.equal(listAt(null, "rrsets"), null);
  assert.equal(countAt("60", "ttl", 100), 60);
  assert.throws(() => textAt(null, "rrsets.0.type"), { message: "rrsets.0.type: is missing" });
  assert.throws(() => countAt(-1, "ttl", 100), /^Error: ttl: must be a whole number/);
  assert.throws(() => nameAt("example.org", "name"), { status: 422, message: /^name: .* dot$/ });
});
