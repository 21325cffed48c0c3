// SPDX-License-Identifier: Apache-2.0
/** Signing on one server, together with its other features. Every claim is checked by DNS. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { test } from "node:test";
import { until } from "../../support/daemon.ts";
import { startParent } from "../../support/dnssec/signed-site.ts";
import {
  quickZone,
  type SigningServer,
  startSigning,
} from "../../support/dnssec/signing-server.ts";
import { longTest } from "../../support/long.ts";
import { missing, startPrimary } from "../../support/peers/primaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";
import { startSimplePrimary } from "../../support/zones/simple-primary.ts";

const skip = spawnSync("ldns-verify-zone", ["-v"]).error ? "needs ldns" : missing("knot");
const A = "a.test";
const WWW = "www.a.test";
const FILE = { file: "zone", dnssec: "own" };
const ZONE = quickZone(1, "www A 192.0.2.1");
const TABLE = "state/table.azimuth";
const many = (count: number) => Array.from({ length: count }, (_, i) => `h${i} A 192.0.2.9`);
const renews = async (own: SigningServer, apex: string) => {
  for (let round = 0; round < 2; round += 1) {
    const before = await own.serial(apex);
    await until(`${apex} is renewed`, async () => (await own.serial(apex)) > before);
  }
  await own.secure(apex);
};

test("a restore keeps the serial and the keys for which the parent now has a DS", {
  skip,
}, async (t) => {
  const parent = await startParent(t, ["a"]);
  const policy = { parentCheckSecs: 1, marginSecs: 0, dnskeyTtlSecs: 1, parents: [parent.address] };
  const signing = { own: policy };
  const own = await startSigning(t, { signing, zones: { [A]: FILE } }, { zone: ZONE });
  const giveDs = async () => {
    await parent.setDs((await own.run(`dnssec ds ${A}`)).replace(" IN ", " 1 IN "));
    await own.reaches(A, "secure");
  };
  await own.reaches(A, "awaiting-ds");
  await giveDs();
  await own.run("backup old.tar");
  await own.run(`dnssec roll ${A} ksk`);
  await own.reaches(A, "ksk-ds");
  await giveDs();
  await until("the old key is gone", async () => (await own.keys(A)).length === 1);
  await own.run(`record set ${A} www A 192.0.2.2`);
  const [keys, serial] = [await own.keys(A), await own.serial(A)];
  await own.restart(() => own.run("restore old.tar --force"));
  await own.serves(A, WWW, "192.0.2.1");
  assert.ok((await own.serial(A)) > serial, `${await own.serial(A)} follows ${serial}`);
  assert.deepEqual(await own.keys(A), keys);

  const later = await own.serial(A);
  const folder = own.site.path(`state/dnssec/${A}`);
  await until("the old key is retired", () => globSync(`${folder}/*.pem`).length === 1);
  await own.restart(async () => {
    rmSync(globSync(`${folder}/*.pem`)[0]!);
    assert.match(await own.run("restore old.tar --force"), /returns to the keys of the backup/);
  });
  await own.serves(A, WWW, "192.0.2.1");
  assert.ok((await own.serial(A)) > later);
});

test("a zone keeps its key and its serial in all its roles", { skip }, async (t) => {
  const primary = await startSimplePrimary(t, { serial: 50 });
  const own = await startSigning(t, { zones: {} }, {});
  const said = await own.run(`zone add ${A} --nameservers ns.invalid --dnssec own`);
  await own.secure(A);
  const served = async () => `${A}. is served with serial ${await own.serial(A)}.\n`;
  assert.equal(said, await served());
  assert.equal(await own.run(`record set ${A} www A 192.0.2.1`), await served());
  const { headers } = await own.server.api(`/api/v1/zones/${A}/records`);
  const { serial: ofRecords } = JSON.parse(await own.run(`zone settings ${A} --json`));
  assert.equal(`"${ofRecords}"`, headers.etag, "the offset of signing never enters the source");
  const keys = await own.keys(A);
  let serial = 0;
  const goesOn = async (address: string) => {
    await own.serves(A, WWW, address);
    assert.deepEqual(await own.keys(A), keys);
    const now = await own.serial(A);
    assert.ok(now > serial, `${now} follows ${serial}`);
    serial = now;
    await own.verified(A);
  };
  await goesOn("192.0.2.1");
  await own.run(`zone set ${A} --primaries 127.0.0.1:${primary.port}`);
  await goesOn("198.51.100.50");
  await own.server.api(`/api/v1/zones/${A}/settings`, "POST", { unset: ["primaries"] });
  await own.run(`record set ${A} www A 192.0.2.2`);
  await goesOn("192.0.2.2");
  assert.doesNotMatch(await own.run(`zone dump ${A}`), /RRSIG|DNSKEY|NSEC/);
  await own.run(`zone remove ${A}`);
  await own.run(`zone add ${A} --nameservers ns.invalid`);
  await own.run(`record set ${A} www A 192.0.2.3`);
  await goesOn("192.0.2.3");
  own.site.write("zone", quickZone(100, "www A 192.0.2.4"));
  own.configure({ zones: { [A]: FILE } });
  await goesOn("192.0.2.4");
  await own.run(`record set ${A} www A 192.0.2.5`);
  await own.run(`zone flush ${A}`);
  await goesOn("192.0.2.5");
  const rrset = { name: `${WWW}.`, type: "A", ttl: 5, changetype: "REPLACE" };
  const path = `/api/v1/servers/localhost/zones/${A}.`;
  const records = [{ content: "192.0.2.6", disabled: false }];
  const patched = await own.server.api(path, "PATCH", { rrsets: [{ ...rrset, records }] });
  assert.equal(patched.status, 204, patched.text);
  assert.deepEqual(await own.secure(A, WWW, "A"), ["192.0.2.6"]);
  await goesOn("192.0.2.6");
  assert.equal((await own.server.api(path)).body.edited_serial, serial);
  await own.restart(() => rmSync(own.site.path(TABLE)));
  serial -= 1;
  await goesOn("192.0.2.6");
});

longTest("a secondary is signed by IXFR, expires, and returns signed", { skip }, async (t) => {
  const key = { name: "xfr", algorithm: "hmac-sha256", secret: "c2VjcmV0".repeat(6) };
  const port = await freePort();
  const sections = {
    keys: { xfr: { secret: key.secret } },
    remotes: { hidden: { addresses: [`127.0.0.1:${port}`], key: "xfr" } },
    zones: { [A]: { primaries: ["hidden"], dnssec: "often" } },
  };
  const own = await startSigning(t, sections, {});
  const text = (serial: number, ...lines: string[]) =>
    quickZone(serial, `www A 192.0.2.${serial}`, ...many(50), ...lines).replace(
      "7200 1800 604800",
      "2 2 12",
    );
  const options = { folder: own.site.path("knot"), apex: `${A}.`, notifyPort: null, key, port };
  let primary = await startPrimary("knot", { ...options, text: text(1) });
  own.site.atEnd(() => primary.stop());
  await own.run(`zone refresh ${A}`);
  await own.serves(A, WWW, "192.0.2.1");
  const keys = await own.keys(A);
  primary.update(text(2, "sub NS ns.sub", "ns.sub A 192.0.2.7"));
  await own.serves(A, WWW, "192.0.2.2");
  await renews(own, A);
  const serial = await own.serial(A);
  await primary.stop();
  await until("it expires", async () => (await own.ask(WWW, "A")).rcode === "SERVFAIL");
  await own.restart();
  assert.equal((await own.ask(WWW, "A")).rcode, "SERVFAIL");
  primary = await startPrimary("knot", {
    ...options,
    text: text(2, "sub NS ns.sub", "ns.sub A 192.0.2.7"),
  });
  await own.run(`zone refresh ${A}`);
  await own.serves(A, WWW, "192.0.2.2");
  assert.deepEqual(await own.keys(A), keys);
  assert.ok((await own.serial(A)) > serial);
  await renews(own, A);
});

test("members of a catalog are signed, and catalogs are not", { skip }, async (t) => {
  const primary = await startSimplePrimary(t);
  const catalog = (serial: number, label: string) =>
    quickZone(serial, 'version TXT "2"', `${label}.zones PTR ${A}.`);
  const sections = {
    remotes: { hidden: { addresses: [`127.0.0.1:${primary.port}`] } },
    zoneDefaults: { dnssec: "own", allowTransfer: ["127.0.0.1"] },
    catalogs: { "out.test": {} },
    zones: {
      "in.test": { file: "catalog", catalog: { members: { primaries: ["hidden"] } } },
      "b.test": { file: "zone" },
    },
  };
  const own = await startSigning(t, sections, { zone: ZONE, catalog: catalog(1, "one") });
  await own.serves(A, WWW, "198.51.100.10");
  const keys = await own.keys(A);
  await until("the catalog is served", () => own.serial("out.test"));
  for (const apex of ["in.test", "out.test"]) assert.deepEqual(await own.keys(apex), []);
  primary.serial = 11;
  own.site.replace("catalog", catalog(2, "two"));
  await own.serves(A, WWW, "198.51.100.11");
  await own.restart(() => rmSync(own.site.path(TABLE)));
  await own.serves(A, WWW, "198.51.100.11");
  assert.deepEqual(await own.keys(A), keys);
});

longTest(
  "signatures are renewed beside a refused configuration, also after a restart",
  async (t) => {
    const zones = { [A]: { ...FILE, dnssec: "often" } };
    const own = await startSigning(t, { zones }, { zone: ZONE });
    await own.serves(A, WWW, "192.0.2.1");
    own.configure({ zones: { [A]: { ...FILE, dnssec: "missing" } } });
    own.site.replace("zone", "www A broken\n");
    assert.equal((await runVerb(own.site, "reload")).code, 1);
    await renews(own, A);
    await own.restart();
    await renews(own, A);
  },
);

longTest("a zone that does not fit into the table holds up no renewal", async (t) => {
  const node = { limits: { tableMiB: 16 } };
  const small = { [A]: { ...FILE, dnssec: "often" } };
  const sections = (dnssec: string) => ({
    node,
    zones: { ...small, "b.test": { file: "big", dnssec } },
  });
  // It fits once, but not beside its signed version.
  const text = `"${"x".repeat(250)}" `.repeat(16);
  const big = quickZone(
    1,
    "h1 A 192.0.2.9",
    ...Array.from({ length: 2200 }, (_, i) => `t${i} TXT ${text}`),
  );
  const own = await startSigning(t, sections("off"), { zone: ZONE, big });
  await own.serves(A, WWW, "192.0.2.1");
  own.configure(sections("own"));
  await until("it is refused", async () =>
    /TABLE_FULL/.test((await own.server.api("/api/v1/status")).text),
  );
  await renews(own, A);
  await until("its status has the cause", async () =>
    /no room/.test((await own.status("b.test")).problems[0]),
  );
  assert.match((await runVerb(own.site, "check")).out, /error TABLE_FULL with their signatures/);
  await own.run(`record set ${A} www A 192.0.2.2`);
  assert.deepEqual(await own.secure(A, WWW, "A"), ["192.0.2.2"]);
  assert.equal((await own.ask("h1.b.test", "A")).answers.length, 1);
  own.site.replace("big", quickZone(2, "h1 A 192.0.2.8"));
  await own.serves("b.test", "h1.b.test", "192.0.2.8");
});

longTest("the control thread may die while it makes keys and signs", async (t) => {
  const zone = quickZone(1, "www A 192.0.2.1", ...many(3000));
  const own = await startSigning(t, { zones: { [A]: { file: "zone" } } }, { zone });
  const kill = () => own.server.daemon.threads.get("control")!.terminate();
  const files = () => globSync(own.site.path("state/dnssec/*/*.pem"));
  own.configure({ zones: { [A]: FILE } });
  await until("a key is saved", () => files().length > 0);
  await kill();
  await own.serves(A, WWW, "192.0.2.1");
  const [keys, serial] = [await own.keys(A), await own.serial(A)];
  own.configure({ zones: { [A]: { ...FILE, dnssec: "hashed" } } });
  const copy = () => readFileSync(own.site.path(`state/dnssec/${A}/state.json`), "utf8");
  await until("the step is taken", () => /nsec3/.test(copy()));
  await kill();
  await until(
    "the chain is replaced",
    async () => (await own.secure(A, A, "NSEC3PARAM")).length === 1,
  );
  assert.deepEqual([await own.keys(A), files().length], [keys, 1]);
  assert.ok((await own.serial(A)) > serial);
});

