// SPDX-License-Identifier: Apache-2.0
/** The rows with the state of keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFirstKeyState, isKeyState } from "../../../../src/serving/sign/key-state.ts";
import { apexOfKeyRow, decodeKeyState, keyScope } from "../../../../src/state/store/key-rows.ts";
import { APEX, modelKey, POLICY, START } from "../../../support/dnssec/key-world.ts";

const state = createFirstKeyState(POLICY, [modelKey({ algorithm: 13, role: "csk" })], START);
const decode = (text: string) => decodeKeyState(APEX, new TextEncoder().encode(text));

test("a state is read as it was written", () => {
  assert.deepEqual(decode(JSON.stringify(state)), state);
  assert.equal(apexOfKeyRow({ scope: keyScope(APEX), key: "state" }), APEX);
  assert.equal(apexOfKeyRow({ scope: keyScope(APEX), key: "key 1" }), null);
});

test("a damaged row, or one of a later format, is a fault", () => {
  const detailOf = (text: string): string => {
    const found = decode(text);
    return isKeyState(found) ? "" : found.detail;
  };
  assert.match(detailOf(JSON.stringify({ ...state, format: 2 })), /later version/);
  const lacking = Object.keys(state).map((name) => ({ ...state, [name]: undefined }));
  const wrong = [{ keys: [] }, { phase: "next" }, { keys: [{ ...state.keys[0], dnskey: "*" }] }];
  const rows = [null, ...lacking, ...wrong.map((change) => ({ ...state, ...change }))];
  for (const text of ["", "{", ...rows.map((row) => JSON.stringify(row))]) {
    assert.match(detailOf(text), /is damaged/, text);
  }
});
