// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { hidePrivateLabels } from "../../../../src/features/status/private-labels.ts";
import { exposition, family } from "../../../../src/runtime/telemetry/metrics.ts";

test("before a configuration says which zones are private, all are hidden", () => {
  const samples = ["a.example.", "b.example."].map((zone) => ({ labels: { zone }, value: 1 }));
  const text = exposition(hidePrivateLabels([family("azimuth_zone_serial", samples)], null));
  assert.equal(text.match(/zone="private-\w+"/g)?.length, 2);
});
