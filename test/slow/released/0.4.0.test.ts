// SPDX-License-Identifier: Apache-2.0
/** The state folders and the export that release 0.4.0 left behind. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../support/daemon.ts";
import {
  assertAnswers,
  assertSigning,
  readSerial,
  startWithAnswers,
  transferZone,
  untilAnswers,
} from "../../support/released/answers.ts";
import { SAMPLES } from "../../support/released/samples.ts";
import { openSample, type Server, testSample } from "../../support/released/server.ts";

const STORED = `
  note.example.org TXT = NOERROR * TXT "after the export"
  undo.example.org TXT = NOERROR * TXT "second"
  video.example.org A = NOERROR * A 192.0.2.21
  www.example.org A +subnet=85.214.0.0/24 = NOERROR * A 192.0.2.11
  merged.file.example A = NOERROR 60 A 192.0.2.2
  old.file.example A = NXDOMAIN
  www.file.example A = NOERROR * A 192.0.2.32
  www.file.example AAAA = NOERROR * AAAA 2001:db8::31
  deleted.example A = REFUSED`;
const SINGLE = `${STORED}
  www.example.org A +subnet=8.8.8.0/24 = NOERROR * A 198.51.100.11`;
const CLUSTER = `${STORED}
  www.example.org A +subnet=10.3.1.0/24 = NOERROR * A 198.51.100.11
  late.example.org TXT = NOERROR * TXT "written last"`;

const UNDONE = [
  'undo.example.org TXT = NOERROR * TXT "first"',
  "undo.example.org TXT = NXDOMAIN",
  "video.example.org A = NXDOMAIN",
  'note.deleted.example TXT = NOERROR * TXT "before the export"',
];

async function assertDetails(server: Server, leastSerial: number): Promise<void> {
  assert.ok((await readSerial(server, "example.org")) >= leastSerial);

  const mayTransfer = (last) =>
    transferZone(server, `member.example AXFR -b 127.0.0.${last}`).length > 0;
  assert.deepEqual([1, 2, 3].map(mayTransfer), [true, true, false]);
  await until("the catalog lists its member", () =>
    transferZone(server, "catalog.example AXFR").flat().includes("member.example."),
  );

  for (const [name, zone, status] of [
    ["admin", "file.example", 200],
    ["deploy", "example.org", 200],
    ["deploy", "file.example", 403],
    ["revoked", "example.org", 401],
    ["expired", "example.org", 401],
  ] as const) {
    assert.equal(await server.tryToken(name, zone), status, `${name} in ${zone}`);
  }
}

testSample(
  "0.4.0: a single server keeps its store, tokens and undos, and its export reverts nothing",
  async () => {
    const server = openSample("c3b396a1/single");
    await server.start();
    await untilAnswers(await server.untilLive(), SINGLE);
    await assertDetails(server, 6);

    cpSync(join(SAMPLES, "c3b396a1/export"), server.folder, { recursive: true });
    await server.run("reload");
    await assertAnswers(server, SINGLE);
    await assertDetails(server, 6);

    for (const answer of UNDONE) {
      await server.run("undo --yes");
      await assertAnswers(server, answer);
    }
    await assertSigning([server], "www A");
  },
);

testSample("0.4.0: a follower serves alone, and then follows its voter", async () => {
  const follower = openSample("c3b396a1/follower");
  await startWithAnswers(follower, CLUSTER);
  await assertDetails(follower, 8);

  const voter = openSample("c3b396a1/cluster");
  await startWithAnswers(voter, CLUSTER);
  await assertDetails(voter, 8);
  await assertSigning([voter, follower], "www A");

  const history = await voter.run("history");
  for (const reason of [/stored edit/, /stored export/]) assert.match(history, reason);
  await voter.run("rollback 2 --yes");
  for (const server of [voter, follower]) await assertAnswers(server, CLUSTER);

  for (const [i, id] of [45, 44, 43, 41].entries()) {
    await voter.run(`undo --yes ${id}`);
    await assertAnswers(voter, UNDONE[i]!);
    await untilAnswers(follower, UNDONE[i]!);
  }
});
