// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { CONFIG_SIZE_MAX, readConfig } from "../../../../src/state/config/read-text.ts";
import { createFolder } from "../../../support/control.ts";

test("a configuration is read whole, and an oversized one only until it exceeds the limit", (t) => {
  const { write } = createFolder(t);
  const text = "zones: {}\n";
  assert.deepEqual(Buffer.from(readConfig(write("a", text))).toString(), text);
  assert.equal(readConfig("/dev/zero").length, CONFIG_SIZE_MAX + 1);
  assert.throws(() => readConfig("/none"), { code: "ENOENT" });
});
