// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../../../src/app/api/routes.ts";
import { verbs } from "../../../../src/app/cli/verbs.ts";
import { zoneActions } from "../../../../src/state/documents/documents.ts";

test("every zone action has a route and a command", () => {
  for (const action of zoneActions) {
    const path = `/api/v1/zones/:zone/${action}`;
    assert.equal(routes.filter((row) => row.path === path && row.method === "POST").length, 1);
    assert.equal(verbs.filter(({ name }) => name === `zone ${action}`).length, 1, action);
  }
});
