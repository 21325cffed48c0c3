// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import { withBranches } from "../../../../src/steering/resource/shares.ts";

const HEAD = `pops: { fra: { latitude: 50, longitude: 8 } }
maps: { world: { default: EU } }
pools:
  a: { endpoints: { e: { pop: fra, v4: 192.0.2.1 } } }
  b: { endpoints: { e: { pop: fra, v4: 192.0.2.2 } } }
zones: {}
policies:
`;

function load(...policies: readonly string[]) {
  const text = new TextEncoder().encode(HEAD + policies.map((one) => `  ${one}\n`).join(""));
  const { value, faults } = loadConfigText("/azimuth.yaml", text, { defaultCountryFile: "" });
  const found = faults.filter(({ key }) => !/UNUSED|NO_ZONES|UNREACHABLE/.test(key));
  return {
    policies: value?.state.policies ?? [],
    findings: found.map((one) => `${one.key} ${one.detail}`).join("\n"),
  };
}

test("shares with an overflow are a list whose first step is shared", () => {
  const short = load("www: { shares: { b: 10%, a: 90% }, overflow: b }");
  const shares = [{ at: 0, weights: [90, 10] }];
  assert.deepEqual(short.policies[0]!.match, [
    { location: "default", pools: ["a", "b", "b"], shares },
  ]);
  assert.deepEqual(load("www: { pools: [{ a: 90, b: 10 }, b] }"), { ...short, findings: "" });
});

test("each path through the shares is a branch", () => {
  const { policies } = load(
    "in: { shares: { a: 1, b: 1 } }",
    "www: { match: { EU: { b: 1 }, default: [a, { policy:in: 1 }] } }",
  );
  const ids = withBranches(policies).map(({ id }) => id);
  const nested = ["www/policy:in", "www/policy:in/a", "www/policy:in/b"];
  assert.deepEqual(ids, ["in", "in/a", "in/b", "www", "www/b", ...nested]);
});

test("wrong shares, and too many, are reported", () => {
  const step = "{ a: 1, b: 1 }, ";
  const rows = [
    ["shares: { a: 90%, b: 20% }", /add up to 110 %/],
    ["shares: { a: 0 }", /more than 0/],
    ["pools: [{ a: half }]", /percentage such as 90%/],
    ["shares: { a: -1, b: 2 }", /at least 0/],
    ["shares: { a: 1, c: 1 }", /"c"/],
    ["pool: a, overflow: b", /without shares/],
    ["pool: a, shares: { b: 1 }", /either pool or shares/],
    ["shares: { policy:www: 1 }", /in a loop/],
    [`pools: [${step.repeat(5)}]`, /CONFIG_SHARES .* more than 4 levels/],
    ["pool: a, machines: 2", /without `picker: name`/],
    ["pool: a, picker: name, answers: 3", /more than `machines`/],
  ] as const;
  for (const [fields, finding] of rows) assert.match(load(`www: { ${fields} }`).findings, finding);
});
