// SPDX-License-Identifier: Apache-2.0
/** ZONEMD (RFC 8976) against Knot, which makes and verifies it, and against ldns and BIND. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { parse } from "yaml";
import { soaSerial } from "../../../src/dns/zone/serial.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { missing, startPrimary } from "../../support/peers/primaries.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const LDNS = "/usr/bin/ldns-verify-zone";
const skip =
  missing("knot") ||
  missing("bind") ||
  (!existsSync(LDNS) && "no ldns here: scripts/install-peers.sh");
const host = "127.0.0.1";
const KEY = { name: "xfr", algorithm: "hmac-sha256", secret: btoa("x".repeat(32)) };
const run = promisify(execFile);

/** Enough names for several shards, and a delegation with glue. */
const LINES = [
  ...Array.from({ length: 700 }, (_, i) => `h${i} A 192.0.2.${i % 250}`),
  "Mixed MX 10 Mail.Example.NET.",
  "sub NS ns.sub",
  "ns.sub A 192.0.2.2",
];
const untilHas = (port: number, name: string) =>
  until(`${name} is served on ${port}`, async () => {
    return (await ask({ host, port }, name).catch(() => [])).length > 0;
  });

test("ZONEMD digests are verified when configured", { skip }, async (t) => {
  const site = createSite(t, {});
  const [listen, port] = [await freePort(), await freePort()];
  const knot = await startPrimary("knot", {
    folder: site.path("knot"),
    apex: "example.org.",
    key: KEY,
    port,
    text: zoneText(1, ...LINES),
    notifyPort: listen,
    zoneOptions: ["zonemd-generate: zonemd-sha512", "dnssec-signing: on", "zonefile-sync: -1"],
  });
  site.atEnd(knot.stop);

  // So large a zone would otherwise take an IXFR without being read as a whole.
  const names = Array.from({ length: 3000 }, (_, i) => `big${i} A 192.0.2.1`);
  site.write("big", zoneText(1, ...names));
  const addDigest = ["-Z", "-z", "1:1", "-o", "example.com.", "-f", "-", site.path("big")];
  const digested = (await run("ldns-signzone", addDigest)).stdout;
  const bind = await startPrimary("bind", {
    folder: site.path("bind"),
    apex: "example.com.",
    key: KEY,
    text: digested,
    notifyPort: listen,
  });
  site.atEnd(bind.stop);

  const zones = {
    "example.org": { primaries: ["knot"], zonemd: "verify" },
    "example.com": { primaries: ["bind"], zonemd: "verify" },
  };
  const sections = {
    node: { listen: [`${host}:${listen}`] },
    keys: { xfr: KEY },
    remotes: {
      knot: { addresses: [`${host}:${port}`], key: "xfr" },
      bind: { addresses: [`${host}:${bind.port}`], key: "xfr" },
    },
  };
  site.configure({ ...sections, zones });
  const server = await startTestDaemon(site);
  const readStatus = async () => (await server.api("/api/v1/zones/example.org")).body;

  await t.test("the digest is verified after AXFR and IXFR", async () => {
    await untilHas(listen, "h1.example.org.");
    knot.update(zoneText(10, ...LINES, "new A 192.0.2.1"));
    await untilHas(listen, "new.example.org.");
    assert.equal((await server.metrics()).get("azimuth_transfers_in_unsound_total"), 0);
  });
  const good = (await runVerb(site, "zone", "dump", "example.org")).out;

  await t.test("a version with a wrong digest is refused, and the last one stays", async () => {
    await untilHas(listen, "big1.example.com.");
    // The serials are raised, and the digest stays.
    const next = digested.replace(/(SOA\s+\S+ \S+|ZONEMD)\s+1 /g, "$1 2 ");
    bind.update(`${next}bad.example.com. 300 A 192.0.2.1\n`);

    await until("the status has the reason", async () => {
      const { secondary } = (await server.api("/api/v1/zones/example.com")).body;
      return /ZONEMD_MISMATCH: the records of serial 2/.test(secondary.error);
    });
    assert.deepEqual(await ask(server.v4, "big1.example.com."), ["192.0.2.1"]);
    assert.deepEqual(await ask(server.v4, "bad.example.com."), []);
  });

  await t.test("a zone file is verified by check, and after an edit", async () => {
    site.write("zone", good);
    site.configure({ ...sections, zones: { "example.org": { file: "zone", zonemd: "verify" } } });
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
    assert.equal((await runVerb(site, "check")).code, 0);

    site.write("zone", good.replace("192.0.2.249", "192.0.2.251"));
    const { out, err } = await runVerb(site, "check");
    assert.match(out + err, /ZONEMD_MISMATCH/);
    await server.api("/api/v1/reload", "POST");
    assert.match(JSON.stringify(await readStatus()), /ZONEMD_MISMATCH/);
  });
});

