// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import {
  getCachedFlattening,
  listFlattenedVersions,
} from "../../../../src/serving/sign/flatten.ts";
import type { PoolsAndPolicies } from "../../../../src/serving/sign/offers.ts";
import { numbered, stateOf } from "./offered.ts";

function flat(states: readonly PoolsAndPolicies[], type: number): string | undefined {
  const found = getCachedFlattening(states).recordsOf("policy", type);
  return found?.rdatas.map((one) => `${found.ttl} ${rdataToText(type, one)}`).join();
}

const version = (...states: PoolsAndPolicies[]) =>
  listFlattenedVersions(true, states, ["policy"])![0];

test("the wanted steering is flattened, and the active one only fills in missing types", () => {
  const old = stateOf(numbered(1, () => ({ v6: "2001:db8::1", target: "old.example." })));
  const wanted = stateOf(
    numbered(2, (i) => ({ target: `T${1 - i}.example.` })),
    { ttlSecs: 9 },
  );
  assert.equal(flat([old, wanted], Type.A), "9 10.0.0.0,9 10.0.0.1");
  assert.equal(flat([old, wanted], Type.CNAME), "9 t1.example.");
  assert.equal(flat([old, wanted], Type.AAAA), undefined, "both families come from one version");

  const plain = stateOf(numbered(2));
  assert.equal(flat([old, plain], Type.CNAME), "300 old.example.");
  assert.equal(flat([plain], Type.CNAME), undefined);
  assert.notEqual(version(old, plain), version(plain));
});

test("the version changes with the transferred data, and not when old variants are removed", () => {
  const [old, wanted] = [stateOf(numbered(1)), stateOf(numbered(2))];
  assert.notEqual(version(old), version(old, wanted));
  assert.equal(version(old, wanted), version(wanted));
  assert.equal(version(stateOf(numbered(2), { answers: 2, ttlMaxSecs: 900 })), version(wanted));
  assert.notEqual(version(stateOf(numbered(2), { ttlSecs: 9 })), version(wanted));
});

test("other endpoints are flattened although the list of policies is the same object", () => {
  const old = stateOf(numbered(1));
  const wanted = { ...old, pools: stateOf(numbered(2)).pools };
  assert.equal(flat([old], Type.A), "300 10.0.0.0");
  assert.equal(flat([old, wanted], Type.A), "300 10.0.0.0,300 10.0.0.1");
  assert.notEqual(version(old, wanted), version(old));
});
