// SPDX-License-Identifier: Apache-2.0
/** BIND, Knot and PowerDNS sign a zone, validators cache its keys, and Azimuth takes over or joins in. */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { serialNewer } from "../../../src/dns/zone/serial.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { changeFiles, isWhole } from "../../support/cluster.ts";
import {
  createSite,
  runAzimuth,
  type Site,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import {
  at,
  startBind,
  startKnot,
  startRelay,
  untilSigned,
} from "../../support/dnssec/former-signers.ts";
import { run, startParent } from "../../support/dnssec/signed-site.ts";
import { askSigned, dsOf, keysOf, keyTag } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator, VALIDATORS } from "../../support/dnssec/validators.ts";
import { isLong, longTest } from "../../support/long.ts";
import { skipPowerDns, startPowerDns } from "../../support/migration/powerdns.ts";
import { clientOf, KEY } from "../../support/migration/powerdns-client.ts";
import { findDaemon } from "../../support/peers/peers.ts";

const APEX = "old.test";
const NAMES = Array.from({ length: 8 }, (_, i) => `h${i}`);
const ZONE = zoneText(5, "*.wild A 192.0.2.9", ...NAMES.map((name) => `${name} A 192.0.2.1`));
const skip = noValidators || (findDaemon("knotd") === null && "needs knotd");

async function azimuth(site: Site, args: readonly string[], code = 0) {
  const done = runAzimuth(site, args);
  assert.equal(await done.ended, code, done.stderr());
  return { out: done.stdout(), err: done.stderr() };
}

/** The sections that `azimuth import` prints, and the words of the command that it names. */
async function converted(site: Site, ...args: string[]) {
  const { out, err } = await azimuth(site, ["import", ...args, "--accept-differences"]);
  const { node: _, ...sections } = parse(out);
  return { sections, command: /azimuth (dnssec import .*)/.exec(err)![1]!.split(" ") };
}

async function apexOf(port: number) {
  const { answers } = await askSigned(at(port), APEX, "SOA");
  const soa = answers.find(({ type }) => type === "SOA");
  const { authorities } = await askSigned(at(port), `no.${APEX}`, "A");
  const keys = (await keysOf(at(port), APEX)).sort((a, b) => keyTag(a) - keyTag(b));
  const signers = (await askSigned(at(port), `h0.${APEX}`, "A")).answers.flatMap(
    ({ data }) => data.keyTag ?? [],
  );
  return {
    serial: soa.data.serial,
    keys,
    signers,
    isHashed: authorities.some(({ type }) => type === "NSEC3"),
  };
}

const entryOf = (keys) => keys.find(({ flags }) => flags === 257);

/** Gives the function that asks all validators for names that they have not seen. */
async function validatorsOf(site: Site, target: () => number, ds: string) {
  const settings = {
    zones: { [APEX]: [await startRelay(site, target)] },
    anchor: { zone: APEX, ds },
  };
  const validators = [];
  for (const kind of VALIDATORS) {
    const validator = await startValidator(kind, site.folder, settings);
    site.atEnd(validator.stop);
    validators.push(validator);
  }
  return async (name: string) => {
    for (const { kind, ask } of validators) {
      for (const [owner, type] of [
        [name, "A"],
        [name, "MX"],
        [`${name}x`, "A"],
        [`${name}.wild`, "A"],
      ]) {
        assert.equal(
          (await ask(`${owner}.${APEX}`, type)).verdict,
          "secure",
          `${kind} ${owner} ${type}`,
        );
      }
    }
  };
}

/** `move` gives the port of Azimuth. */
async function takeOver(site: Site, former: number, move: () => Promise<number>): Promise<void> {
  await untilSigned(former, APEX);
  let port = former;
  const check = await validatorsOf(
    site,
    () => port,
    dsOf(APEX, entryOf(await keysOf(at(former), APEX))),
  );
  await check("h0");
  const ours = await move();
  await untilSigned(ours, APEX);
  port = ours;
  for (const name of ["h0", "h2", "h4"]) await check(name);
  const [before, after] = [await apexOf(former), await apexOf(ours)];
  assert.ok(serialNewer(after.serial, before.serial), `${after.serial} after ${before.serial}`);
  assert.deepEqual({ ...after, serial: 0 }, { ...before, serial: 0 });
  const status = JSON.parse((await azimuth(site, ["dnssec", "status", APEX, "--json"])).out);
  assert.match(status.phase, /^(?:secure|awaiting-ds)$/);
}

