// SPDX-License-Identifier: Apache-2.0
/** `update-policy` as rights. test/slow/zones/update-rights.test.ts compares the verdicts with BIND. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { importBind } from "../../../../../src/features/import/bind/convert.ts";

function convert(policy: string, more = "") {
  const keys = ["a.z.test", "b"].map(
    (id) => `key ${id} { algorithm hmac-sha256; secret "MTIz"; };`,
  );
  const text = `${keys.join("\n")} options { notify no; allow-transfer { none; }; }; ${more}
zone z.test { type primary; file z; update-policy ${policy}; };`;
  const { yaml, notes } = importBind("/named.conf", () => ({ text }));
  const made = parse(yaml!);
  const rights = (id: string) =>
    made.keys[id].rights?.map(({ zones: _, ...rule }: { zones: unknown }) => rule);
  return { made, rights, told: notes.map((one) => one.text).join("\n") };
}

test("each key gets the rules of its identities, in their order", () => {
  const { made, rights, told } = convert(`{
    deny * name www.z.test A; grant *.z.test selfsub . ANY; grant b wildcard *.dyn.z.test; }`);
  const deny = { names: ["www"], types: ["A"], deny: true };
  assert.deepEqual(rights("a.z.test"), [deny, { names: ["**.a"] }]);
  assert.deepEqual(rights("b"), [
    deny,
    { names: ["*.**.dyn"], exceptTypes: ["SOA", "NS", "RRSIG"] },
  ]);
  assert.deepEqual(made.zones["z.test"].allowUpdate, [{ key: "a.z.test" }, { key: "b" }]);
  assert.doesNotMatch(told, /update-policy/);
});

test("a limited key keeps all rights where allow-update has it", () => {
  const other = "zone y.test { type primary; file y; allow-update { key b; }; };";
  assert.deepEqual(convert("{ grant b zonesub TXT; }", other).made.keys.b.rights, [
    { zones: ["y.test"] },
    { zones: ["z.test"], types: ["TXT"] },
  ]);
});

test("a rule that cannot be expressed is reported, and the result allows less", () => {
  const counted = convert("{ grant b zonesub A(1) TXT; grant b zonesub A; }");
  assert.deepEqual(counted.rights("b")[0], { types: ["A"], deny: true });
  assert.match(counted.told, /A\(1\) is denied/);
  const external = convert('{ deny "local:/s" external * MX; grant b zonesub ANY; }');
  assert.deepEqual(external.rights("b"), [{ types: ["MX"], deny: true }, {}]);
  assert.match(external.told, /external is not supported, so it now applies to all keys/);
  for (const policy of ["local", "{ grant * tcp-self . PTR; }", "{ grant c zonesub ANY; }"]) {
    const { made, told } = convert(policy);
    assert.equal(made.zones["z.test"].allowUpdate, undefined);
    assert.match(told, /update-policy.* left out/);
  }
});
