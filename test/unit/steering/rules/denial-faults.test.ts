// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listAdvice } from "../../../../src/reconciler/jobs/advice.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { createFolder } from "../../../support/control.ts";

const RULES = { match: { EU: ["old"], default: ["dual"] } };
const SHARES = { shares: { old: 10, dual: 90 } };

function listFindings(t, policy, types = ["A", "AAAA"]) {
  const { write } = createFolder(t);
  write("zone", "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
  const config = {
    node: { state: "state", limits: { tableMiB: 16 } },
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    maps: {
      world: { default: "NA", networks: { de: { prefixes: ["10.0.0.0/16"], location: "EU/DE" } } },
    },
    pools: {
      old: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" } } },
      dual: { endpoints: { a: { pop: "iad", v4: "192.0.2.2", v6: "2001:db8::2" } } },
    },
    policies: { www: policy },
    zones: { "a.test": { file: "zone", steer: { www: { policy: "www", types } } } },
  };
  const { core } = compileAll(write("azimuth.yaml", JSON.stringify(config))).compiled;
  return listAdvice(core.desired, core.maps, () => ({ file: "", line: 0, column: 0 }))
    .map(({ key }) => key)
    .filter((key) => key.endsWith("DENIAL"));
}

test("a rule or a branch that denies AAAA to some clients is a finding", (t) => {
  assert.deepEqual(listFindings(t, RULES), ["STEER_IPV6_DENIAL"]);
  assert.deepEqual(listFindings(t, { ...SHARES, families: "together" }), ["STEER_IPV6_DENIAL"]);
  const withStandby = { match: { EU: ["old", "dual"], default: ["dual"] } };
  assert.deepEqual(listFindings(t, withStandby), ["STEER_IPV6_DENIAL"]);

  assert.deepEqual(listFindings(t, RULES, ["A"]), [], "the advice works");
  assert.deepEqual(
    listFindings(t, { ...SHARES, families: "apart" }),
    [],
    "the other branch answers",
  );
  assert.deepEqual(listFindings(t, { pools: ["old", "dual"] }), [], "a standby gets nobody");
  assert.deepEqual(listFindings(t, { pool: "old" }), [], "nobody gets IPv6");
});

test("an outage that can deny a name to one rule alone is a finding", (t) => {
  const find = (options) => listFindings(t, { ...RULES, ...options }, ["A"]);
  assert.deepEqual(find({ fence: true, allDown: "none" }), ["STEER_DENIAL"]);
  assert.deepEqual(find({ fence: true, allDown: "servfail" }), ["STEER_DENIAL"]);

  assert.deepEqual(find({ fence: true }), [], "the advice works");
  assert.deepEqual(find({ allDown: "none" }), [], "all rules run out together");
});
