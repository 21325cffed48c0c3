// SPDX-License-Identifier: Apache-2.0
/** State folders that released versions left behind: everything in them is served on. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { cpSync, existsSync, globSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { parse as parseYaml } from "yaml";
import { composeMessage } from "../../src/dns/protocol/compose.ts";
import { Class, Type } from "../../src/dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../src/dns/protocol/names.ts";
import { rdataFromText } from "../../src/dns/protocol/rdata-text.ts";
import { createMemory } from "../../src/runtime/dataplane/memory.ts";
import { readTable } from "../../src/runtime/dataplane/saved/read-table.ts";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import { verifyImage } from "../../src/serving/table/open/open-image.ts";
import {
  createSite,
  type Sections,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  untilPasses,
} from "../support/daemon.ts";
import { ask, askUdp, framed, openStream, rdataOf } from "../support/daemon-client.ts";
import { askSigned, keysOf, keyTag, validate } from "../support/dnssec/validate.ts";
import { writeTestKey } from "../support/packages/sample-keys.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";
import { updatedZone } from "../support/zones/dynamic-zone.ts";

const SAMPLES = join(import.meta.dirname, "../released");
const EDIT_KEY = {
  name: nameFromText("edit.")!,
  algorithm: "hmac-sha256",
  secret: new TextEncoder().encode("stored-state-test-key-0001"),
} as const;
const APEX = nameFromText("example.org.")!;

/** A question for the changes since a serial (RFC 1995 §3). */
function ixfrSince(serial: number): Uint8Array {
  const soa = rdataFromText(Type.SOA, `ns h ${serial} 1 1 1 1`, APEX);
  assert.ok("rdata" in soa);
  return composeMessage({
    id: 7,
    qr: false,
    opcode: 0,
    aa: false,
    tc: false,
    rd: false,
    ra: false,
    ad: false,
    cd: false,
    rcode: 0,
    answers: [],
    additionals: [],
    edns: null,
    questions: [{ name: APEX, type: Type.IXFR, class: Class.IN }],
    authorities: [{ owner: APEX, type: Type.SOA, class: Class.IN, ttl: 0, rdata: soa.rdata }],
  });
}

/** A copy of a sample on free ports, whose saved table is sound. */
function copySample(t: TestContext, name: string, node: Sections["node"] = {}): Site {
  const from = join(SAMPLES, name);
  const sections = parseYaml(readFileSync(join(from, "azimuth.yaml"), "utf8")) as Sections;
  const site = createSite(t, { ...sections, node });
  if ("zones" in sections) cpSync(join(from, "zones"), site.path("zones"), { recursive: true });
  cpSync(join(from, "stored"), site.path("state"), { recursive: true });
  const packed = site.path("state/table.azimuth.gz");
  if (existsSync(packed)) site.write("state/table.azimuth", gunzipSync(readFileSync(packed)));
  const memory = createMemory(64);
  const { header } = readTable(memory, site.path("state"));
  assert.ok(header !== null, "the saved table is read");
  assert.deepEqual(verifyImage(header, memory.table, memory.plans), []);
  return site;
}

async function copyCluster(t: TestContext, name: string, node: object = {}): Promise<Site> {
  const servers = { ns1: `127.0.0.1:${await freePort()}` };
  const cluster = { servers, certificate: "ns1.pem", key: "ns1.key", ca: "ns1.pem" };
  const site = copySample(t, name, { ...node, name: "ns1", cluster });
  const { certificate, key } = makeSelfSigned(["ns1"]);
  site.write("ns1.pem", certificate);
  site.write("ns1.key", key);
  return site;
}

function untilLive({ api }: TestDaemon): Promise<true> {
  return until("the configuration is in force", async () => {
    return (await api("/api/v1/status")).body.source === "live";
  });
}

