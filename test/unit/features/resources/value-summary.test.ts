// SPDX-License-Identifier: Apache-2.0
/** The values in a list of resources. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { stringify } from "yaml";
import { createValueSummarizer } from "../../../../src/features/resources/value-summary.ts";

test("a summary is the beginning of what the library writes", () => {
  const summarize = createValueSummarizer();
  const word = fc.constantFrom("fra1", "e1", "1e3", "0x1", "192.0.2.1", "::1", "true", "a, b", "");
  const { value } = fc.letrec((tie) => ({
    entry: fc.oneof(word, fc.string(), fc.integer(), fc.constantFrom(true, null), tie("value")),
    value: fc.oneof(
      fc.array(tie("entry"), { maxLength: 3 }),
      fc.dictionary(word, tie("entry"), { maxKeys: 4 }),
    ),
  }));
  fc.assert(
    fc.property(value, (drawn) => {
      const yaml = stringify(drawn, { collectionStyle: "flow", lineWidth: 0 });
      const line = yaml.replaceAll(/\s+/g, " ").trim();
      assert.equal(summarize(drawn), line.length > 80 ? `${line.slice(0, 79)}…` : line);
    }),
    { numRuns: 1000 },
  );
});

test("what lies beyond the line is not read", () => {
  const unread = {
    get v4() {
      return assert.fail("it was read");
    },
  };
  assert.match(createValueSummarizer()({ first: "a".repeat(80), unread }), /^\{ first: a+…$/);
});
