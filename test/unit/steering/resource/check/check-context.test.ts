// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import {
  addFinding,
  addFindingAtKey,
  checkReference,
  createCheckContext,
} from "../../../../../src/steering/resource/check/check-context.ts";
import { decodeState } from "../../../../../src/steering/resource/decode/decode.ts";
import { type Path, pathText } from "../../../../../src/steering/resource/place.ts";

/** Places tell the path that was asked for. */
function placeOf(path: Path, part?: "key") {
  return { file: `${part ?? "value"} ${pathText(path)}`, line: 0, column: 0 };
}

function context() {
  const raw = { pops: { fra: { latitude: 1, longitude: 2 }, iad: { latitude: "north" } } };
  const { decoded } = decodeState(raw, {
    placeOf,
    resolvePath: (path) => path,
    defaultCountryFile: "",
    foundZones: [],
    zonesFolder: "/zones",
  });
  return createCheckContext(decoded, raw, placeOf);
}

test("findings point to the value or the key of a path", () => {
  const checks = context();
  addFinding(checks, "CONFIG_VALUE", ["a", 0], "one");
  addFindingAtKey(checks, "CONFIG_VALUE", ["a"], "two");
  assert.deepEqual(
    checks.faults.map((f) => f.place.file),
    ["value a[0]", "key a"],
  );
});

test("an existing resource can be referred to, even if it is broken", () => {
  const checks = context();
  assert.ok(checkReference(checks, "pops", "fra", ["p"]));
  assert.ok(checkReference(checks, "pops", "iad", ["p"]));
  assert.deepEqual(checks.faults, []);
});

test("an unknown reference is a finding with a suggestion", () => {
  const checks = context();
  assert.ok(!checkReference(checks, "pops", "fre", ["pools", "p", "pop"]));
  assert.deepEqual(
    checks.faults.map((f) => [f.key, f.place.file, f.detail]),
    [
      [
        "CONFIG_REFERENCE",
        "value pools.p.pop",
        'pools.p.pop: there is no POP "fre"; did you mean fra?',
      ],
    ],
  );
});