test("the state of release 0.1.0 loads completely, without any primary running", async (t) => {
  const site = copySample(t, "e44e299");
  // The fetched zone was confirmed a moment ago: how long it lasts is not what is tried here.
  const times = JSON.parse(readFileSync(site.path("state/zones/fetched.example.json"), "utf8"));
  const now = Date.now();
  const fresh = { ...times, confirmedAt: now, expiresAt: now + times.times.expireSecs * 1000 };
  site.write("state/zones/fetched.example.json", JSON.stringify(fresh));

  const server = await startTestDaemon(site);
  const look = async (): Promise<readonly string[]> =>
    (
      await Promise.all([
        ask(server.v4, "new1.example.org."),
        ask(server.v4, "new2.example.org.", "TXT"),
        ask(server.v4, "kept.fetched.example.", "TXT"),
        ask(server.v4, "www.steered.example.", "A", "85.0.0.0/24"),
      ])
    ).flat();
  const expected = ["203.0.113.1", '"kept across releases"', '"fetched twice"', "192.0.2.1"];
  assert.deepEqual(await look(), expected, "from the saved table, before anything is compiled");
  await untilLive(server);
  assert.deepEqual(await look(), expected);
  const gone = await askUdp(server.v4, { name: "gone.example.org.", type: "A" });
  assert.equal(gone.message.rcode, 3);
  assert.match((await ask(server.v4, "example.org.", "SOA"))[0]!, / 12 /);

  const stream = await openStream(server.v4);
  stream.socket.write(framed(ixfrSince(10)));
  const [reply] = await stream.got(1);
  stream.socket.destroy();
  const serials = reply!.answers.filter(({ type }) => type === Type.SOA);
  assert.ok(serials.length > 2, "differences, and not the whole zone");
  assert.match(rdataOf(serials.slice(1, 2))[0]!, / 10 /);
});

async function assertIxfrRemoves(server: TestDaemon): Promise<void> {
  const stream = await openStream(server.v4);
  stream.socket.write(framed(ixfrSince(10)));
  const [reply] = await stream.got(1);
  stream.socket.destroy();
  // After the first SOA, each one switches between removed and added records (RFC 1995 §4).
  let soas = 0;
  const removed = reply!.answers.filter(({ type }) => {
    if (type === Type.SOA) soas += 1;
    return type !== Type.SOA && soas % 2 === 0;
  });
  const owners = removed.map(({ owner }) => nameToText(owner));
  assert.deepEqual(owners.sort(), ["gone.example.org.", "old.example.org."]);
}

/** Questions to a single server of 0.2.0, with their answers. */
const SINGLE: readonly (readonly [name: string, type: string, answer: string, client?: string])[] =
  [
    ["new1.example.org.", "A", "203.0.113.1"],
    ["new2.example.org.", "TXT", '"kept across releases"'],
    ["api.example.org.", "A", "203.0.113.3"],
    ["kept.fetched.example.", "TXT", '"fetched twice"'],
    ["note.edited.example.", "TXT", '"appended to the table"'],
    ["www.steered.example.", "A", "198.51.100.1"],
    ["www.steered.example.", "A", "198.51.100.1", "85.0.0.0/24"],
    ["www.steered.example.", "A", "198.51.100.1", "8.8.8.0/24"],
    ["www.steered.example.", "A", "203.0.113.101", "10.3.1.0/24"],
  ];

test("the state of a single server of release 0.2.0 loads completely", async (t) => {
  const site = copySample(t, "9f1ebea6/single");
  const edited = readFileSync(site.path("zones/edited.example.zone"));
  // Then only the changes that were appended to the table have this zone.
  rmSync(site.path("zones/edited.example.zone"));
  const server = await startTestDaemon(site);
  const zone = updatedZone(server.v4, "example.org.", EDIT_KEY);
  const servesAll = async (): Promise<void> => {
    for (const [name, type, answer, client] of SINGLE) {
      assert.deepEqual(await ask(server.v4, name, type, client), [answer], name);
    }
    for (const name of ["gone.example.org.", "old.example.org."]) {
      assert.equal((await askUdp(server.v4, { name, type: "A" })).message.rcode, 3, name);
    }
    assert.equal(await zone.serial(), 14);
  };
  await servesAll();
  await untilLive(server);
  await servesAll();
  site.replace("zones/edited.example.zone", edited);
  await until("the zone file is read", async () => {
    return (await server.api("/api/v1/zones/edited.example")).body.state === "loaded";
  });
  await servesAll();

  await assertIxfrRemoves(server);
  const forced = (await server.api("/api/v1/forced")).body as { reason: string }[];
  assert.deepEqual(
    forced.map(({ reason }) => reason),
    ["stored drain", "stored force"],
  );
  const audit = await runVerb(site, "audit", "--json", "--socket", site.socket);
  assert.equal(JSON.parse(audit.out).length, 5);
  assert.equal(await zone.update("later 300 A 203.0.113.9"), 0);
  await zone.serves("later", ["203.0.113.9"]);
  assert.equal(await zone.serial(), 15);
  assert.deepEqual(globSync("**/*.damaged", { cwd: site.path("state") }), []);
});

