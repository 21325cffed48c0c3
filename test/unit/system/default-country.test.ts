// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readMmdb } from "../../../src/mmdb/mmdb.ts";
import { defaultCountryFile } from "../../../src/system/default-country.ts";

test("the country database that is installed can be read", () => {
  const { value, faults } = readMmdb(defaultCountryFile());
  assert.deepEqual(faults, []);
  assert.ok(value !== null);
});
