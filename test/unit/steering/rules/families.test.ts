// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findFamilyFaults, listNewUnequalShares } from "../../../../src/steering/rules/families.ts";
import { createFolder, desiredState } from "../../../support/control.ts";

function createState(t, www: string, steer = "www") {
  const text = `pops: { fra: { latitude: 50, longitude: 8 } }
pools:
  own: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } }
  old: { endpoints: { a: { pop: fra, v4: 192.0.2.2 } } }
  dual: { endpoints: { a: { pop: fra, v4: 192.0.2.3, v6: "2001:db8::3" } } }
  six: { endpoints: { a: { pop: fra, v6: "2001:db8::4" } } }
  rented: { endpoints: { a: { pop: fra, host: cdn.example.net. } } }
maps: { world: { default: EU } }
policies: { www: { ${www} }, inner: { pool: own }, decided: { pool: own, families: together } }
zones: { plain.example: { file: plain.example.zone, steer: { cdn: ${steer} } } }
`;
  return desiredState(createFolder(t).folder, text);
}

const UNEQUAL = "shares: { own: 90%, dual: 10% }";

test("shares with unequal families are an error, unless the policy has `families`", (t) => {
  const found = (www: string, steer?: string) =>
    findFamilyFaults(createState(t, www, steer), () => ({ file: "", line: 0, column: 0 }))
      .map(({ key, detail }) => `${key} ${detail}`)
      .join();
  assert.equal(
    found(UNEQUAL),
    "STEER_FAMILY policy www, rule default: dual has IPv6 addresses, and own has none. Add them, or write " +
      "`families: together` to keep the shares, or `families: apart` to answer all AAAA queries from dual",
  );
  assert.match(found("pools: [old, { policy:inner: 1, dual: 1 }]"), /and policy:inner has none/);
  assert.match(found("shares: { six: 1, dual: 1 }"), /dual has IPv4 addresses, and six has none/);
  for (const sound of [
    `${UNEQUAL}, families: together`,
    `${UNEQUAL}, families: apart`,
    "shares: { policy:decided: 1, dual: 1 }",
    "shares: { own: 0, dual: 1 }",
    "shares: { own: 1, old: 1 }",
    "shares: { own: 1, rented: 1 }",
    "shares: { dual: 1, rented: 1 }",
    "pools: [own, dual]",
  ]) {
    assert.equal(found(sound), "", sound);
  }
  assert.equal(found(UNEQUAL, "{ policy: www, types: [A] }"), "");
});

test("unequal shares that are served already block no other change", (t) => {
  const [sound, stored] = [createState(t, "pool: own"), createState(t, UNEQUAL)];
  assert.equal(listNewUnequalShares(sound, stored).length, 1);
  assert.deepEqual(listNewUnequalShares(stored, createState(t, `${UNEQUAL}, ttlSecs: 9`)), []);
});
