// SPDX-License-Identifier: Apache-2.0
/** Knot's rules for updates as rights. test/slow/zones/update-rights.test.ts compares the verdicts with Knot. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { importKnot } from "../../../../../src/features/import/knot/convert.ts";

/** Each rule is its lines, joined by semicolons. */
function convert(...rules: readonly string[]) {
  const acls = rules.map((one, i) => `  - id: r${i}; action: update; ${one}\n`);
  const text = `key:\n  - id: k; secret: MTIz\nacl:\n${acls.join("")}zone:
  - domain: z.test; acl: [ ${rules.map((_, i) => `r${i}`)} ]\n`.replaceAll("; ", "\n    ");
  const { yaml, notes } = importKnot("/knot.conf", () => ({ text }));
  const { keys, zones } = parse(yaml!);
  const rights = keys.k.rights?.map(({ zones: _, ...rule }: { zones: unknown }) => rule);
  const told = notes.map((one) => one.text).join("\n");
  return { rights, admitted: zones["z.test"].allowUpdate, told };
}

const OWNER = "update-owner: name; update-owner-name";

test("types, owners and denials keep their order", () => {
  const { rights, admitted } = convert(
    `deny: on; ${OWNER}: www; update-owner-match: equal`,
    `key: k; update-type: [ a, TXT ]; ${OWNER}: [ dyn, x.z.test. ]`,
    `key: k; ${OWNER}: _acme.*; update-owner-match: pattern`,
  );
  assert.deepEqual(admitted, [{ key: "k" }]);
  assert.deepEqual(rights, [
    { names: ["www"], deny: true },
    { names: ["**.dyn", "**.x"], types: ["A", "TXT"] },
    { names: ["_acme.*.z.test."] },
    { types: ["ANY"], deny: true },
  ]);
});

test("rights from one address are not given to another", () => {
  const wide = "key: k; address: 192.0.2.1";
  const { rights, admitted, told } = convert("key: k; update-type: TXT", wide);
  assert.deepEqual([admitted, rights[0], rights.length], [[{ key: "k" }], { types: ["TXT"] }, 2]);
  assert.match(told, /acl r1 is left out: it lacks some addresses of acl r0/);
  const other = convert(wide, "key: k; update-type: TXT");
  assert.deepEqual(other.admitted, [{ prefix: "192.0.2.1/32", key: "k" }]);
  assert.match(other.told, /acl r1 is limited to the addresses of acl r0/);
});

test("a rule that cannot be expressed is reported, and the result allows less", () => {
  const cases: readonly [readonly string[], RegExp][] = [
    [["deny: on; address: 192.0.2.1", "key: k"], /applies to all addresses/],
    [["deny: on; update-type: ODD", "key: k"], /denies all updates: update-type ODD/],
    [["key: k; update-owner: zone; update-owner-match: odd"], /left out.*update-owner-match odd/],
    [["address: 192.0.2.1"], /a rule without a key/],
  ];
  for (const [rules, text] of cases) {
    const { admitted, told } = convert(...rules);
    assert.equal(admitted, undefined);
    assert.match(told, text);
  }
});