test("RSA keys are taken over from BIND before the first start", { skip }, async (t) => {
  const site = createSite(t, {});
  site.write("bind/zone", ZONE);
  const keys = "ksk lifetime unlimited algorithm rsasha256; zsk lifetime P60D algorithm rsasha256;";
  const former = await startBind(site, APEX, `keys { ${keys} };`);
  await takeOver(site, former, async () => {
    const { sections, command } = await converted(site, "bind", "bind/named.conf");
    site.configure(sections);
    await azimuth(site, [...command, "--dry-run"]);
    const [one] = globSync(site.path("bind/K*.state"));
    assert.match((await azimuth(site, command.with(3, one!), 1)).err, /is missing: \d+ \([KZ]SK\)/);
    assert.equal(existsSync(site.path("state")), false);
    assert.match((await azimuth(site, command)).err, /its Inactive time, .*, is ignored/);
    const { v4 } = await startTestDaemon(site);
    assert.equal((await keysOf(v4, APEX)).length, 2, "the first table has the signed zone");
    assert.match((await azimuth(site, command, 1)).err, /start the server, and import without/);
    return v4.port;
  });
});

test("an NSEC3 zone is taken over from Knot by a server that waits for the keys", {
  skip,
}, async (t) => {
  const site = createSite(t, {});
  site.write("knot/zone", ZONE);
  const parent = await startParent(t, ["old"]);
  const former = await startKnot(site, APEX, ["algorithm: ed25519", "nsec3: on"]);
  await takeOver(site, former, async () => {
    await until("Knot has signed its file", () =>
      readFileSync(site.path("knot/zone"), "utf8").includes("RRSIG"),
    );
    const { sections, command } = await converted(site, "knot", "knot/knot.conf");
    sections.signing["from-own"].parents = [parent.address];
    site.configure({ ...sections, node: { log: { level: "debug" } } });
    const server = await startProcess(site);
    await until("it misses the keys", () => server.stderr().includes("DNSSEC_NOT_IMPORTED"));
    assert.notEqual((await askSigned(server.v4, APEX, "SOA")).rcode, "NOERROR");
    assert.match((await azimuth(site, command, 1)).err, /process \d+/);
    const online = command.slice(0, -1);
    await parent.setDs(`old DS 1 15 2 ${"ab".repeat(32)}`);
    await until(
      "the DS is there",
      async () => (await askSigned(at(+parent.address.slice(10)), APEX, "DS")).answers[0],
    );
    assert.match((await azimuth(site, online, 1)).err, /no DS at the parent matches/);
    await parent.setDs(`old DS ${dsOf(APEX, entryOf(await keysOf(at(former), APEX)))}`);
    await until("a dry run passes", () => azimuth(site, [...online, "--dry-run"]));
    assert.deepEqual(globSync(site.path("state/dnssec/*/*")), []);
    assert.match((await azimuth(site, online)).out, /KSK, algorithm 15, signs the keys, has a DS/);
    assert.match((await azimuth(site, online, 1)).err, /has keys already/);
    const logs = server.stderr() + readFileSync(globSync(site.path("state/audit*"))[0]!, "utf8");
    assert.match(logs, /"operation":"importKeys","parameters"/);
    assert.doesNotMatch(logs, /PRIVATE|MC4CAQAw/);
    return server.v4.port;
  });
});

test("keys, including a standby key, are taken over from PowerDNS before the zone is added", {
  skip: skip || skipPowerDns(),
}, async (t) => {
  const site = createSite(t, { zones: {} });
  const former = await startPowerDns(site, {
    "zone-cache-refresh-interval": "0",
    "dnssec-key-cache-ttl": "0",
  });
  const [path, zone] = [
    `/zones/${APEX}.`,
    { name: `${APEX}.`, kind: "Native", zone: `$ORIGIN ${APEX}.\n${ZONE}` },
  ];
  assert.equal(
    (await former.ask("POST /zones", { ...zone, dnssec: true, nsec3param: "1 0 0 -" })).status,
    201,
  );
  const standby = { keytype: "zsk", algorithm: "ecdsa256", active: false, published: true };
  assert.equal((await former.ask(`POST ${path}/cryptokeys`, standby)).status, 201);
  const server = await startTestDaemon(site);
  await takeOver(site, former.port, async () => {
    site.write("key", KEY);
    const { sections, command } = await converted(
      site,
      "powerdns",
      former.url,
      "--key-file",
      "key",
    );
    assert.match(
      (await azimuth(site, command.slice(0, -1))).out,
      /ZSK, algorithm 13, signs nothing/,
    );
    site.configure({ zones: { [APEX]: { ...sections.zones[APEX], dnssec: "on" } } });
    await server.api("/api/v1/reload", "POST");
    return server.v4.port;
  });
  const ours = clientOf(server.daemon.api[0]!);
  const described = async (ask: typeof ours) => {
    const { dnssec, nsec3param } = (await ask(`GET ${path}`)).body;
    const key = (await ask(`GET ${path}/cryptokeys`)).body.find(({ active }) => active);
    const { id, privatekey, ds, ...fields } = (await ask(`GET ${path}/cryptokeys/${key.id}`)).body;
    assert.ok(ask !== ours || privatekey === undefined);
    const missing = (await ask(`GET ${path}/cryptokeys/65536`)).status;
    return {
      dnssec,
      nsec3param,
      ...fields,
      missing,
      ds: ds.filter((one) => one.split(" ")[2] !== "1"),
    };
  };
  assert.deepEqual(await described(ours), await described(former.ask));
});

