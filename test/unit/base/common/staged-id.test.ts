// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { isStagedId, plainId, stagedId } from "../../../../src/base/common/staged-id.ts";

test("an id of a staged revision maps back to the configured id", () => {
  assert.equal(stagedId("www-eu", 12), "www-eu~12");
  assert.equal(plainId("www-eu~12"), "www-eu");
  assert.equal(plainId("www-eu~12/fra1"), "www-eu/fra1");
  assert.equal(plainId("pool:www-eu~12"), "pool:www-eu");
  assert.ok(isStagedId("www-eu~12/fra1"));
});

test("other ids stay as they are", () => {
  for (const id of ["www-eu", "www-eu/fra1", "a~b", "a~12b", "pop:fra"]) {
    assert.equal(plainId(id), id);
    assert.ok(!isStagedId(id), id);
  }
});
