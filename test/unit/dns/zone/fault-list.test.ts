// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import {
  addToList,
  createFaultList,
  FAULTS_MAX,
  hasRoom,
  takeLast,
} from "../../../../src/dns/zone/fault-list.ts";

const PLACE = { file: "z", line: 1, column: 1 };

test("errors and warnings are limited separately, and the last of each notes that there are more", () => {
  const list = createFaultList();
  for (let i = 0; i < FAULTS_MAX + 5; i += 1) addToList(list, "ZONE_DUPLICATE", PLACE, "x");
  assert.equal(list.faults.length, FAULTS_MAX);
  assert.equal(list.faults.at(-2)!.key, "ZONE_DUPLICATE");
  assert.equal(list.faults.at(-1)!.key, "ZONE_WARNINGS_MANY");
  assert.deepEqual([hasRoom(list, "ZONE_DUPLICATE"), hasRoom(list, "ZONE_TYPE")], [false, true]);
  for (let i = 0; i < FAULTS_MAX + 5; i += 1) addToList(list, "ZONE_TYPE", PLACE, "x");
  assert.equal(list.faults.length, 2 * FAULTS_MAX);
  assert.equal(list.faults.at(-1)!.key, "ZONE_FAULTS_MANY");
});

test("removing a finding makes room for another", () => {
  const list = createFaultList();
  assert.equal(takeLast(list), undefined);
  addToList(list, "ZONE_DUPLICATE", PLACE, "a");
  addToList(list, "ZONE_TYPE", PLACE, "b");
  assert.equal(takeLast(list)!.detail, "b");
  assert.deepEqual([list.errorCount, list.warningCount], [0, 1]);
});