test("ZONEMD digests are generated when configured", { skip }, async (t) => {
  const site = createSite(t, {});
  const [listen, port] = [await freePort(), await freePort()];
  const file = "zone";
  let validityDays = 14;
  const configure = (plain: object) =>
    site.configure({
      node: { listen: [`${host}:${listen}`] },
      remotes: { knot: { addresses: [`${host}:${port}`] } },
      signing: { hashed: { denial: "nsec3", validityDays } },
      pops: { fra: { latitude: 50, longitude: 8 } },
      pools: { www: { endpoints: { a: { pop: "fra", v4: "192.0.2.80" } } } },
      policies: { www: { pool: "www" } },
      zoneDefaults: { zonemd: "generate", allowTransfer: [host] },
      zones: {
        "plain.example": { file, ...plain },
        "nsec.example": { file, dnssec: "on" },
        "steered.example": { file, zonemd: "off", steer: { www: "www" } },
        "nsec3.example": { file, dnssec: "hashed", notify: ["knot"] },
      },
    });
  site.write(file, zoneText(1, ...LINES));
  configure({});
  let server = await startTestDaemon(site);
  const reload = async (plain: object): Promise<void> => {
    configure(plain);
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  };
  const has = async (name: string, type: string): Promise<boolean> =>
    (await askUdp(server.v4, { name, type, edns: {} })).message.answers.length > 0;
  const verify = async (zone: string): Promise<void> => {
    const { stdout } = await run("kdig", ["+noidn", "-p", `${listen}`, `@${host}`, zone, "AXFR"]);
    site.write("received", stdout);
    // Both demand a right ZONEMD, and the first also valid signatures.
    const isSigned = stdout.includes("RRSIG");
    await run(LDNS, [isSigned ? "-ZZ" : "-Z", site.path("received")]);
    assert.match(stdout, /\sZONEMD\s/);
  };
  const add = async (zone: string, name: string): Promise<void> => {
    const { code, out, err } = await runVerb(site, "record", "add", zone, name, "A", "192.0.2.7");
    assert.equal(code, 0, out + err);
  };

  await t.test("unsigned and signed zones get a digest, also after a change", async () => {
    for (const zone of ["plain.example.", "nsec.example.", "nsec3.example."]) {
      if (zone !== "plain.example.") await until(`${zone} is signed`, () => has(zone, "DNSKEY"));
      await verify(zone);
      await add(zone, "one");
      await verify(zone);
    }
  });

  await t.test("Knot verifies each version, also after a new signing", async () => {
    const options = { folder: site.path("knot"), apex: "nsec3.example.", key: null, port };
    site.atEnd(startSecondary("knot", { ...options, primaryPort: listen, verifiesZonemd: true }));
    await untilHas(port, "one.nsec3.example.");

    const readSerial = async (): Promise<number> => {
      const { message } = await askUdp({ host, port }, { name: options.apex, type: "SOA" });
      return soaSerial(message.answers[0]!.rdata);
    };
    const before = await readSerial();
    validityDays = 20;
    await reload({});
    await until("Knot has the new signatures", async () => (await readSerial()) > before);

    await add("nsec3.example.", "two");
    await untilHas(port, "two.nsec3.example.");
  });

  await t.test("a steered zone gets a warning instead", async () => {
    await reload({ steer: { www: "www" } });
    assert.equal(await has("plain.example.", "ZONEMD"), false);
    assert.match((await server.api("/api/v1/zones/plain.example")).text, /ZONEMD_NOT_MADE/);

    await reload({});
    await verify("plain.example.");
  });

  await t.test("it can be turned off and on, and continues after a restart", async () => {
    await reload({ zonemd: "off" });
    assert.equal(await has("plain.example.", "ZONEMD"), false);

    await reload({});
    assert.equal(await has("plain.example.", "ZONEMD"), true);

    await server.stop();
    server = await startTestDaemon(site);
    await add("plain.example.", "three");
    await verify("plain.example.");
  });

  await t.test("the API sets it, and the export has it", async () => {
    const verb = async (...words: string[]): Promise<string> => {
      const { code, out, err } = await runVerb(site, ...words);
      assert.equal(code, 0, out + err);
      return out + err;
    };
    const off = ["--settings", '{"zonemd":"off"}'];
    await verb("zone", "add", "api.example", "--nameservers", "ns.example.net", ...off);
    assert.equal(await has("api.example.", "ZONEMD"), false);

    const settings = '{"zonemd":"both","allowUpdateForwarding":["192.0.2.1"]}';
    await verb("zone", "set", "api.example", "--settings", settings);
    await verify("api.example.");

    assert.match(await verb("export", site.path("exported")), /api\.example\. has zonemd: both/);
    const { zones } = parse(readFileSync(site.path("exported/azimuth.yaml"), "utf8"));
    const { zonemd, allowUpdateForwarding } = zones["api.example"] ?? zones["api.example."];
    assert.deepEqual([zonemd, allowUpdateForwarding], ["both", ["192.0.2.1"]]);
  });

  await t.test("a zone with a digest can be signed later", async () => {
    await reload({ dnssec: "on" });
    await until("it is signed", () => has("plain.example.", "DNSKEY"));
    await verify("plain.example.");
  });
});
