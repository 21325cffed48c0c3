// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { configWith, expectMarked } from "../../../../support/marked-config.ts";

/** Checks policies; `www` is the one that a name has. */
const expectPolicies = (policies: string, maps?: string): string[] =>
  expectMarked(configWith({ policies, ...(maps === undefined ? {} : { maps }) }));

test("a policy can name others, in any place of its lists", () => {
  const details = expectPolicies(`policies:
  eu: { pools: [eu, us], ttlSecs: 30 }
  us: { pool: us }
  www: { match: { EU: policy:eu, default: [policy:us, eu] }, allDown: none }`);
  assert.deepEqual(details, []);
});

test("a named policy must exist, and a policy in a list of pools is not mistaken for a pool", () => {
  const details = expectPolicies(`policies:
  europe: { pool: eu }
  www: { pools: [<CONFIG_REFERENCE>europe, <CONFIG_REFERENCE>policy:erope, policy:europe, <CONFIG_POOL_TWICE>policy:europe] }`);
  assert.match(details.join("\n"), /there is no pool "europe"; did you mean policy:europe\?/);
  assert.match(details.join("\n"), /there is no policy "erope"; did you mean europe\?/);
});

test("circular policies are refused, once for each cycle", () => {
  const details = expectPolicies(`policies:
  a: { match: { EU: [eu, <CONFIG_POLICY_CHAIN>policy:b], default: eu } }
  b: { pools: [policy:c, policy:a] }
  c: { pool: eu }
  self: { pool: <CONFIG_POLICY_CHAIN>policy:self }
  www: { pools: [policy:a, policy:self] }`);
  assert.deepEqual(details, [
    "policies refer to each other in a loop: a → b → a",
    "policies refer to each other in a loop: self → self",
  ]);
});

test("nested policies must share one map, and their depth is limited", () => {
  const maps = "maps: { world: { country: default, default: EU }, other: { default: EU } }";
  const [detail] = expectPolicies(
    `policies:
  eu: { map: other, pool: eu }
  www: { map: world, pools: [eu, <CONFIG_POLICY_CHAIN>policy:eu] }`,
    maps,
  );
  assert.match(detail!, /www has map world, and eu has map other/);
  const chain = (length: number, mark: string) =>
    `policies:\n  p0: { pool: eu }\n${Array.from({ length }, (_, i) => {
      const last = i === length - 1;
      return `  ${last ? "www" : `p${i + 1}`}: { pool: ${last ? mark : ""}policy:p${i} }`;
    }).join("\n")}`;
  assert.deepEqual(expectPolicies(chain(8, "")), []);
  assert.match(
    expectPolicies(chain(9, "<CONFIG_POLICY_CHAIN>")).join(),
    /www starts a chain of more/,
  );
});

test("options have an effect where they are written", () => {
  const details = expectPolicies(`policies:
  eu: { pool: eu, ttlSecs: 30, <CONFIG_NO_EFFECT>allDown: none }
  us: { pool: us }
  www: { match: { EU: policy:eu, default: policy:us }, fence: true, <CONFIG_NO_EFFECT>ttlSecs: 60 }`);
  assert.match(
    details.join("\n"),
    /policy www: ttlSecs has no effect, because this policy lists only other policies/,
  );
  assert.match(details.join("\n"), /policy eu: allDown has no effect, because no name uses/);
});

test("endpoints that a policy reaches through others must have what a name is asked for", () => {
  const details = expectMarked(
    configWith({
      pools: `pools:
  eu: { endpoints: { e1: { pop: fra, v4: 192.0.2.1 } } }
  cdn: { endpoints: { c1: { pop: iad, target: cdn.example.net } } }`,
      policies: `policies:
  cdn: { pool: cdn }
  www: { pools: [eu, policy:cdn] }`,
      zones: "zones: { example.org: { file: z, steer: { www: <CONFIG_STEER_KIND>www } } }",
    }),
  );
  assert.match(details.join(), /endpoint cdn\/c1 has a CNAME target but no address/);
});

test("a policy that leaves out POPs needs others in each row", () => {
  const second = (policy: string): string[] =>
    expectPolicies(`policies:
  first: { match: { EU: eu, default: us } }
  www: ${policy}`);
  assert.deepEqual(second("{ pools: [policy:first], skip: 1 }"), []);
  assert.deepEqual(second("{ match: { EU: eu, default: us }, skip: 1 }"), []);
  const fenced = "{ match: { EU: eu, default: [us, eu] }, fence: true, skip: <CONFIG_SKIP>1 }";
  assert.match(second(fenced).join(), /rule EU: skip leaves out fra, and no other POP is left/);
  assert.equal(second("{ pools: [eu, us], order: weight, <CONFIG_NO_EFFECT>skip: 1 }").length, 1);
});
