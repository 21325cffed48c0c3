// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findFamilyFaults } from "../../../../src/steering/rules/families.ts";
import { createFolder, desiredState } from "../../../support/control.ts";

test("a share or an order that one family overturns is a finding with its remedy", (t) => {
  const { folder } = createFolder(t);
  const found = (www: string, steer = "www") => {
    const text = `pops: { fra: { latitude: 50, longitude: 8 } }
pools:
  own: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } }
  old: { endpoints: { a: { pop: fra, v4: 192.0.2.2 } } }
  dual: { endpoints: { a: { pop: fra, v4: 192.0.2.3, v6: "2001:db8::3" } } }
  rented: { endpoints: { a: { pop: fra, host: cdn.example.net. } } }
maps: { world: { default: EU } }
policies: { www: { ${www} }, inner: { pool: own } }
zones: { plain.example: { file: plain.example.zone, steer: { cdn: ${steer} } } }
`;
    return findFamilyFaults(desiredState(folder, text), () => ({ file: "", line: 0, column: 0 }))
      .map(({ key, detail }) => `${key} ${detail}`)
      .join();
  };
  assert.equal(
    found("shares: { own: 90%, rented: 10% }"),
    "STEER_FAMILY policy www, rule default: own has no IPv6 address, so its clients get AAAA from rented, " +
      "if its host has IPv6. Write `families: together` in policy www, or give own IPv6 addresses",
  );
  assert.match(found("pools: [own, old, dual]"), /get AAAA from dual\. Write/);
  assert.match(found("pools: [policy:inner, dual]"), /together` in policy inner,/);
  for (const sound of [
    "shares: { own: 90%, rented: 10% }, families: together",
    "shares: { own: 0, dual: 1 }",
    "pools: [dual, own]",
    "pools: [own, old]",
  ]) {
    assert.equal(found(sound), "", sound);
  }
  assert.equal(found("pools: [own, dual]", "{ policy: www, types: [A] }"), "");
});
