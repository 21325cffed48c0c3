// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import type { Answered } from "../../../../src/runtime/net/resolver.ts";
import { ADDRESSES_MAX, createHostSource } from "../../../../src/runtime/sources/host.ts";
import type { Found, HostLookup } from "../../../../src/steering/discovery/types.ts";
import {
  answered,
  foundOf,
  NXDOMAIN,
  type Script,
  simulate,
} from "../../../support/steering/hosts.ts";

const [V4, V6, OTHER] = ["192.0.2.1", "2001:db8::1", "192.0.2.2"];
const MINUTE = 60_000;
const by =
  (a: Answered | string, aaaa: Answered | string): Script =>
  ({ type }) =>
    type === Type.A ? a : aaaa;
const BOTH = by(answered([V4]), answered([V6]));

async function watch(script: Script, last: Found | null = null, more: Partial<HostLookup> = {}) {
  const seen = simulate(
    createHostSource,
    { kind: "host", name: "lb.test.", ...more },
    script,
    last,
  );
  await seen.pass(0);
  return seen;
}

test("addresses are reported once, and a family without data has none", async () => {
  const seen = await watch(BOTH);
  await seen.pass(5 * MINUTE);
  assert.deepEqual(seen.targets, [
    { id: V4, v4: V4 },
    { id: V6, v6: V6 },
  ]);
  assert.deepEqual([seen.reports, seen.facts], [[0], { ttlSecs: 60 }]);
  seen.script = by(answered([V4]), answered([], 5));
  await seen.pass(MINUTE);
  assert.deepEqual([seen.ids(), seen.facts, seen.failure], [[V4], { ttlSecs: 60 }, null]);
});

test("a failure keeps the last addresses, and the next answer ends it", async () => {
  const seen = await watch(BOTH);
  seen.script = () => "it did not answer";
  await seen.pass(10 * MINUTE);
  assert.deepEqual([seen.ids(), seen.failure], [[V4, V6], "it did not answer"]);
  seen.script = BOTH;
  await seen.pass(MINUTE);
  assert.deepEqual([seen.ids(), seen.failure], [[V4, V6], null]);
});

test("before the first answer a failure reports no targets", async () => {
  for (const answer of ["SERVFAIL", NXDOMAIN]) {
    const seen = await watch(() => answer);
    assert.deepEqual([seen.targets, typeof seen.failure], [null, "string"]);
  }
});

test("one family that fails keeps its addresses, also those from before a restart", async () => {
  const seen = await watch(by(answered([OTHER]), "SERVFAIL"), foundOf([V4, V6]));
  await seen.pass(5 * MINUTE);
  assert.deepEqual([seen.ids(), seen.failure], [[OTHER, V6], "AAAA: SERVFAIL"]);
  assert.deepEqual([seen.reports, seen.facts.failingFamily], [[0], 6]);
  seen.script = () => "SERVFAIL";
  await seen.pass(MINUTE);
  assert.deepEqual(
    [seen.ids(), seen.facts, seen.failure],
    [[OTHER, V6], { ttlSecs: 60 }, "SERVFAIL"],
  );
});

test("NXDOMAIN removes the addresses after five minutes without a break", async () => {
  const seen = await watch(() => NXDOMAIN, foundOf([V4, V6]));
  await seen.pass(3 * MINUTE);
  seen.script = BOTH;
  await seen.pass(MINUTE);
  seen.script = () => NXDOMAIN;
  await seen.pass(5 * MINUTE - 1);
  assert.deepEqual(seen.ids(), [V4, V6]);
  await seen.pass(2 * MINUTE);
  assert.deepEqual([seen.ids(), seen.facts.missing, seen.failure], [[], true, null]);
  const restarted = await watch(() => NXDOMAIN, foundOf([], { missing: true }));
  assert.deepEqual([restarted.facts.missing, restarted.failure], [true, null]);
});

test("RFC 4074: NXDOMAIN for a family that the name never had is no failure", async () => {
  const seen = await watch(by(answered([V4]), NXDOMAIN));
  assert.deepEqual([seen.ids(), seen.facts, seen.failure], [[V4], { ttlSecs: 60 }, null]);
});

test("the client subnet is sent, and scope 0 is reported", async () => {
  const sent: unknown[] = [];
  const seen = await watch(
    ({ subnet }) => {
      sent.push([subnet!.source, ...subnet!.address]);
      return answered([], 60, 0);
    },
    null,
    { subnet: "198.51.100.77/22" },
  );
  assert.deepEqual(sent[0], [22, 198, 51, 100, 0]);
  for (const scope of [0, 22]) {
    seen.script = by(answered([V4], 60, scope), answered([]));
    await seen.pass(MINUTE);
    assert.equal(seen.facts.ignoresSubnet, scope === 0 ? true : undefined);
  }
});

test("a huge answer is cut, whatever its order", async () => {
  const many = Array.from({ length: 1000 }, (_, i) => `198.18.${i >> 8}.${i & 255}`);
  const seen = await watch(by(answered(many), answered([])));
  seen.script = by(answered(many.toReversed()), answered([]));
  await seen.pass(MINUTE);
  assert.deepEqual([seen.targets!.length, seen.reports], [ADDRESSES_MAX, [0]]);
});

test("an endpoint has the addresses of the last answer, however often they change", async () => {
  let current = V4;
  const script: Script = ({ type }) => answered(type === Type.A ? [current] : [], 20);
  const seen = await watch(script, null, { isEndpoint: true });
  for (current of [OTHER, V4, OTHER, V4]) {
    await seen.pass(16_000);
    assert.deepEqual(seen.ids(), [current]);
  }
});

test("addresses return at once after an empty answer", async () => {
  const seen = await watch(by(answered([V4], 1), answered([], 1)));
  seen.script = () => answered([], 1);
  await seen.pass(10_000);
  assert.deepEqual(seen.ids(), []);
  seen.script = by(answered([V4], 1), answered([], 1));
  await seen.pass(10_000);
  assert.deepEqual(seen.ids(), [V4]);
});
