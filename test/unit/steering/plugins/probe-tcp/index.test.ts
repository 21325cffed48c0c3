// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { probeTcp } from "../../../../../src/steering/plugins/probe-tcp/index.ts";
import { assertReadme } from "../readme.ts";

test("the plug-in's README names each option, and its examples are valid probes of its kind", () => {
  assert.equal(probeTcp.kinds[0], "tcp");
  assertReadme(probeTcp);
});
