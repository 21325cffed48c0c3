// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseYamlToReply } from "../../../../src/features/resources/yaml-text.ts";

test("YAML becomes a value, or errors with their lines", () => {
  assert.deepEqual(JSON.parse(parseYamlToReply("pools: [a, b]").body), {
    value: { pools: ["a", "b"] },
  });
  const twice = parseYamlToReply("a: 1\na: 2\n");
  assert.equal(twice.status, 400);
  assert.match(JSON.parse(twice.body).errors[0].detail, /^line 2: /);
});
