// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { computeSignatureBudget, listBudgetTerms } from "../../../../src/serving/sign/budget.ts";
import { loadEdit } from "../../../../src/state/config/edit.ts";
import { loadConfigText } from "../../../../src/state/config/load.ts";

const text = (max: number, answers = 1, dnssec = "on") =>
  Buffer.from(`node: { signing: { variantsMax: ${max} } }
pops:
  fra: { latitude: 50.1, longitude: 8.7 }
maps:
  world: { default: EU }
pools:
  web:
    endpoints:
      a: { pop: fra, v4: 192.0.2.1, v6: "2001:db8::1" }
      b: { pop: fra, v4: 192.0.2.2 }
      c: { pop: fra, v4: 192.0.2.3 }
policies:
  web: { pool: web, answers: ${answers} }
zones:
  a.example: { file: a.zone, dnssec: on, steer: { www: web, api: web } }
  b.example: { file: b.zone, dnssec: ${dnssec}, steer: { www: web } }
`);

const load = (octets: Uint8Array) =>
  loadConfigText("/etc/azimuth.yaml", octets, { defaultCountryFile: "" });

test("each name and type needs its variants and one NODATA record, in signed zones only", () => {
  const { state } = load(text(18)).value!;
  assert.deepEqual(listBudgetTerms(state, state.zones[0]!), [
    { policy: "web", type: "A", names: 2, variants: 3, signatures: 8 },
    { policy: "web", type: "AAAA", names: 2, variants: 1, signatures: 4 },
  ]);
  assert.equal(computeSignatureBudget(state).signatures, 18);
  assert.equal(computeSignatureBudget(load(text(18, 1, "off")).value!.state).signatures, 12);
});

test("the limit is for all zones together, and the finding names the largest part", () => {
  const { value, faults } = load(text(17));
  assert.equal(value, null);
  const { key, place, detail } = faults.at(-1)!;
  assert.deepEqual([key, place.line], ["DNSSEC_BUDGET", 13]);
  assert.match(
    detail,
    /need 18 .* is 17.* a\.example\.: policy web, A: 2 names with 3 variants each/,
  );
});

test("an edit of a policy or of a zone does not get past the limit", () => {
  const edited = (max: number, ...change: [number, string]) => {
    const octets = text(max, 1, "off");
    const { value, faults } = load(octets);
    return loadEdit("/etc/azimuth.yaml", { octets, value: value!, faults }, text(max, ...change));
  };
  for (const change of [
    [2, "off"],
    [1, "on"],
  ] satisfies [number, string][]) {
    assert.notEqual(edited(18, ...change), null);
    assert.equal(edited(17, ...change), null);
  }
});
