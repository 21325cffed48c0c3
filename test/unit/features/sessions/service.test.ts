// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { SIGN_OUT_SCOPE, service } from "../../../../src/features/sessions/service.ts";
import type { Host } from "../../../../src/service-host/service.ts";
import type { Put } from "../../../../src/store/transaction.ts";
import { CONFIG, describeSignIn } from "./sample.ts";

/** Servers that see the same rows. */
function openServers() {
  const rows = new Map<string, Put>();
  const store = {
    reader: { get: ({ key }: Put) => rows.get(key) ?? null },
    async commit(prepare) {
      for (const write of prepare().transaction.writes) rows.set(write.key, write);
      return { kind: "done", unserved: [] };
    },
  };
  const configuration = { state: { loaded: { node: { apiAccess: { oidc: CONFIG } } } } };
  const host = { store, configuration, data: { node: { cluster: {} } } } as unknown as Host;
  const [voter, follower] = [service.create(host), service.create(host)];
  follower.configured!();
  return {
    store,
    voter,
    follower,
    signIn: (name: string) => follower.start(describeSignIn(name, "ops").person, "192.0.2.1"),
    listNames: () => follower.list().map(({ person }) => person.name),
  };
}

test("each order ends the user's earlier sessions on other servers, also after a copy", async () => {
  const { voter, follower, signIn, listNames } = openServers();
  signIn("bob");
  signIn("Alice");
  for (const changes of [[{ scope: SIGN_OUT_SCOPE }], null]) {
    await voter.signOut("ALICE");
    follower.onStore!(changes);
    assert.deepEqual(listNames(), ["bob"]);

    signIn("Alice");
    follower.onStore!(changes);
    assert.deepEqual(listNames(), ["bob", "Alice"]);
  }
});

test("sessions end if an order cannot be read", () => {
  const { store, follower, signIn, listNames } = openServers();
  signIn("bob");
  store.reader.get = () => assert.fail("the disk is broken");
  follower.onStore!(null);
  assert.deepEqual(listNames(), []);
});
