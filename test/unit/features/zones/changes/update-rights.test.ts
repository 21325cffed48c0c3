// SPDX-License-Identifier: Apache-2.0
/** The rights of a key and the update section. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../../src/dns/protocol/names.ts";
import { whyDenied } from "../../../../../src/features/zones/changes/update-rights.ts";

const key = { id: "k", rights: [{ zones: ["example.org"], types: ["TXT"] }] };
const view = { types: () => [Type.TXT, Type.MX] };
const change = (name: string, type: number) => [{ owner: nameFromText(name)!, type }];

test("the deletion of a name is refused for the type that the key may not change", () => {
  assert.equal(
    whyDenied(key, "example.org.", change("A.example.org", Type.ANY), view),
    "The key k may not change a.example.org. MX in the zone example.org.",
  );
});

test("a name outside the zone gets NOTZONE, and an update with only prerequisites needs some right", () => {
  assert.equal(whyDenied(key, "example.org.", change("example.net", Type.A), view), null);
  assert.equal(whyDenied(key, "example.org.", [], view), null);
  assert.match(whyDenied(key, "example.net.", [], view)!, /no rights in the zone example.net/);
});
