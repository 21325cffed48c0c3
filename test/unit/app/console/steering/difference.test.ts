// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  buildMergePatch,
  diffResourceValues,
  findFieldInResource,
  mergeResourceValues,
  valueText,
} from "../../../../../src/app/console/steering/difference.ts";
import { mergePatch } from "../../../../../src/steering/resource/written.ts";

const base = { pools: ["a", { b: 1 }], ttlSecs: 60, match: { EU: "a", NA: "b" } };

test("differences descend into mappings, and a patch reproduces them", () => {
  const next = { match: { EU: "c" }, pools: ["a", { b: 1 }], constructor: 2 };
  assert.deepEqual(
    diffResourceValues(base, next).map(({ path, before, after }) => [
      path.join("."),
      before,
      after,
    ]),
    [
      ["ttlSecs", 60, undefined],
      ["match.EU", "a", "c"],
      ["match.NA", "b", undefined],
      ["constructor", undefined, 2],
    ],
  );
  assert.deepEqual(mergePatch(base, buildMergePatch(base, next)), next);
  assert.equal(valueText(base.pools), "a, { b: 1 }");
});

test("a merge keeps what the other writer has changed elsewhere", () => {
  const mine = { ...base, ttlSecs: 30, match: { EU: "a" } };
  const theirs = { ...base, ttlSecs: 90, answers: 2, match: { EU: "x", NA: "b" } };
  assert.deepEqual(mergeResourceValues(base, mine, theirs), {
    ...mine,
    answers: 2,
    match: { EU: "x" },
  });
  assert.equal(mergeResourceValues(base, null, theirs), null);
  assert.equal(mergeResourceValues(base, mine, undefined), mine);
});

test("fields of the API become paths inside the resource", () => {
  assert.equal(findFieldInResource("endpoints", "www/a.b", 'pools.www.endpoints."a.b".v4'), "v4");
  assert.equal(findFieldInResource("policies", "www", "policies.www.pools[1]"), "pools.1");
  assert.equal(findFieldInResource("pools", "www", "policies.www.pools[1]"), null);
  assert.equal(
    findFieldInResource("names", "a.org.", 'zones."org.".steer."a.org.".policy'),
    "policy",
  );
  assert.equal(findFieldInResource("names", "a..", "changes.0.id"), "id");
});
