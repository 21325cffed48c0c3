// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as gen from "../../../../src/base/layout/gen/settings.ts";
import { LIMIT_ALLOW_MAX } from "../../../../src/base/layout/limits.ts";
import { listFieldOffsets, sizeOf } from "../../../../src/base/layout/schema.ts";
import { settings, settingsFlags } from "../../../../src/base/layout/settings.ts";

test("generated offsets are those of the rows, and the sequence is the first word", () => {
  assert.equal(gen.SETTINGS_SIZE, sizeOf(settings));
  assert.equal(gen.SETTINGS_SEQUENCE, 0);
  assert.equal(gen.SETTINGS_RESOLVERS, listFieldOffsets(settings).at(-1));
  assert.equal(gen.SETTINGS_COOKIE_SECRETS % 4, 0);
  const listSize = LIMIT_ALLOW_MAX * gen.ALLOW_ROW_SIZE;
  assert.equal(gen.SETTINGS_RESOLVERS - gen.SETTINGS_ALLOW, listSize);
  assert.equal(gen.SETTINGS_SIZE - gen.SETTINGS_RESOLVERS, listSize);
});

test("flags are single bits", () => {
  const bits = Object.values(settingsFlags);
  assert.ok(bits.every((bit) => (bit & (bit - 1)) === 0));
  assert.equal(new Set(bits).size, bits.length);
});
