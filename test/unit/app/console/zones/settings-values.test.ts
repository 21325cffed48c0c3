// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  buildSettingsChange,
  SETTINGS,
  settingToFieldText,
} from "../../../../../src/app/console/zones/settings-values.ts";

const before = { notifyNs: { port: 5353 }, notify: [], strict: false, allowUpdate: [{ key: "k" }] };
const shown = Object.fromEntries(
  SETTINGS.map((one) => [`settings.${one.key}`, settingToFieldText(one, before[one.key])]),
);

test("only changed settings are sent; an empty field means the default, and none an empty list", () => {
  assert.deepEqual(buildSettingsChange(before, shown), { settings: {}, unset: [] });
  const typed = {
    "settings.notify": " ",
    "settings.allowUpdate": "none",
    "settings.allowTransfer": "a, ::1\r\n192.0.2.0/24 key:k tls\nany key:j",
  };
  const allowTransfer = ["a", "::1", { prefix: "192.0.2.0/24", key: "k", tls: true }, { key: "j" }];
  assert.deepEqual(buildSettingsChange(before, { ...shown, ...typed }), {
    settings: { allowTransfer, allowUpdate: [] },
    unset: ["notify"],
  });
});
