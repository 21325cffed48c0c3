// SPDX-License-Identifier: Apache-2.0
/** Lists that add to the defaults, in rows that release 0.3.0 reads and writes too. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULTS, packLists, unpackLists } from "../../../../src/steering/resource/added-lists.ts";
import { decodeApiZoneSettings } from "../../../../src/steering/resource/zone-settings.ts";

test("NOTIFY goes to the servers of the zone and to those of all zones", () => {
  const basis = { keys: [], remotes: [], zoneDefaults: { notify: ["usual"] } };
  const { transfer, errors } = decodeApiZoneSettings({ notify: ["192.0.2.1", DEFAULTS] }, basis);
  assert.deepEqual([transfer.notify, errors], [["192.0.2.1:53", "usual"], []]);
});

test("L1: an older server sees plain lists, and its change to one is kept", () => {
  const row = { settings: { allowTransfer: ["192.0.2.1", DEFAULTS], notify: [DEFAULTS, "b"] } };
  const packed = packLists(row);
  assert.deepEqual(packed.settings, { allowTransfer: ["192.0.2.1"], notify: ["b"] });
  assert.deepEqual(unpackLists(packed), row);
  const closed = { ...packed, settings: { ...packed.settings, allowTransfer: [] } };
  assert.deepEqual(unpackLists(closed), { settings: { ...row.settings, allowTransfer: [] } });
});
