// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { probeGrpc } from "../../../../../src/steering/plugins/probe-grpc/index.ts";
import { assertReadme } from "../readme.ts";

test("the plug-in's README names each option, and its examples are valid probes of its kinds", () => {
  assert.deepEqual(probeGrpc.kinds, ["grpc", "grpcs"]);
  assertReadme(probeGrpc);
});
