// SPDX-License-Identifier: Apache-2.0
/** The state folders that release 0.4.0 left behind: everything in them is served on. */

import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { type Site, startTestDaemon, type TestDaemon, until } from "../../support/daemon.ts";
import { ask, askUdp, frame, openStream, rdataOf } from "../../support/daemon-client.ts";
import { askSigned, keysOf, keyTag, validate } from "../../support/dnssec/validate.ts";
import { deriveKey, deriveSecret, writeTestKey } from "../../support/packages/sample-keys.ts";
import { copyFiles, copySample } from "../../support/packages/samples.ts";
import { reservePort } from "../../support/ports.ts";
import { bearer } from "../../support/tokens.ts";
import { runVerb } from "../../support/verbs.ts";

const SAMPLE = join(import.meta.dirname, "../../released/c3b396a1");
/** The address of the voter is in its store. */
const VOTER_PORT = 29056;

async function startSample(site: Site): Promise<TestDaemon> {
  const server = await startTestDaemon(site);
  await until("it has loaded everything", async () => {
    const { source } = (await server.api("/api/v1/status")).body;
    return source === "live" && (await ask(server.v4, "www.example.org")).length > 0;
  });
  assert.deepEqual(globSync("**/*.damaged", { cwd: site.path("state") }), []);
  return server;
}

async function run(site: Site, line: string): Promise<string> {
  const { code, out, err } = await runVerb(site, ...line.split(" "));
  assert.equal(code, 0, `${line}: ${out}${err}`);
  return out;
}

async function transferZone({ v4 }: TestDaemon, name: string, from: string) {
  const stream = await openStream(v4, from);
  stream.socket.write(frame({ name, type: "AXFR" }));
  const [reply] = await stream.got(1);
  stream.socket.destroy();
  return rdataOf(reply!.answers);
}

async function assertAnswers(server: TestDaemon, kind: "single" | "cluster"): Promise<void> {
  const isCluster = kind === "cluster";
  for (const [name, type, answer, client] of [
    ["note.example.org", "TXT", '"after the export"'],
    ["undo.example.org", "TXT", '"second"'],
    ["video.example.org", "A", "192.0.2.21"],
    ["www.example.org", "A", "192.0.2.11", "85.214.0.0/24"],
    ["www.example.org", "A", "198.51.100.11", isCluster ? "10.3.1.0/24" : "8.8.8.0/24"],
    ["merged.file.example", "A", "192.0.2.2"],
    ["www.file.example", "A", "192.0.2.32"],
    ["www.file.example", "AAAA", "2001:db8::31"],
    ...(isCluster ? [["late.example.org", "TXT", '"written last"']] : []),
  ]) {
    assert.deepEqual(await ask(server.v4, name!, type, client), [answer], name);
  }

  const askAddress = async (name: string) => (await askUdp(server.v4, { name, type: "A" })).message;
  assert.equal((await askAddress("merged.file.example")).answers[0]!.ttl, 60);
  assert.equal((await askAddress("old.file.example")).rcode, Rcode.NXDOMAIN);
  assert.equal((await askAddress("deleted.example")).rcode, Rcode.REFUSED);
  const [soa] = await ask(server.v4, "example.org", "SOA");
  assert.ok(Number(soa!.split(" ")[2]) >= (isCluster ? 8 : 6), soa);

  for (const last of [1, 2, 3]) {
    const records = await transferZone(server, "member.example", `127.0.0.${last}`);
    assert.equal(records.length > 0, last < 3);
  }
  await until("the catalog lists its member", async () =>
    (await transferZone(server, "catalog.example", "127.0.0.1")).includes("member.example."),
  );
}

async function assertTokens({ daemon }: TestDaemon): Promise<void> {
  const url = daemon.api.find((address) => address.startsWith("http://"));
  for (const [name, zone, status] of [
    ["admin", "file.example", 200],
    ["deploy", "example.org", 200],
    ["deploy", "file.example", 403],
    ["revoked", "example.org", 401],
    ["expired", "example.org", 401],
  ] as const) {
    const headers = bearer(`azimuth_${deriveSecret(name).toString("base64url")}`);
    const reply = await fetch(`${url}/api/v1/zones/${zone}/records`, { headers });
    assert.equal(reply.status, status, `${name}: ${await reply.text()}`);
  }
}

/** `ids`: of the four last changes that are in force; "" for the latest. */
async function assertUndos(site: Site, { v4 }: TestDaemon, ids: readonly string[]): Promise<void> {
  const results = [
    ["undo.example.org", "TXT", '"first"'],
    ["undo.example.org", "TXT"],
    ["video.example.org", "A"],
    ["note.deleted.example", "TXT", '"before the export"'],
  ];
  for (const [i, [name, type, ...answers]] of results.entries()) {
    await run(site, `undo --yes ${ids[i]}`.trim());
    assert.deepEqual(await ask(v4, name!, type), answers, name);
  }
}

async function assertSigning(site: Site, ...servers: readonly TestDaemon[]): Promise<void> {
  await until("it takes a change", () => run(site, "record set signed.example new A 192.0.2.1"));
  for (const { v4 } of servers) {
    await until("the change arrives", async () => (await ask(v4, "new.signed.example")).length > 0);
    const keys = await keysOf(v4, "signed.example");
    assert.deepEqual(keys.map(keyTag), [53698]);

    for (const label of ["www", "none", "new"]) {
      const reply = await askSigned(v4, `${label}.signed.example`, "A");
      assert.deepEqual(
        [validate(reply, keys), reply!.answers.length > 0],
        [null, label !== "none"],
        label,
      );
    }
  }
}

test("a single server of 0.4.0 starts with all its state, and reloading its export reverts nothing", async (t) => {
  const site = copySample(t, join(SAMPLE, "single"));
  writeTestKey(site);
  const server = await startSample(site);
  await assertAnswers(server, "single");
  await assertTokens(server);

  copyFiles(site, join(SAMPLE, "export"));
  await run(site, "reload");
  await assertAnswers(server, "single");

  await assertUndos(site, server, ["", "", "", ""]);
  await assertSigning(site, server);
});

test("a follower of 0.4.0 starts with all its state, alone and with its voter", async (t) => {
  await until("the port of the voter is free", () => reservePort(VOTER_PORT));
  const edge = copySample(t, join(SAMPLE, "follower"));
  edge.write("state/identity/server.key", deriveKey("edge1").pem);
  const follower = await startSample(edge);
  await assertAnswers(follower, "cluster");
  await assertTokens(follower);

  const site = copySample(t, join(SAMPLE, "cluster"));
  writeTestKey(site);
  site.write("state/identity/ca.key", deriveKey("ca").pem);
  site.write("state/identity/server.key", deriveKey("ns1").pem);
  site.write("state/identity/signing.secret", deriveSecret("secret").toString("base64"));
  const voter = await startSample(site);
  await assertAnswers(voter, "cluster");
  await assertTokens(voter);
  await assertSigning(site, voter, follower);

  const history = await run(site, "history");
  for (const reason of [/stored edit/, /stored export/]) assert.match(history, reason);
  await run(site, "rollback 2 --yes");
  for (const server of [voter, follower]) await assertAnswers(server, "cluster");

  await assertUndos(site, voter, ["45", "44", "43", "41"]);
});