test("the state of a cluster of release 0.2.0 loads completely", async (t) => {
  const site = await copyCluster(t, "9f1ebea6/cluster");
  const server = await startTestDaemon(site);
  const look = async () => [
    ...(await ask(server.v4, "rev.shared.example.", "TXT")),
    ...(await ask(server.v4, "www.shared.example.")),
  ];
  const run = async (...args: readonly string[]): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...args, "--socket", site.socket);
    assert.equal(code, 0, out + err);
    return out;
  };
  assert.deepEqual(await look(), ['"revision 3"', "198.51.100.3"]);
  await untilLive(server);
  assert.deepEqual(await look(), ['"revision 3"', "198.51.100.3"]);
  await untilPasses("the cluster has a leader", async () => run("fleet"));
  const reasons = (await run("history")).match(/stored revision \d/g)!;
  assert.deepEqual(
    reasons.sort(),
    [1, 2, 3].map((n) => `stored revision ${n}`),
  );
  assert.match(await run("rollback", "1", "--yes"), /revision 4/i);
  assert.deepEqual(await look(), ['"revision 1"', "198.51.100.1"]);
  assert.match(await run("undrain", "fra"), /all servers/);
  assert.deepEqual((await server.api("/api/v1/forced")).body, []);
});

/** Nothing listens there, so the addresses of ALIAS records and host names are the stored ones. */
const absentResolver = async () => ({ resolvers: [`127.0.0.1:${await freePort()}`] });

/** The stored verdict about `judged/one` ends on that day. */
const VERDICT_ENDS = Date.parse("2027-12-28");

/** What all three samples of 0.3.0 serve. */
const STORED: typeof SINGLE = [
  ["new1.example.org.", "A", "203.0.113.1"],
  ["api.example.org.", "TXT", '"kept; across releases"'],
  ["www.api.example.", "A", "203.0.113.4"],
  ["video.api.example.", "A", "198.51.100.21"],
  ["dyn.pdns.example.", "A", "203.0.113.12"],
  ["dyn.pdns.example.", "A", "203.0.113.11", "10.3.1.0/24"],
  ["steered.example.", "A", "203.0.113.50"],
  ["pdns.example.", "A", "203.0.113.50"],
  ["www.steered.example.", "A", "198.51.100.11"],
  ["rented.steered.example.", "A", "203.0.113.60"],
  ["found.steered.example.", "A", "203.0.113.70"],
];
const LATE = ["late.api.example.", "TXT", '"written last"'] as const;
const FETCHED = ["kept.fetched.example.", "TXT", '"fetched twice"'] as const;

async function assertStored({ v4, api }: TestDaemon, ...more: typeof SINGLE): Promise<void> {
  for (const [name, type, answer, client] of [...STORED, ...more]) {
    assert.deepEqual(await ask(v4, name, type, client), [answer], name);
  }
  const judged = await ask(v4, "judged.steered.example.");
  assert.ok(judged.includes("198.51.100.32"));
  if (Date.now() < VERDICT_ENDS) assert.equal(judged.length, 1);
  const rcodes = ["gone.example.org.", "old.example.org.", "deleted.example."].map(
    async (name) => (await askUdp(v4, { name, type: "A" })).message.rcode,
  );
  assert.deepEqual(await Promise.all(rcodes), [3, 3, 5]);
  assert.equal((await ask(v4, "pdns.example.", "MX")).length, 1);
  assert.ok((await updatedZone(v4, "example.org.", EDIT_KEY).serial()) >= 13);
  assert.match((await api("/api/v1/forced")).text, /stored drain.*stored force/s);
}

