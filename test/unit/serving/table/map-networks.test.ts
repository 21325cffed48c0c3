// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { tryConfig } from "../../../../src/reconciler/what-if/trial.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("the networks of a map cover the address space in order, with their regions", (t) => {
  const { folder } = trialFolder(t);
  const { trial } = tryConfig(`${folder}/azimuth.yaml`);
  const { starts, leaves, regions } = trial!.networks("nearest")!;
  assert.equal(starts[0], 0);
  assert.ok(starts.every((start, i) => i === 0 || start > starts[i - 1]!));
  const at = starts.indexOf(44 * 2 ** 24);
  assert.equal(regions[leaves[at]! & 0xffff], "NA/US");
  assert.equal((leaves[at]! >>> 16) & 0xff, 9);
});
