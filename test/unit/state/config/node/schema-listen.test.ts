// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listenField, reachableField } from "../../../../../src/state/config/node/schema-listen.ts";

test("a wildcard address is valid for listening, but not as a destination", () => {
  const accepted = (text: string) => [
    listenField("").safeParse(text).success,
    reachableField("").safeParse(text).success,
  ];
  assert.deepEqual(accepted("192.0.2.1:53"), [true, true]);
  assert.deepEqual(accepted("[2001:db8::1]:53"), [true, true]);
  assert.deepEqual(accepted("*:53"), [true, false]);
  assert.deepEqual(accepted("192.0.2.1:0"), [true, false]);
  assert.deepEqual(accepted("192.0.2.1"), [false, false]);
});
