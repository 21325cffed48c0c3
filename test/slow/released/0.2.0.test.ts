// SPDX-License-Identifier: Apache-2.0
/** The state folders that release 0.2.0 left behind. */
import assert from "node:assert/strict";
import { until, untilPasses } from "../../support/daemon.ts";
import {
  assertAnswers,
  EDIT_KEY,
  listRemovedNames,
  startWithAnswers,
} from "../../support/released/answers.ts";
import { openSample, testSample } from "../../support/released/server.ts";
import { updatedZone } from "../../support/zones/dynamic-zone.ts";

const SINGLE = `
  new1.example.org A = NOERROR * A 203.0.113.1
  new2.example.org TXT = NOERROR * TXT "kept across releases"
  api.example.org A = NOERROR * A 203.0.113.3
  gone.example.org A = NXDOMAIN
  old.example.org A = NXDOMAIN
  example.org SOA = NOERROR * SOA * 14 *
  kept.fetched.example TXT = NOERROR * TXT "fetched twice"
  note.edited.example TXT = NOERROR * TXT "appended to the table"
  www.steered.example A = NOERROR * A 198.51.100.1
  www.steered.example A +subnet=85.0.0.0/24 = NOERROR * A 198.51.100.1
  www.steered.example A +subnet=8.8.8.0/24 = NOERROR * A 198.51.100.1
  www.steered.example A +subnet=10.3.1.0/24 = NOERROR * A 203.0.113.101`;

testSample("0.2.0: a single server keeps its changes, forced states and audit log", async () => {
  const server = openSample("9f1ebea6/single");
  const edited = server.read("zones/edited.example.zone");
  // Then only the changes that were appended to the table have this zone.
  server.remove("zones/edited.example.zone");
  await startWithAnswers(server, SINGLE);

  server.write("zones/edited.example.zone", edited);
  await until("the zone file is read", async () => {
    return (await server.api("/api/v1/zones/edited.example")).body.state === "loaded";
  });
  await assertAnswers(server, SINGLE);
  assert.deepEqual(listRemovedNames(server), ["gone.example.org.", "old.example.org."]);
  assert.match((await server.api("/api/v1/forced")).text, /stored drain.*stored force/s);
  assert.equal(JSON.parse(await server.run("audit --json")).length, 5);

  const zone = updatedZone(server.dns, "example.org.", EDIT_KEY);
  assert.equal(await zone.update("later 300 A 203.0.113.9"), 0);
  await zone.serves("later", ["203.0.113.9"]);
  assert.equal(await zone.serial(), 15);
});

testSample("0.2.0: a cluster keeps its revisions and its shared drain", async () => {
  const describeRevision = (n: number) => `
    rev.shared.example TXT = NOERROR * TXT "revision ${n}"
    www.shared.example A = NOERROR * A 198.51.100.${n}`;
  const server = openSample("9f1ebea6/cluster");
  server.writeCertificate();
  await startWithAnswers(server, describeRevision(3));

  await untilPasses("the cluster has a leader", () => server.run("fleet"));
  const history = await server.run("history");
  for (const n of [1, 2, 3]) assert.match(history, RegExp(`stored revision ${n}`));
  assert.match(await server.run("rollback 1 --yes --force"), /revision 4/i);
  await assertAnswers(server, describeRevision(1));

  assert.match(await server.run("undrain fra"), /all servers/);
  assert.deepEqual((await server.api("/api/v1/forced")).body, []);
});