/** Signs the zone with a new key in keys/, as the file `signed`. Gives the tag. */
async function signFile(site: Site, serial: number): Promise<number> {
  site.write("keys/zone", ZONE.replace(" 5 ", ` ${serial} `));
  const tool = (name: string, ...args: string[]) =>
    run(`dnssec-${name}`, args, { cwd: site.path("keys") });
  const { stdout } = await tool("keygen", "-a", "13", "-f", "KSK", APEX);
  await tool("signzone", "-S", "-z", "-o", APEX, "-f", "../signed", "zone");
  return Number(stdout.trim().slice(-5));
}

const FROM_FILE = ["dnssec", "import", APEX, "keys", "--from", "signed"];

test("a zone that is served presigned stays signed until its source is unsigned", {
  skip,
}, async (t) => {
  const site = createSite(t, { zones: { [APEX]: { file: "signed" } } });
  await signFile(site, 2_026_010_100);
  const server = await startTestDaemon(site);
  const before = await apexOf(server.v4.port);
  await azimuth(site, FROM_FILE);
  assert.deepEqual(await apexOf(server.v4.port), before);
  site.write("zone", ZONE);
  site.configure({ zones: { [APEX]: { file: "zone", dnssec: "on" } } });
  await server.api("/api/v1/reload", "POST");
  const after = await until("the serial moves", async () => {
    const now = await apexOf(server.v4.port);
    return now.serial !== before.serial && now;
  });
  assert.ok(serialNewer(after.serial, before.serial));
  assert.deepEqual({ ...after, serial: 0 }, { ...before, serial: 0 });
});

test("retired keys do not sign again, and deleted ones do not return", { skip }, async (t) => {
  const site = createSite(t, { zones: { [APEX]: { file: "zone", dnssec: "on" } } });
  for (const file of ["zone", "keys/zone"]) site.write(file, ZONE);
  const retired = ["-a", "13", "-P", "-9d", "-A", "-9d", "-I", "-5d"];
  for (const more of [[], ["-D", "-1d"]]) {
    await run("dnssec-keygen", [...retired, ...more, APEX], { cwd: site.path("keys") });
  }
  const tag = await signFile(site, 6);
  await azimuth(site, [...FROM_FILE, "--offline"]);
  const { v4 } = await startTestDaemon(site);
  const { keys, signers } = await apexOf(v4.port);
  assert.deepEqual([keys.map(({ flags }) => flags).sort(), signers], [[256, 257], [tag]]);
});

longTest(
  "one signer of a cluster imports the keys, and no server answers before that",
  {
    skip,
  },
  async (t) => {
    const names = ["ns1", "ns2"];
    const more = (name: string) =>
      names.includes(name) ? ["signing: { secretFile: secret }"] : [];
    const { site, cluster, verb, serve } = await createRecordCluster(t, { names, more }, ["edge"]);
    for (const name of names)
      writeFileSync(join(cluster.folder(name), "secret"), `${"s".repeat(43)}=`);
    makeSubscriber(cluster, "edge", { follow: ["ns1"] });
    const all = [...names, "edge"];
    for (const name of all) cluster.start(name);
    await cluster.until("ns1", isWhole);
    const tag = await signFile(site, 900);
    const sections = {
      signing: { moved: { imported: true } },
      pops: { fra: { latitude: 50, longitude: 8 } },
      pools: { web: { endpoints: { a: { pop: "fra", v4: "192.0.2.7" } } } },
      maps: { world: { default: "EU" } },
      policies: { web: { pool: "web" } },
      zones: {
        [APEX]: { file: "zone", dnssec: "moved" },
        "example.org": { file: "zone", steer: { www: "web" } },
      },
    };
    await changeFiles(cluster, "ns1", 0, { "azimuth.yaml": stringify(sections), zone: ZONE });
    // The zone that waits holds up no other.
    await serve(all, { www: "192.0.2.7" });
    for (const name of names) {
      await until(`${name} waits`, async () =>
        /not imported/.test((await verb(name, "dnssec", "status", APEX)).out),
      );
    }
    for (const name of all)
      assert.notEqual((await askSigned(at(cluster.port(name)), APEX, "SOA"))?.rcode, "NOERROR");
    assert.match((await verb("edge", ...FROM_FILE)).err, /a server that signs/);
    const done = await verb("ns2", ...FROM_FILE);
    assert.equal(done.code, 0, done.err);
    for (const name of all) {
      await untilSigned(cluster.port(name), APEX);
      const { keys, serial } = await apexOf(cluster.port(name));
      assert.deepEqual([keys.map(keyTag), serial > 900], [[tag], true]);
    }
  },
);

