// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { yamlText } from "../../../../../src/app/console/steering/yaml.ts";
import { parseYaml } from "../../../../../src/state/config/yaml.ts";

test("the server reads the text as the same value", () => {
  const texts = [
    "NO",
    "null",
    "1.5",
    "0x1f",
    "2001:db8::",
    "fe80::1",
    "a: b",
    "a #b",
    "*x",
    "",
    "90%",
    "a,b",
    'a\n"',
    "policy:eu",
    "10.0.0.0/8",
    "<<",
  ];
  const value = {
    ...{ texts, none: {}, ratio: 1e-7, drain: false },
    match: Object.fromEntries(texts.map((text) => [`${text}x`, [text, { own: text }]])),
  };
  const { value: read, faults } = parseYaml("text", Buffer.from(yamlText(value)));
  assert.deepEqual(faults, []);
  assert.deepEqual(JSON.parse(JSON.stringify(read)), value);
  assert.equal(yamlText({ v4: "192.0.2.1", pools: ["a", "b"] }), "v4: 192.0.2.1\npools: [a, b]\n");
});
