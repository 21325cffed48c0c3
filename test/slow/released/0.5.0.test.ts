// SPDX-License-Identifier: Apache-2.0
/** The state folders, the backup and the checkout that release 0.5.0 left behind. */
import assert from "node:assert/strict";
import { hash, X509Certificate } from "node:crypto";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { assertAnswers, untilAnswers } from "../../support/released/answers.ts";
import { deriveSecret, SAMPLES } from "../../support/released/samples.ts";
import { openSample, restoreSample, Server, testSample } from "../../support/released/server.ts";

const STORED = `
  www.example.org A +subnet=10.1.200.0/24 = NOERROR * A 198.51.100.1
  www.example.org A +subnet=10.2.200.0/24 = NOERROR * A 198.51.100.1
  www.example.org A +subnet=10.3.200.0/24 = NOERROR * A 192.0.2.1
  plain.example.org A +subnet=10.1.200.0/24 = NOERROR * A 192.0.2.1
  plain.example.org A +subnet=10.2.200.0/24 = NOERROR * A 192.0.2.1
  plain.example.org A +subnet=10.3.200.0/24 = NOERROR * A 192.0.2.1
  whoami.example.org A +subnet=203.0.113.0/24 = NOERROR * A 203.0.113.0
  both.api.example TXT +subnet=203.0.113.0/24 = NOERROR 10 TXT "127.0.0.1", 10 TXT "203.0.113.0"`;

const MANY = `
  w0.many.example A +subnet=10.1.0.0/24 = NOERROR 100 A 192.0.2.10
  w1.many.example A +subnet=10.1.1.0/24 = NOERROR * A 198.51.100.20
  w258.many.example A +subnet=10.1.253.0/24 = NOERROR * A 198.51.100.10
  w259.many.example A +subnet=10.1.255.0/24 = NOERROR * A 192.0.2.20
  w131.many.example A +subnet=10.1.254.0/24 = NOERROR * A 192.0.2.20`;

/** The stored invitations end on that day. No invitation lasts longer than 366 days. */
const INVITATIONS_END = Date.parse("2028-01-05");

async function assertStored(server: Server, note: string): Promise<void> {
  await untilAnswers(
    await server.untilLive(),
    STORED,
    `note.example.org TXT = NOERROR * TXT "${note}"`,
  );
  assert.equal((await server.run("learning")).match(/ fra +lhr /g)?.length, 2);
  assert.equal(await server.tryToken("admin", "api.example"), 200);
}

for (const [title, open] of [
  ["a single server keeps", () => openSample("ff0fcb575/single")],
  ["a backup has", () => restoreSample("ff0fcb575/backup.tar.gz")],
] as const) {
  testSample(`0.5.0: ${title} what was learned, REFLECT records and the audit log`, async () => {
    const server = await open();
    await assertStored(await server.start(), "before the export");
    assert.match(await server.run("audit --json"), /REFLECT/);
  });
}

testSample(
  "0.5.0: shared plans and a drain are served, also with an error in the configuration",
  async () => {
    const server = openSample("ff0fcb575/many");
    server.edit("azimuth.yaml", "pop: fra", "pop: nowhere");
    await assertAnswers(await server.start(), MANY);

    server.edit("azimuth.yaml", "pop: nowhere", "pop: fra");
    await server.run("reload");
    await assertAnswers(await server.untilLive(), MANY);
    assert.match((await server.api("/api/v1/forced")).text, /stored drain/);
  },
);

testSample(
  "0.5.0: two voters keep their members and invitations, and a checkout reverts nothing",
  async () => {
    const voters = [openSample("ff0fcb575/cluster"), openSample("ff0fcb575/moved")];
    const [ns1, ns2] = await Promise.all(voters.map((voter) => voter.start()));
    for (const voter of voters) await assertStored(voter, "after the export");

    await ns2.untilChanged("record set api.example new A 192.0.2.9");
    await untilAnswers(ns1, "new.api.example A = NOERROR * A 192.0.2.9");
    assert.match(await ns1.run("fleet --json"), /127\.0\.0\.4:29056/);
    const audit = await ns1.run("audit --limit 100");
    assert.match(audit, /invitation 75ac1dee.*joinCluster/);
    assert.match(audit, /revokeInvitation/);

    const checkout = new Server("checkout");
    cpSync(join(SAMPLES, "ff0fcb575/checkout"), checkout.folder, { recursive: true });
    await checkout.run("check");
    const base = (await ns1.run("revision")).trim();
    await ns1.run(`apply ${checkout.path("azimuth.yaml")} --yes --base ${base}`);
    for (const voter of voters) await assertStored(voter, "after the export");

    if (Date.now() < INVITATIONS_END) await assertInvitations(ns1);
  },
);

async function assertInvitations(voter: Server): Promise<void> {
  const listed = (await voter.run("invite --list")).match(/\b[0-9a-f]{8}\b/g);
  assert.deepEqual(listed?.sort(), ["435b59d2", "e277954c"]);

  const authority = new X509Certificate(voter.read("state/identity/ca.pem"));
  const cluster = hash("sha256", authority.raw).slice(0, 32);
  const attempts = [
    ["once", "follower", true],
    ["once", "follower", false],
    ["many", "follower", true],
    ["many", "follower", true],
    ["used", "voter", false],
    ["revoked", "follower", false],
  ] as const;
  for (const [i, [name, role, isAdmitted]] of attempts.entries()) {
    const token = `${role}.${cluster}.${deriveSecret(name).toString("hex", 0, 16)}`;
    const host = `127.0.1.${i + 1}`;
    const options = `--name new${i} --listen ${host}:29053 --address ${host} --api ${host}:29055`;
    const line = `join 127.0.0.1:29056 ${token} ${options} --start no -c azimuth.yaml`;
    const { code, err } = await new Server(`new${i}`).tryCommand(line);
    assert.equal(code === 0, isAdmitted, `${name}: ${err}`);
    if (!isAdmitted) assert.match(err, /token/);
  }
}