test("failover continues while a new pool is refused for a lost key, also after a restart", async (t) => {
  const port = await freePort();
  const machines = ["127.0.0.2", "127.0.0.3"].map((host) =>
    createServer((socket) => socket.destroy()).listen(port, host),
  );
  t.after(() => machines.map((one) => one.close()));
  const at = (v4: string) => ({ pop: "fra", v4 });
  const sections = (more: object) => ({
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { granularity: "continent", default: "EU" } },
    probes: {
      tcp: { kind: "tcp", port, intervalMs: 1000, timeoutMs: 1000, retries: 0, rise: 1, fall: 1 },
    },
    pools: {
      web: { probes: ["tcp"], endpoints: { a: at("127.0.0.2"), b: at("127.0.0.3"), ...more } },
    },
    policies: { web: { pool: "web", answers: 2, slowStartSecs: 0 } },
    zones: { [A]: { ...FILE, steer: { www: "web" } } },
  });
  const own = await startSigning(t, sections({}), { zone: quickZone(1) });
  await until("both are given", async () => (await own.secure(A, WWW, "A")).length === 2);
  const [file] = globSync(own.site.path("state/dnssec/*/*.pem"));
  const pem = readFileSync(file!);
  rmSync(file!);
  own.configure(sections({ c: at("127.0.0.4") }));
  assert.match((await runVerb(own.site, "reload")).err, /DNSSEC_KEY_MISSING/);
  machines[0]!.close();
  await own.serves(A, WWW, "127.0.0.3");
  await own.restart();
  machines[0]!.listen(port, "127.0.0.2");
  machines[1]!.close();
  await own.serves(A, WWW, "127.0.0.2");
  machines.push(createServer((socket) => socket.destroy()).listen(port, "127.0.0.4"));
  machines[0]!.close();
  own.site.write(file!.slice(own.site.folder.length), pem);
  await own.serves(A, WWW, "127.0.0.4");
});
