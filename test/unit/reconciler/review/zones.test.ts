// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { reviewZones } from "../../../../src/reconciler/review/zones.ts";
import { diffZones } from "../../../../src/steering/resource/changes.ts";
import { createFolder, desiredState } from "../../../support/control.ts";

const CASES = [
  [{ dnssec: "on" }, { dnssec: "off" }, /stops validating/],
  [{ dnssec: "off" }, { dnssec: "off" }, /^$/],
  // It stays signed.
  [{ dnssec: "on" }, {}, /^$/],
  [{ allowTransfer: ["192.0.2.9"] }, { allowTransfer: ["192.0.2.8/29"] }, /^$/],
  [{ allowTransfer: ["192.0.2.7"] }, { allowTransfer: ["192.0.2.8/29"] }, /allowed to 192.0.2.7/],
  [{ allowTransfer: ["2001:db8::1"] }, { allowTransfer: ["0.0.0.0/0"] }, /allowed to 2001:db8::1/],
  [{ allowTransfer: ["any"] }, {}, /allowed to any address/],
] as const;

test("only settings that take something away are reported as harmful", (t) => {
  const { folder } = createFolder(t);
  const stateOf = (settings: object) =>
    desiredState(
      folder,
      JSON.stringify({ zones: { "plain.example": { file: "plain.example.zone", ...settings } } }),
    );
  for (const [old, next, expected] of CASES) {
    const [before, after] = [stateOf(old), stateOf(next)];
    assert.match(
      reviewZones(before, diffZones(before, after), { isSigned: () => true }).join(),
      expected,
    );
  }
});
