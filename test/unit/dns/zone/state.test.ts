// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { captureScanContext, createState, setOrigin } from "../../../../src/dns/zone/state.ts";
import { APEX } from "./zones.ts";

test("a scanner context can be set and read back", () => {
  const context = {
    origin: nameFromText("Sub.example.org.")!,
    ttlDefault: 0,
    ttlLast: 7,
    owner: nameFromText("a.example.org.")!,
    class: 1,
  };
  assert.deepEqual(
    captureScanContext(createState({ apex: APEX, file: "z", context }, APEX)),
    context,
  );
  const fresh = captureScanContext(createState({ apex: APEX, file: "z" }, APEX));
  assert.deepEqual(fresh, { origin: APEX, ttlDefault: null, ttlLast: null, owner: null, class: 1 });
});

test("the state records whether the origin is inside the zone", () => {
  const s = createState({ apex: APEX, file: "z" }, APEX);
  assert.ok(s.originInside);
  setOrigin(s, nameFromText("org.")!);
  assert.ok(!s.originInside);
  setOrigin(s, nameFromText("a.EXAMPLE.org.")!);
  assert.ok(s.originInside);
});
