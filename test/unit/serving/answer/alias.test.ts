// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { ALIAS_DEPTH_MAX } from "../../../../src/base/layout/limits.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { createWorld, replyOf } from "../../../support/world.ts";

const HEAD = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns.example.com.\n$TTL 60\n";
const chain = Array.from({ length: 20 }, (_, i) => `c${i} CNAME c${i + 1}\n`).join("");
const world = createWorld({ zones: { "t.": `${HEAD}${chain}c20 A 192.0.2.2\n` } });

test("a chain of aliases is followed ALIAS_DEPTH_MAX times, then given as it is", () => {
  const message = replyOf(world, composeQuery({ name: "c0.t.", type: "A" }), { tcp: true });
  assert.equal(message.answers.length, ALIAS_DEPTH_MAX);
  assert.equal(message.rcode, 0);
  const near = replyOf(world, composeQuery({ name: "c5.t.", type: "A" }), { tcp: true });
  assert.deepEqual([near.answers.length, near.answers.at(-1)!.type], [16, 1]);
});
