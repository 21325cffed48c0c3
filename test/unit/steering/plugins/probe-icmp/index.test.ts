// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { probeIcmp } from "../../../../../src/steering/plugins/probe-icmp/index.ts";
import { assertReadme } from "../readme.ts";

test("the plug-in's README names each option, and its examples are valid probes of its kind", () => {
  assert.equal(probeIcmp.kinds[0], "icmp");
  assertReadme(probeIcmp);
});
