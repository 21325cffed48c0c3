// SPDX-License-Identifier: Apache-2.0
/** The state folders and the backup that release 0.3.0 left behind. No resolver runs, and `targets.json` is missing. */
import assert from "node:assert/strict";
import { ask } from "../../support/daemon-client.ts";
import {
  assertAnswers,
  assertSigning,
  listRemovedNames,
  readSerial,
  startWithAnswers,
  untilAnswers,
} from "../../support/released/answers.ts";
import {
  openSample,
  restoreSample,
  type Server,
  testSample,
} from "../../support/released/server.ts";

const STORED = `
  new1.example.org A = NOERROR * A 203.0.113.1
  api.example.org TXT = NOERROR * TXT "kept; across releases"
  gone.example.org A = NXDOMAIN
  old.example.org A = NXDOMAIN
  www.api.example A = NOERROR * A 203.0.113.4
  video.api.example A = NOERROR * A 198.51.100.21
  deleted.example A = REFUSED
  pdns.example MX = NOERROR * MX *
  dyn.pdns.example A = NOERROR * A 203.0.113.12
  dyn.pdns.example A +subnet=10.3.1.0/24 = NOERROR * A 203.0.113.11
  steered.example A = NOERROR * A 203.0.113.50
  pdns.example A = NOERROR * A 203.0.113.50
  www.steered.example A = NOERROR * A 198.51.100.11
  rented.steered.example A = NOERROR * A 203.0.113.60
  found.steered.example A = NOERROR * A 203.0.113.70`;
const LATE = 'late.api.example TXT = NOERROR * TXT "written last"';
const FETCHED = 'kept.fetched.example TXT = NOERROR * TXT "fetched twice"';
const REMOVED = ["gone.example.org.", "old.example.org."];

/** The stored verdict about `judged/one` ends on that day. */
const VERDICT_ENDS = Date.parse("2027-12-28");

async function assertDetails(server: Server, leastSerial: number): Promise<void> {
  const judged = await ask(server.dns, "judged.steered.example");
  assert.ok(judged.includes("198.51.100.32"));
  if (Date.now() < VERDICT_ENDS) assert.equal(judged.length, 1);
  assert.ok((await readSerial(server, "example.org")) >= leastSerial);

  const read = async (path: string) => (await server.api(`/api/v1/${path}`)).text;
  assert.match(await read("forced"), /stored drain.*stored force/s);
  assert.match(await read("zones/api.example/settings"), /stored attribute/);
  const zone = "servers/localhost/zones/pdns.example.";
  assert.match(await read(zone), /stored account/);
  assert.match(await read(zone), /stored comment/);
  assert.match(await read(`${zone}/metadata`), /stored metadata/);
}

async function assertSignedZone(server: Server): Promise<void> {
  await assertSigning([server], "note TXT", "www A");
  assert.ok((await readSerial(server, "signed.example")) > 1021);
}

testSample(
  "0.3.0: a single server keeps its store, its signed zone and its addresses from outside",
  async () => {
    const server = openSample("70c82c15/single");
    await startWithAnswers(server, STORED, LATE, FETCHED);
    await assertDetails(server, 13);
    assert.deepEqual(listRemovedNames(server), REMOVED);
    await assertSignedZone(server);

    await server.stop();
    await startWithAnswers(server, STORED, LATE, FETCHED);
  },
);

testSample("0.3.0: a cluster keeps its store, also after a rollback", async () => {
  const server = openSample("70c82c15/cluster");
  server.writeCertificate();
  await startWithAnswers(server, STORED, LATE, 'rev.example.org TXT = NOERROR * TXT "revision 2"');
  await assertDetails(server, 14);
  assert.deepEqual(
    listRemovedNames(server).filter((name) => REMOVED.includes(name)),
    REMOVED,
  );
  await assertSignedZone(server);

  assert.match(await server.run("rollback 1 --yes --force"), /revision 3/i);
  await assertAnswers(server, STORED, LATE, 'rev.example.org TXT = NOERROR * TXT "revision 1"');
});

testSample("0.3.0: a backup is restored", async () => {
  const server = await restoreSample("70c82c15/backup.tar.gz");
  await server.start();
  await untilAnswers(await server.untilLive(), STORED, FETCHED);
  await assertDetails(server, 13);
});
