// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  databaseChangeShape,
  databaseShape,
} from "../../../../src/state/documents/schema-databases.ts";

test("keys added by a newer server are kept, and an unknown result is refused", () => {
  const change = { result: "updated", detail: "no client moves", cases: [], more: 1 };
  assert.deepEqual(databaseChangeShape.parse(change), change);
  assert.equal(databaseChangeShape.safeParse({ ...change, result: "lost" }).success, false);
  const database = {
    ...{ id: "city", file: "/d/city.mmdb", builtAt: null, state: "none", detail: "" },
    ...{ lookedAt: null, error: "", hasPrevious: false, more: 1 },
  };
  assert.deepEqual(databaseShape.parse(database), database);
  assert.equal(databaseShape.safeParse({ ...database, hasPrevious: null }).success, false);
});
