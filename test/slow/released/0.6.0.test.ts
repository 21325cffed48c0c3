// SPDX-License-Identifier: Apache-2.0
/** The state folders and the backups that release 0.6.0 left behind. */
import assert from "node:assert/strict";
import { cpSync, lstatSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { untilPasses } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import {
  assertAnswers,
  assertSigned,
  assertSigning,
  readSerial,
  startWithAnswers,
  transferZone,
  untilAnswers,
} from "../../support/released/answers.ts";
import { SAMPLES } from "../../support/released/samples.ts";
import {
  openSample,
  restoreSample,
  type Server,
  testSample,
} from "../../support/released/server.ts";

const STORED = readFileSync(join(SAMPLES, "d6b5e6c1/answers.txt"), "utf8");
const LATE = "late.file.example A = NOERROR * A 192.0.2.2";
const SIGNED = ["note TXT", "www A"];
const MADE_AT_SECS = Date.parse("2027-01-08T14:00Z") / 1000;

const ROLLED_BACK = `
  # The edits are taken back.
  edited.file.example A = NOERROR 300 A 192.0.2.2
  dropped.file.example A = NOERROR 300 A 192.0.2.2
  back.file.example A = NXDOMAIN
  ttl.file.example A = NOERROR 300 A 192.0.2.2
  note.dropped.example TXT = NOERROR 300 TXT "by API"
  file.taken.example TXT = NXDOMAIN
  # The changes by API and UPDATE stay.
  kept.file.example A = NOERROR 300 A 192.0.2.2
  deleted.file.example A = NXDOMAIN
  between.file.example A = NOERROR 300 A 192.0.2.2
  again.file.example A = NOERROR 300 A 192.0.2.5
  updated.file.example A = NOERROR 300 A 192.0.2.2
  note.deleted.example TXT = REFUSED
  note.taken.example TXT = NOERROR 300 TXT "by API"
  # Endpoints, with both.
  www.file.example A = NOERROR ${[100, 11, 20, 30, 60, 70, 91].map((n) => `45 A 192.0.2.${n}`).join(", ")}`;

const listWeb = (server: Server, type = "A") => ask(server.dns, "www.file.example", type);

async function assertDetails(server: Server): Promise<void> {
  assert.ok((await readSerial(server, "file.example")) >= 102);

  const mayTransfer = (last) =>
    transferZone(server, `merged.example AXFR -b 127.0.0.${last}`).length > 0;
  assert.deepEqual([1, 3, 5].map(mayTransfer), [false, false, true]);

  assert.equal(await server.tryToken("admin", "file.example"), 200);
  assert.equal(await server.tryToken("deploy", "private.example"), 200);
  assert.equal(await server.tryToken("deploy", "file.example"), 403);

  // One entry of each audit file.
  const audit = await server.run("audit --limit 1000 --json");
  for (const label of ["next-ttl", "limited", "refused"])
    assert.match(audit, RegExp(`"${label}\\.`));
}

/** `zoneId` and `endpointId`: the changes that deleted `deleted.example` and `web/old`. */
async function assertUndos(server: Server, zoneId: number, endpointId: number): Promise<void> {
  const undo = (id: number | "" = "") => server.run(`undo --yes ${id}`.trim());
  await undo();
  await assertAnswers(server, "undo.file.example A = NOERROR 300 A 192.0.2.1");
  await undo();
  await assertAnswers(server, "undo.file.example A = NXDOMAIN");
  await undo();
  assert.deepEqual(
    (await listWeb(server)).filter((address) => /\.9\d$/.test(address)),
    ["192.0.2.90"],
  );
  await undo();
  await assertAnswers(
    server,
    'note.private.example TXT -b 127.0.0.2 = NOERROR 300 TXT "by API"',
    "note.private.example TXT -b 127.0.0.3 = REFUSED",
  );
  await undo();
  await assertAnswers(server, 'note.undo.example TXT -b 127.0.0.2 = NOERROR 300 TXT "by API"');

  await undo(zoneId);
  await assertAnswers(server, 'note.deleted.example TXT = NOERROR 300 TXT "by API"');
  await undo(endpointId);
  assert.ok((await listWeb(server)).includes("192.0.2.80"));
}

/** Edits what the API has changed too. Another field is merged, and in the same field the edit wins. */
async function assertMerges(server: Server): Promise<void> {
  const zone = "zones/file.example.zone";
  server.edit(zone, "next-ttl.file.example. 300", "next-ttl.file.example. 60");
  server.edit(zone, "next-gone.file.example. 300", "next-gone.file.example. 60");
  server.edit(zone, /(?<=next-data.* A ).*/, "192.0.2.3");
  server.edit("azimuth.yaml", "v4: 192.0.2.100", "v4: 192.0.2.101");
  server.edit("azimuth.yaml", /^ {2}exported\.example:\n/m, "$&    allowTransfer: [127.0.0.6]\n");
  await server.run("reload");

  await untilAnswers(
    server,
    `next-ttl.file.example A = NOERROR 60 A 192.0.2.2
    next-gone.file.example A = NXDOMAIN
    next-data.file.example A = NOERROR 300 A 192.0.2.3
    note.exported.example TXT -b 127.0.0.3 = NOERROR 300 TXT "by API"`,
  );
  assert.ok((await listWeb(server)).includes("192.0.2.101"));
  assert.ok((await listWeb(server, "AAAA")).includes("2001:db8::100"));
  assert.notDeepEqual(transferZone(server, "exported.example AXFR -b 127.0.0.6"), []);
}

for (const [title, open, start] of [
  ["a single server keeps", () => openSample("d6b5e6c1/single"), startWithAnswers],
  [
    "a backup has",
    () => restoreSample("d6b5e6c1/backup.tar.gz"),
    async (server, answers) => untilAnswers(await (await server.start()).untilLive(), answers),
  ],
] as const) {
  testSample(`0.6.0: ${title} the changes, which can be undone and merged with edits`, async () => {
    const server = await open();
    await start(server, STORED);
    await assertDetails(server);
    await assertUndos(server, 63, 50);
    await assertMerges(server);
  });
}

testSample("0.6.0: a single server fails over despite errors in its files", async () => {
  const server = openSample("d6b5e6c1/single");
  server.remove("zones/file.example.zone");
  server.edit("azimuth.yaml", "pop: fra", "pop: nowhere");
  await assertAnswers(await server.start(), STORED);

  const near = "near.file.example A +subnet=10.1.200.0/24 = NOERROR * A";
  await assertAnswers(server, `${near} 192.0.2.1`);
  await server.untilChanged("verdict send told down two/fra1");
  await untilAnswers(server, `${near} 198.51.100.1`);
});

testSample("0.6.0: a new export of a single server changes no answer", async () => {
  const server = await openSample("d6b5e6c1/single").start();
  await server.untilLive();
  await server.run("export ../export");
  // Its links point to the secret and the database of this server.
  cpSync(server.path("../export"), server.folder, {
    recursive: true,
    filter: (file) => !lstatSync(file).isSymbolicLink(),
  });
  await server.run("reload");
  await assertAnswers(server, STORED);
  assert.match(server.read("zones/file.example.zone"), /^between\./m);
});

testSample("0.6.0: a follower serves alone, and then follows its voter through undos", async () => {
  const follower = openSample("d6b5e6c1/follower");
  // A follower has latencies only as leases, which ended an hour after the sample was made.
  const withoutLatencies = STORED.replaceAll(/^learn\..*/gm, "");
  await startWithAnswers(follower, withoutLatencies, "late.file.example A = NXDOMAIN");
  // Signatures expire, and only a voter renews them.
  await assertSigned(follower, SIGNED, MADE_AT_SECS);

  const voter = openSample("d6b5e6c1/cluster");
  await startWithAnswers(voter, STORED);
  await untilAnswers(voter, LATE);
  await assertDetails(voter);
  await untilAnswers(follower, STORED, LATE);

  await voter.untilChanged("undo --yes");
  await assertAnswers(voter, "late.file.example A = NXDOMAIN");
  await assertUndos(voter, 67, 54);
  await untilAnswers(follower, 'note.deleted.example TXT = NOERROR 300 TXT "by API"');
  await assertSigning([voter, follower], ...SIGNED);
});

testSample(
  "0.6.0: a voter gives secondary zones to its follower, and a rollback keeps the changes by API",
  async () => {
    const voter = openSample("d6b5e6c1/cluster");
    const follower = openSample("d6b5e6c1/follower");
    follower.remove("state/zones");
    // The saved table has these zones too.
    follower.remove("state/table.azimuth");
    await Promise.all([voter.start(), follower.start()]);
    await untilAnswers(follower, STORED, LATE);

    const history = await untilPasses("the cluster has a leader", () => voter.run("history"));
    for (const reason of ["files", "export", "edit"])
      assert.match(history, RegExp(`stored ${reason}`));

    cpSync(join(SAMPLES, "d6b5e6c1/applied"), voter.folder, { recursive: true });
    await voter.run(`apply --yes --base ${(await voter.run("revision")).trim()}`);
    await assertAnswers(voter, STORED, LATE);

    await voter.run("rollback 1 --yes --force");
    await assertAnswers(voter, ROLLED_BACK, LATE);
  },
);

testSample(
  "0.6.0: a staged rollout goes on, with the changes that were made meanwhile",
  async () => {
    const during = "during.file.example A = NOERROR * A 192.0.2.2";
    const server = openSample("d6b5e6c1/staged");
    await startWithAnswers(server, during);
    assert.match(await untilPasses("it shows the rollout", () => server.run("rollout")), /\b5 ?%/);

    await server.untilChanged("rollout promote --to 100 --force");
    await untilAnswers(server, during, "staged.file.example A = NOERROR * A 192.0.2.3");
    assert.ok((await listWeb(server)).includes("192.0.2.12"));
    assert.ok((await listWeb(server, "AAAA")).includes("2001:db8::11"));
  },
);

testSample("0.6.0: a cluster is recovered from its backup", async () => {
  const server = await restoreSample("d6b5e6c1/cluster-backup.tar.gz");
  await server.start();
  await server.untilChanged("fleet recover --yes");
  await untilAnswers(await server.untilLive(), STORED, LATE);
  await assertDetails(server);
  await assertSigning([server], ...SIGNED);
});