test("clients of PowerDNS turn signing on and off, and get no DS too early", async (t) => {
  const server = await startTestDaemon(createSite(t, { zones: {} }));
  const ask = clientOf(server.daemon.api[0]!);
  const phaseOf = async (name: string) =>
    (await server.api(`/api/v1/zones/${name}/dnssec`)).body.phase;
  for (const [name, dnssec] of [
    ["a.test.", true],
    ["b.test.", false],
  ] as const) {
    const made = await ask("POST /zones", {
      name,
      kind: "Native",
      nameservers: ["ns.test."],
      dnssec,
    });
    assert.deepEqual([made.status, made.body.dnssec], [201, dnssec]);
    assert.equal((await ask(`GET /zones/${name}/cryptokeys`)).body.length, Number(dnssec));
    assert.equal((await ask(`PUT /zones/${name}`, { dnssec: !dnssec })).status, 204);
    assert.equal((await ask(`PUT /zones/${name}`, { account: "ops" })).status, 204);
    assert.equal((await ask(`GET /zones/${name}`)).body.dnssec, !dnssec);
    await until(
      "it has begun",
      async () => (await phaseOf(name)) === (dnssec ? "unsigning" : "signing"),
    );
  }
  const [key] = (await ask("GET /zones/b.test./cryptokeys")).body;
  assert.deepEqual([key.keytype, key.ds], ["csk", []]);
  for (const [line, body] of [
    [`PUT /zones/b.test./cryptokeys/${key.id}`, { active: false }],
    ["PUT /zones/b.test.", { nsec3param: "1 0 0 -" }],
    ["PUT /zones/b.test.", { dnssec: "yes" }],
  ] as const) {
    assert.equal((await ask(line, body)).status, 422);
  }
});

for (const way of isLong ? ["zone file", "API"] : ["API"]) {
  test(`Knot signs beside Azimuth, with its keys published by ${way}`, { skip }, async (t) => {
    const site = createSite(t, { zones: { [APEX]: { file: "zone", dnssec: "on" } } });
    for (const file of ["zone", "knot/zone"]) site.write(file, ZONE);
    const server = await startTestDaemon(site);
    await untilSigned(server.v4.port, APEX);
    const { out } = await azimuth(site, ["dnssec", "export", APEX]);
    site.write("ours.key", `${/^.* DNSKEY .*/m.exec(out)![0]}\n`);
    const theirs: Record<string, string> = {};
    const other = await startKnot(
      site,
      APEX,
      ["manual: on", "single-type-signing: on"],
      async (config) => {
        const keymgr = async (...args: string[]) =>
          (await run("keymgr", ["-c", config, APEX, ...args])).stdout;
        await keymgr("generate", "ksk=yes", "zsk=yes");
        theirs["DNSKEY"] = theirs["CDNSKEY"] = /DNSKEY (.*)/.exec(await keymgr("dnskey"))![1]!;
        theirs["CDS"] = /DS (\d+ 13 2 .*)/.exec(await keymgr("ds"))![1]!;
        await keymgr("import-pub", site.path("ours.key"));
      },
    );
    for (const [type, data] of way === "API" ? Object.entries(theirs) : []) {
      await azimuth(site, ["record", "add", APEX, "@", type, data]);
    }
    if (way !== "API") {
      const lines = Object.entries(theirs).map(([type, data]) => `@ ${type} ${data}\n`);
      site.replace("zone", ZONE.replace(" 5 ", " 6 ") + lines.join(""));
    }
    await untilSigned(other, APEX);
    await until(
      "both keys are published",
      async () => (await keysOf(server.v4, APEX)).length === 2,
    );
    assert.deepEqual((await apexOf(server.v4.port)).keys, (await apexOf(other)).keys);
    for (const type of ["CDS", "CDNSKEY"]) {
      assert.equal(
        (await askSigned(server.v4, APEX, type)).answers.length,
        2,
        "the record and its signature",
      );
    }
    // The keys come from one provider, and the answers from both.
    const [signer] = (await apexOf(server.v4.port)).signers;
    const ours = dsOf(
      APEX,
      (await keysOf(server.v4, APEX)).find((key) => keyTag(key) === signer),
    );
    let port = way === "API" ? other : server.v4.port;
    const check = await validatorsOf(site, () => port, way === "API" ? theirs["CDS"]! : ours);
    for (const name of NAMES.slice(0, 4)) {
      await check(name);
      port = port === other ? server.v4.port : other;
    }
  });
}
