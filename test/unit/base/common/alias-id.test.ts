// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { aliasId, aliasOf } from "../../../../src/base/common/alias-id.ts";

test("an id converts back to its record, whatever characters the record has", () => {
  const regions = [{ location: "US/DC/a, b=c:d" }, { location: "EU", subnet: "2001:db8::/48" }];
  const plain = { type: "AAAA", ttlSecs: 0, target: "a:b,c=d/e.example." } as const;
  for (const alias of [plain, { ...plain, by: { map: "world", regions } }]) {
    assert.deepEqual(aliasOf(aliasId(alias)), alias);
    assert.ok(!aliasId(alias).includes("/"));
  }
  assert.equal(aliasOf("alias"), null);
});
