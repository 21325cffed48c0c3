// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULTS } from "../../../../src/steering/resource/added-lists.ts";
import { decodeApiZoneSettings } from "../../../../src/steering/resource/zone-settings.ts";

test("NOTIFY goes to the servers of the zone and to those of all zones", () => {
  const basis = { keys: [], remotes: [], zoneDefaults: { notify: ["usual"] } };
  const { transfer, errors } = decodeApiZoneSettings({ notify: ["192.0.2.1", DEFAULTS] }, basis);
  assert.deepEqual([transfer.notify, errors], [["192.0.2.1:53", "usual"], []]);
});
