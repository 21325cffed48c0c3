// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { probeDns } from "../../../../../src/steering/plugins/probe-dns/index.ts";
import { assertReadme } from "../readme.ts";

test("the plug-in's README names each option, and its examples are valid probes of its kind", () => {
  assert.equal(probeDns.kinds[0], "dns");
  assertReadme(probeDns);
});
