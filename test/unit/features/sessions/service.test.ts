// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readPerson } from "../../../../src/features/sessions/claims.ts";
import { describeSignOut } from "../../../../src/features/sessions/run.ts";
import { service } from "../../../../src/features/sessions/service.ts";
import type { Host } from "../../../../src/reconciler/service-host/service.ts";
import { addSum, type Sums, sumOf } from "../../../../src/state/documents/survey.ts";
import { SIGN_OUT_SCOPE } from "../../../../src/state/store/sign-out-rows.ts";
import type { Put } from "../../../../src/state/store/transaction.ts";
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
  const coverage = { counted: 2, missing: [], missingCount: 0 };
  const survey = async (question) => {
    const sums: Sums = new Map();
    for (const server of [voter, follower]) {
      server.onStore!(null);
      const part = await server.surveyPart!(question)!;
      addSum(sums, "ended", sumOf(part.sums, "ended"));
    }
    return { sums, coverage };
  };
  const cluster = { survey: (_) => null as unknown };
  const services = { get: () => cluster };
  const host = {
    store,
    services,
    configuration,
    data: { node: { cluster: {} } },
  } as unknown as Host;
  const [voter, follower] = [service.create(host), service.create(host)];
  follower.configured!();
  voter.configured!();
  return {
    answerSurveys: () => void (cluster.survey = survey),
    store,
    coverage,
    voter,
    follower,
    signIn: (name: string) => follower.start(describeSignIn(name, "ops").person, "192.0.2.1"),
    listNames: () => follower.list().map(({ person }) => person.name),
  };
}

test("each revocation ends the user's earlier sessions on other servers, also after a store copy", async () => {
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

test("sessions end if a revocation cannot be read", () => {
  const { store, follower, signIn, listNames } = openServers();
  signIn("bob");
  store.reader.get = () => assert.fail("the disk is broken");
  follower.onStore!(null);
  assert.deepEqual(listNames(), []);
});

test("sessions can be ended by address, user name or subject, and are counted once", async () => {
  const { voter, follower, signIn, listNames, answerSurveys } = openServers();
  const claims = { sub: "Id-7", email: "Alice@example.org", preferred_username: "alice" };
  const alice = readPerson(CONFIG, { ...claims, email_verified: false, groups: ["ops"] });
  answerSurveys();
  signIn("bob");

  for (const user of ["alice@EXAMPLE.org", "Alice", "Id-7"]) {
    for (const server of [voter, follower, follower]) server.start(alice, "192.0.2.1");
    const { ended, endedHere } = await voter.signOut(user);
    assert.deepEqual([ended, endedHere, voter.list(), listNames()], [3, 1, [], ["bob"]]);
    assert.equal((await voter.signOut(user)).ended, 0);
  }
});

test("the reply says if none was ended, and which servers are not counted", () => {
  const none = { user: "al", endedHere: 0, ended: 0, unserved: [] };
  assert.match(
    describeSignOut(none).join(),
    /^No session was ended: asked this server, and found none/,
  );

  const missing = [{ name: "ns2", reason: "it cannot be reached" }];
  const coverage = { counted: 2, missing, missingCount: 1 };
  const [first, second] = describeSignOut({ ...none, ended: 2, coverage });
  assert.equal(first, "Ended 2 sessions of al on 2 of 3 servers.");
  assert.equal(second, "Not counted: ns2 (it cannot be reached).");
});
