// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSessionTable, SESSIONS_MAX } from "../../../../src/features/sessions/table.ts";
import { CONFIG, describeSignIn } from "./sample.ts";

function openTable() {
  const clock = { ms: 0 };
  const table = createSessionTable(() => clock.ms);
  table.configure(CONFIG);
  const start = (subject: string) => table.start(describeSignIn(subject, "ops"))!.secret;
  return { clock, table, start };
}

test("a session expires, and a longer limit does not extend it", () => {
  const { clock, table, start } = openTable();
  const secret = start("alice");
  table.configure({ ...CONFIG, sessionSecs: 1000 });

  clock.ms = 99_999;
  assert.equal(table.find(secret)?.person.name, "alice");
  assert.equal(table.find(table.list()[0]!.id), null);
  clock.ms = 100_000;
  assert.deepEqual([table.list(), table.find(secret)], [[], null]);
});

test("sessions end permanently when their group, their provider or sign-in itself is removed", () => {
  const changes = [{ groups: [] }, { issuer: "x" }, { clientId: "x" }, { groupsClaim: "x" }];
  for (const next of [null, ...changes.map((change) => ({ ...CONFIG, ...change }))]) {
    const { table, start } = openTable();
    const secret = start("alice");
    table.configure(next);
    table.configure(CONFIG);
    assert.equal(table.find(secret), null, JSON.stringify(next));
  }
});

test("the oldest session is evicted, and one person cannot evict the sessions of others", () => {
  const { table, start } = openTable();
  const ofBob = start("bob");
  const ofAlice = Array.from({ length: SESSIONS_MAX.ofServer }, () => start("alice"));
  const valid = ofAlice.filter((secret) => table.find(secret) !== null);
  assert.deepEqual(valid, ofAlice.slice(-SESSIONS_MAX.ofPerson));
  assert.notEqual(table.find(ofBob), null);

  for (let i = 0; i < SESSIONS_MAX.ofServer; i += 1) start(`user ${i}`);
  assert.deepEqual([table.list().length, table.find(ofBob)], [SESSIONS_MAX.ofServer, null]);
});
