// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { probeHttp } from "../../../../../src/steering/plugins/probe-http/index.ts";
import { assertReadme } from "../readme.ts";

test("the plug-in's README names each option, and its examples are valid probes of its kind", () => {
  assert.equal(probeHttp.kinds[0], "http");
  assertReadme(probeHttp);
});
