// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { hidePrivateLabels } from "../../../../src/features/status/private-labels.ts";
import { family } from "../../../../src/runtime/telemetry/metrics.ts";
import { createFolder, desiredState } from "../../../support/control.ts";
import { exposition } from "../../../support/families.ts";

test("before a configuration says which zones are private, all are hidden", () => {
  const samples = ["a.example.", "b.example."].map((zone) => ({ labels: { zone }, value: 1 }));
  const text = exposition(hidePrivateLabels([family("azimuth_zone_serial", samples)], null));
  assert.equal(text.match(/zone="private-\w+"/g)?.length, 2);
});

test("a private zone is hidden also if its name has a slash", (t) => {
  const zones = `zones:
  0/26.2.0.10.in-addr.arpa: { file: a, allowQuery: [10.0.0.0/8] }
  0/26.2.0.192.in-addr.arpa: { file: b }
`;
  const state = desiredState(createFolder(t).folder, zones);
  const samples = state.zones.map(({ apex }) => ({ labels: { zone: apex }, value: 1 }));
  const text = exposition(hidePrivateLabels([family("azimuth_zone_serial", samples)], state));
  assert.deepEqual(text.match(/(?<=zone=")(private|[^"]+)/g).sort(), [
    "0/26.2.0.192.in-addr.arpa.",
    "private",
  ]);
});
