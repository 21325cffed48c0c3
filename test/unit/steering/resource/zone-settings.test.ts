// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { remoteFromAddressId } from "../../../../src/steering/resource/address-remote.ts";
import {
  decodeApiZoneSettings,
  type SettingsBasis,
} from "../../../../src/steering/resource/zone-settings.ts";

const basis: SettingsBasis = {
  keys: [{ id: "k", name: "k.", algorithm: "hmac-sha256", secret: "", secretFile: "" }],
  remotes: [{ ...remoteFromAddressId("192.0.2.9:53")!, id: "192.0.2.2" }],
  zoneDefaults: { allowUpdate: [{ key: "k", tls: false }], notify: ["192.0.2.2"], strict: true },
};

test("unset settings come from the defaults, but a secondary takes no updates", () => {
  const { transfer, strict } = decodeApiZoneSettings({ notify: [] }, basis);
  assert.deepEqual([transfer.notify, transfer.allowUpdate.length, strict], [[], 1, true]);
  const secondary = decodeApiZoneSettings({ primaries: ["192.0.2.1"] }, basis);
  assert.deepEqual([secondary.errors, secondary.transfer.allowUpdate], [[], []]);
});

test("an address stands for a remote with the key of the zone, unless a remote has that id", () => {
  const primaries = ["[2001:DB8::1]:5353", "192.0.2.2"];
  const [byAddress, byId] = decodeApiZoneSettings({ primaries, key: "k" }, basis).transfer
    .primaries;
  const { addresses, key } = remoteFromAddressId(byAddress!)!;
  assert.deepEqual([addresses, key], [[{ host: "2001:db8::1", port: 5353 }], "k"]);
  assert.deepEqual([byId, remoteFromAddressId(byId!)], ["192.0.2.2", undefined]);
});

test("a dangling reference is an error of its field, and allows no client", () => {
  const { transfer, errors } = decodeApiZoneSettings(
    { allowTransfer: ["gone"], key: "lost" },
    basis,
  );
  assert.deepEqual(transfer.allowTransfer, []);
  assert.deepEqual(
    errors.map(({ field }) => field),
    ["allowTransfer.0", "key"],
  );
});