async function assertNotes({ api }: TestDaemon): Promise<void> {
  assert.match((await api("/api/v1/zones/api.example/settings")).text, /stored attribute/);
  const zone = "/api/v1/servers/localhost/zones/pdns.example.";
  const texts = (await api(zone)).text + (await api(`${zone}/metadata`)).text;
  for (const one of ["account", "comment", "metadata"])
    assert.match(texts, RegExp(`stored ${one}`));
}

async function assertSigned({ v4, api }: TestDaemon): Promise<void> {
  const path = "/api/v1/zones/signed.example/records/new.signed.example/A";
  await until("it takes a change", async () => {
    return (await api(path, "PUT", { ttl: 60, data: ["192.0.2.1"] })).status === 200;
  });
  const keys = await keysOf(v4, "signed.example");
  assert.deepEqual(keys.map(keyTag), [53698]);
  for (const question of ["note TXT", "www A", "none A", "new A"]) {
    const [name, type] = question.split(" ");
    const reply = await askSigned(v4, `${name}.signed.example`, type!);
    assert.equal(reply!.answers.length > 0, name !== "none", question);
    assert.equal(validate(reply, keys), null, question);
  }
  assert.ok((await updatedZone(v4, "signed.example.", EDIT_KEY).serial()) > 1021);
}

test("the state of a single server of release 0.3.0 loads completely", async (t) => {
  const site = copySample(t, "70c82c15/single", await absentResolver());
  writeTestKey(site);
  const server = await startTestDaemon(site);
  await assertStored(server, LATE, FETCHED);
  await untilLive(server);
  await assertStored(server, LATE, FETCHED);
  await assertIxfrRemoves(server);
  await assertNotes(server);
  await assertSigned(server);
  assert.deepEqual(globSync("**/*.damaged", { cwd: site.path("state") }), []);

  await t.test("after a stop, store.db contains the whole store", async () => {
    await server.stop();
    for (const name of ["store.db-wal", "store.db-shm", "table.azimuth"]) {
      rmSync(site.path(`state/${name}`), { force: true });
    }
    const next = await startTestDaemon(site);
    await untilPasses("it serves the stored zones", () => assertStored(next, LATE));
  });
});

test("the state of a cluster of release 0.3.0 loads completely", async (t) => {
  const node = { ...(await absentResolver()), signing: { secretFile: "signing.secret" } };
  const site = await copyCluster(t, "70c82c15/cluster", node);
  writeTestKey(site);
  site.write("signing.secret", hash("sha256", "azimuth stored state test secret", "base64"));
  const server = await startTestDaemon(site);
  await untilLive(server);
  await assertStored(server, LATE, ["rev.example.org.", "TXT", '"revision 2"']);
  await assertNotes(server);
  await assertSigned(server);
  const { code, out, err } = await runVerb(site, "rollback", "1", "--yes", "--socket", site.socket);
  assert.equal(code, 0, out + err);
  assert.match(out, /revision 3/i);
  await assertStored(server, LATE, ["rev.example.org.", "TXT", '"revision 1"']);
});

test("a backup of release 0.3.0 is restored completely", async (t) => {
  const site = createSite(t, {});
  rmSync(site.configFile);
  const backup = join(SAMPLES, "70c82c15/backup.tar.gz");
  const { code, out, err } = await runVerb(site, "restore", backup, "-c", site.configFile);
  assert.equal(code, 0, out + err);
  site.configure({
    ...parseYaml(readFileSync(site.configFile, "utf8")),
    node: await absentResolver(),
  });
  const server = await startTestDaemon(site);
  await untilPasses("it serves the backup", () => assertStored(server, FETCHED));
  await assertNotes(server);
});
