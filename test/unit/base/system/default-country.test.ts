// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultCountryFile } from "../../../../src/base/system/default-country.ts";
import { readMmdb } from "../../../../src/steering/mmdb/mmdb.ts";

test("the country database that is installed can be read", () => {
  const { value, faults } = readMmdb(defaultCountryFile());
  assert.deepEqual(faults, []);
  assert.ok(value !== null);
});
