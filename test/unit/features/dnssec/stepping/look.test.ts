// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { advanceKeyState } from "../../../../../src/features/dnssec/stepping/look.ts";
import { APEX, POLICY, START } from "../../../../support/dnssec/key-world.ts";

/** The files of the keys can be written, and the store fails for this reason. */
async function obstacleAfter(reason: string) {
  const host = {
    stateFolder: "/state",
    data: { node: {} },
    configuration: { state: { loaded: {} } },
    store: { head: () => ({ version: 0 }) },
    transfer: { store: () => Promise.reject(new Error(reason)) },
    loop: { signing: { factsOf: () => null } },
  };
  const shared = {
    host,
    book: { states: new Map() },
    keyring: { add() {}, find: () => ({ keys: [], faults: [], state: null }) },
    clock: { nowSecs: () => START, isTrusted: () => true },
    zoneOf: () => ({ apex: APEX, dnssec: POLICY }),
    isOrphan: () => false,
    obstacles: new Map(),
    listeners: [],
  };
  const tools = {
    shared,
    parents: { ask: async () => ({ sets: [{ rdatas: [] }], trouble: "" }) },
    secondaries: { rrset: () => null },
    fleet: null,
    spare: new Map(),
    askedAt: new Map(),
  };
  await assert.rejects(advanceKeyState(tools, APEX), { message: reason });
  return shared.obstacles.get(APEX)?.detail;
}

test("a full disk is named if it has no room for the row of the first keys", async () => {
  assert.match(await obstacleAfter("database or disk is full"), /no space left.*Make \/state/);
});

test("a leader election is no obstacle", async () => {
  assert.equal(await obstacleAfter("there is no leader"), undefined);
});
