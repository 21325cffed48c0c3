// SPDX-License-Identifier: Apache-2.0
/** A server that signs, as its operator meets it: all kinds of zones and changes, the commands, and troubles. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { uptime } from "node:os";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { credentials, loadPackageDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { writtenAt } from "../../../src/serving/sign/key-steps.ts";
import { readKeyRow } from "../../../src/state/store/key-rows.ts";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import { canShiftClock, shiftedClock } from "../../drill/system.ts";
import {
  createSite,
  httpRequest,
  parseMetrics,
  type Sections,
  type Site,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import {
  askSigned,
  type Parent,
  run,
  startParent,
  verifiedZone,
} from "../../support/dnssec/signed-site.ts";
import { requesterOf, tokensOf } from "../../support/limited.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { startReceiver } from "../../support/receiver.ts";
import { runVerb } from "../../support/verbs.ts";
import { startSimplePrimary } from "../../support/zones/simple-primary.ts";

const PROGRAMS = ["dig", "nsupdate", "ldns-verify-zone", "dnssec-dsfromkey", "dnssec-signzone"];
const lacking = PROGRAMS.find((name) => spawnSync(name, ["-h"], { input: "" }).error);
const skip = lacking === undefined ? false : `${lacking} is not installed`;

const SECRET = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0";
const FILE_ZONE = { file: "zone", dnssec: "own" };

function sectionsOf(parent: Parent, more: Sections = {}): Sections {
  const quick = { parents: [parent.address], parentCheckSecs: 1, marginSecs: 0, dnskeyTtlSecs: 1 };
  return {
    signing: { own: quick },
    zoneDefaults: { allowTransfer: ["127.0.0.1"] },
    zones: { "file.test": FILE_ZONE },
    ...more,
  };
}

const get = (site: Site, path: string) => httpRequest(`http://x${path}`, "GET", site.socket);
const statusOf = async (site: Site, zone = "file.test") =>
  (await get(site, `/api/v1/zones/${zone}/dnssec`)).body;
const warningsOf = async (site: Site): Promise<string> =>
  (await get(site, "/readyz")).body.warnings.join("\n");
const warns = (site: Site, pattern: RegExp) =>
  until(`it warns of ${pattern}`, async () => {
    assert.match(await warningsOf(site), pattern);
    return true;
  });
const isSigned = (site: Site, zone = "file.test") =>
  until(`${zone} is signed`, async () => {
    const status = await statusOf(site, zone);
    assert.ok(status.expiresAt && status.problems.length === 0, JSON.stringify(status));
    return status;
  });

const shortLived = (text: string): string =>
  text.replace("$TTL 300", "$TTL 1").replace(" 300\n", " 1\n");

test("zones of all kinds are signed, and so are their changes", { skip }, async (t) => {
  const parent = await startParent(t, ["file", "api", "copy"]);
  const primary = await startSimplePrimary(t);
  const site = createSite(
    t,
    sectionsOf(parent, {
      node: { apiAccess: { tokens: tokensOf({ limited: [{ zones: ["copy.test"] }] }) } },
      keys: { editor: { secret: SECRET } },
      remotes: { hidden: { addresses: [`127.0.0.1:${primary.port}`] } },
      zones: {
        "file.test": { ...FILE_ZONE, allowUpdate: [{ key: "editor" }] },
        "copy.test": { primaries: ["hidden"], dnssec: "own" },
        "plain.test": { file: "plain" },
      },
    }),
  );
  site.write("zone", zoneText(1, "www A 192.0.2.1"));
  site.write("plain", zoneText(1));
  let server = await startTestDaemon(site);
  const verified = (zone: string) => verifiedZone(site, server.v4, zone);

  await t.test("zones from a file, from a primary and from the API are signed", async () => {
    const words = ["api.test", "--nameservers", "ns.invalid", "--dnssec"];
    const refused = await runVerb(site, "zone", "add", ...words, "owm");
    assert.match(refused.err, /settings.dnssec: .*did you mean own/);
    const added = await runVerb(site, "zone", "add", ...words, "own");
    assert.equal(added.code, 0, added.err);
    assert.equal((await askSigned(server.v4, "api.test", "SOA")).signatures.length, 1);
    for (const zone of ["file.test", "copy.test", "api.test"]) {
      await isSigned(site, zone);
      assert.match(await verified(zone), /\sNSEC\s/);
    }
    assert.deepEqual((await askSigned(server.v4, "plain.test", "SOA")).signatures, []);
    primary.serial += 1;
    await server.api("/api/v1/zones/copy.test/refresh", "POST");
    await until("the new version is signed", async () =>
      /100\.11/.test(await verified("copy.test")),
    );
  });

  await t.test("a change by UPDATE, API or ACME is signed when it is acknowledged", async () => {
    const made = async () => (await server.metrics()).get("azimuth_dnssec_signatures_total")!;
    const before = await made();
    site.write(
      "update",
      `server 127.0.0.1 ${server.v4.port}\nzone file.test\nadd u.file.test 60 A 192.0.2.2\nsend\n`,
    );
    await run("nsupdate", ["-y", `hmac-sha256:editor:${SECRET}`, site.path("update")]);
    assert.equal((await askSigned(server.v4, "u.file.test", "A")).signatures.length, 1);
    // The record, its NSEC, that of the name before it, and the SOA.
    assert.equal((await made()) - before, 4);
    const put = await server.api("/api/v1/zones/api.test/records/a.api.test/TXT", "PUT", {
      data: ["x"],
    });
    assert.equal(put.status, 200, put.text);
    assert.equal((await askSigned(server.v4, "a.api.test", "TXT")).signatures.length, 1);
    const challenge = { fqdn: "_acme-challenge.www.file.test", value: "a".repeat(43) };
    const presented = await server.api("/api/v1/acme/present", "POST", challenge);
    assert.equal(presented.status, 200, presented.text);
    assert.equal((await askSigned(server.v4, challenge.fqdn, "TXT")).signatures.length, 1);
    for (const zone of ["file.test", "api.test"]) await verified(zone);
  });

  await t.test("lists are paged and respect rights", async () => {
    const part = await server.api("/api/v1/dnssec?limit=2&cursor=api.test.");
    const zonesIn = ({ body }: Pick<typeof part, "body">) =>
      body.map(({ zone }: { zone: string }) => zone);
    assert.deepEqual(zonesIn(part), ["copy.test.", "file.test."]);
    assert.equal((await server.api("/api/v1/zones/plain.test/dnssec")).status, 404);
    const limited = requesterOf(server, "limited");
    assert.deepEqual(zonesIn(await limited("GET", "/api/v1/dnssec")), ["copy.test."]);
    assert.equal((await limited("GET", "/api/v1/zones/file.test/dnssec")).status, 403);
    const roll = await limited("POST", "/api/v1/zones/copy.test/dnssec/roll", { key: "ksk" });
    assert.equal(roll.status, 403);
    assert.equal((await limited("POST", "/api/v1/dnssec/clock")).status, 403);
  });

  await t.test("gRPC returns the same document", async () => {
    const proto = fileURLToPath(
      new URL("../../../docs/reference/gen/azimuth.proto", import.meta.url),
    );
    // biome-ignore lint/suspicious/noExplicitAny: made of the file at run time.
    const { azimuth } = loadPackageDefinition(loadSync(proto, { longs: Number })) as any;
    const { host } = new URL(server.daemon.api.find((one) => one.startsWith("http"))!);
    const client = new azimuth.v1.Azimuth(host, credentials.createInsecure());
    const got = promisify(client.getDnssec.bind(client))({ zone: "file.test" });
    const { keys, expiresAt } = await got.finally(() => client.close());
    const status = await statusOf(site);
    assert.deepEqual([keys[0].dnskey, expiresAt], [status.keys[0].dnskey, status.expiresAt]);
  });

  await t.test("other commands and the console work with signed zones", async () => {
    for (const line of [
      ...["status", "zones", "dnssec status", "check", "explain www.file.test", "export out"],
      ...[
        "zone flush file.test",
        "zone check file.test zone",
        "what-if azimuth.yaml",
        "zone dump file.test",
        "transitions",
      ],
    ]) {
      const { code, out, err } = await runVerb(site, ...line.split(" "));
      assert.equal(code, 0, `${line}: ${out}${err}`);
    }
    assert.match((await runVerb(site, "zone", "status", "file.test")).out, /^dnssec +signing; /m);
    const diff = await runVerb(site, "zone", "diff", "file.test", "zone");
    assert.doesNotMatch(diff.out + diff.err, /RRSIG|DNSKEY|NSEC|azimuth:/);
    assert.doesNotMatch(readFileSync(site.path("zone"), "utf8"), /RRSIG|DNSKEY|NSEC/);
    assert.match(readFileSync(site.path("out/azimuth.yaml"), "utf8"), /api\.test:[^#]*dnssec: own/);
    for (const path of ["/", "/api/v1/status", "/api/v1/zones", "/api/v1/history"]) {
      assert.equal((await server.api(path)).status, 200, path);
    }
  });

  await t.test("a restart keeps keys and signatures", async () => {
    const { keys } = await isSigned(site);
    const before = await askSigned(server.v4, "u.file.test", "A");
    await server.stop();
    const compiled = await runVerb(site, "compile");
    assert.equal(compiled.code, 1);
    assert.match(compiled.err, /signs zones/);
    server = await startTestDaemon(site);
    assert.deepEqual((await isSigned(site)).keys, keys);
    assert.deepEqual(await askSigned(server.v4, "u.file.test", "A"), before);
    await verified("file.test");
  });
});

test("the commands lead from the first key to the DS, and to a rollover", { skip }, async (t) => {
  const parent = await startParent(t, ["file", "slow", "taken"]);
  await parent.setDs(`taken DS 1 13 2 ${"AB".repeat(32)}`);
  const receiver = await startReceiver(t);
  const slow = { ...FILE_ZONE, file: "slow" };
  const zones = { "file.test": FILE_ZONE, "slow.test": slow, "taken.test": slow };
  const node = { webhooks: { ops: { url: receiver.url } } };
  const site = createSite(t, sectionsOf(parent, { zones, node }));
  site.write("zone", shortLived(zoneText(1)));
  site.write("slow", zoneText(1));
  const server = await startTestDaemon(site);
  const dnssec = (...words: string[]) => runVerb(site, "dnssec", ...words);
  const reaches = (phase: string) =>
    until(phase, async () => (await statusOf(site)).phase === phase);

  await t.test("no DS is shown while caches may have the unsigned zone", async () => {
    await isSigned(site, "slow.test");
    const early = await dnssec("ds", "slow.test");
    assert.deepEqual([early.code, early.out], [1, ""]);
    assert.match(early.err, /too early/);
    assert.doesNotMatch((await dnssec("status", "slow.test")).out, /IN DS/);
  });

  await t.test(
    "a zone whose parent has a foreign DS gets no key, and the reason is reported",
    async () => {
      await warns(site, /matches none of their keys: 1, such as taken.test. .*DS/);
      assert.deepEqual(await ask(server.v4, "ns1.taken.test"), []);
      assert.equal((await dnssec("status")).code, 1);
    },
  );

  await t.test("the DS is that which BIND computes, and makes the zone secure", async () => {
    await reaches("awaiting-ds");
    const { out: ds } = await dnssec("ds", "file.test");
    site.write("transferred/keys", (await dnssec("export", "file.test")).out);
    const args = ["-2", "-f", site.path("transferred/keys"), "file.test"];
    assert.equal((await run("dnssec-dsfromkey", args)).stdout, ds);
    const { out } = await dnssec("status", "file.test");
    assert.ok(out.includes(ds) && /^to do +give the DS/m.test(out), out);
    assert.deepEqual(JSON.parse((await dnssec("ds", "file.test", "--json")).out).records, [
      ds.trim(),
    ]);
    await until("the webhook hears of it", () =>
      receiver.requests.some(({ body }) => /"to":"awaiting-ds"/.test(`${body}`)),
    );
    await parent.setDs(ds);
    await reaches("secure");
  });

  await t.test("BIND can sign with the exported keys", async () => {
    const { out, err } = await dnssec("export", "file.test", "--private", "bind");
    const files = out.trim().split("\n");
    assert.deepEqual(
      files.map((file) => statSync(file).mode & 0o777),
      [0o600, 0o600],
      err,
    );
    const args = ["-S", "-z", "-o", "file.test", "-f", "signed", site.path("zone")];
    await run("dnssec-signzone", args, { cwd: site.path("bind") });
    await run("ldns-verify-zone", ["-k", files[0]!, site.path("bind/signed")]);
    assert.match((await dnssec("export", "file.test", "--private", "bind")).err, /exists already/);
  });

  await t.test(
    "a rollover is begun and confirmed by command, and is in the audit log",
    async () => {
      const [old] = (await statusOf(site)).keys;
      const rolled = await dnssec("roll", "file.test", "ksk");
      assert.equal(rolled.code, 0, rolled.err);
      await until(
        "both keys are published",
        async () => (await askSigned(server.v4, "file.test", "DNSKEY")).data.length === 2,
      );
      assert.equal((await dnssec("roll", "file.test", "ksk")).code, 1);
      assert.match((await dnssec("confirm", "absent", "ns9")).err, /ns9 is not a server/);
      assert.equal((await dnssec("confirm", "ds")).code, 2);
      await reaches("ksk-ds");
      const { out: ds } = await dnssec("ds", "file.test");
      assert.ok(!ds.includes(` DS ${old.tag} `), ds);
      await parent.setDs(ds.replace(" IN ", " 1 IN "));
      await dnssec("confirm", "ds", "file.test", "--ttl", "1");
      const { body: audit } = await server.api("/api/v1/audit");
      const operations = audit.map(({ operation }: { operation: string }) => operation);
      assert.deepEqual(operations, ["rollKey", "rollKey", "confirmAbsent", "confirmDs"]);
    },
  );
});

/** A server with one signed zone. */
async function startSigned(t: TestContext, more: Sections = {}, prepare?: (site: Site) => void) {
  const parent = await startParent(t, ["file", "new"]);
  const site = createSite(t, sectionsOf(parent, more));
  site.write("zone", zoneText(1, "www A 192.0.2.1"));
  prepare?.(site);
  const own = { site, parent, server: await startTestDaemon(site), serial: 1 };
  await isSigned(site);
  const serves = (address: string, name = "www.file.test") =>
    until(`${address} is signed`, async () => {
      const { data, signatures } = await askSigned(own.server.v4, name, "A");
      return data.includes(address) && signatures.length === 1;
    });
  const edit = (address: string) => {
    site.replace("zone", zoneText(++own.serial, `www A ${address}`));
    return own.server.api("/api/v1/zones/file.test/reload", "POST");
  };
  return Object.assign(own, { serves, edit });
}

test("a zone stays signed when its option, its key or its store is lost", { skip }, async (t) => {
  const own = await startSigned(t);
  const { site, parent, serves, edit } = own;
  const { keys } = await statusOf(site);
  const [file] = globSync(site.path("state/dnssec/*/*.pem"));
  const pem = readFileSync(file!);
  const restart = async (meanwhile = (): void => {}) => {
    await own.server.stop();
    meanwhile();
    own.server = await startTestDaemon(site);
  };

  await t.test("the zone stays signed when its dnssec option is removed", async () => {
    site.configure(sectionsOf(parent, { zones: { "file.test": { file: "zone" } } }));
    await warns(site, /without the option dnssec: 1, .*dnssec: off/);
    await restart();
    await edit("192.0.2.2");
    await serves("192.0.2.2");
    site.configure(sectionsOf(parent));
    await isSigned(site);
  });

  await t.test(
    "a lost key is noticed without a change to the zone, and is not replaced",
    async () => {
      rmSync(file!);
      await warns(site, /is missing\. Restore \S+\.pem .* expire at 20\d\d-/);
      assert.equal((await runVerb(site, "check")).code, 0);
      assert.equal((await edit("192.0.2.3")).status, 422);
      await restart(() => writeFileSync(file!, pem.subarray(0, 150)));
      await warns(site, /is damaged: .*Restore/);
      await serves("192.0.2.2");
      assert.equal(
        (await own.server.metrics()).get('azimuth_dnssec_zones{condition="failing"}'),
        1,
      );
      writeFileSync(file!, pem);
      await serves("192.0.2.3");
      assert.deepEqual((await isSigned(site)).keys, keys);
    },
  );

  await t.test("the zone stays signed when the store and all keys are lost", async () => {
    await restart(() => {
      for (const path of globSync(site.path("state/{store.db*,dnssec}")))
        rmSync(path, { recursive: true });
    });
    await warns(site, /cannot be signed: 1, .*backup.* expire at/);
    assert.equal((await edit("192.0.2.4")).status, 422);
    await serves("192.0.2.3");
    assert.deepEqual(globSync(site.path("state/dnssec/*/*.pem")), []);
    const confirmed = await runVerb(site, "dnssec", "confirm", "no-ds", "file.test");
    assert.equal(confirmed.code, 0, confirmed.err);
    await serves("192.0.2.4");
  });
});

test("with a full disk, signed zones go on, and new ones wait unsigned", { skip }, async (t) => {
  const probe = createSite(t, {});
  const mount = (folder: string) =>
    spawnSync("mount", ["-t", "tmpfs", "-o", "size=4m", "tmpfs", folder]);
  if (mount(probe.folder).status !== 0) return t.skip("needs the right to mount");
  execFileSync("umount", [probe.folder]);
  const { site, parent, server, serves, edit } = await startSigned(t, {}, (site) => {
    mkdirSync(site.path("state"));
    mount(site.path("state"));
    site.atEnd(async () => execFileSync("umount", ["--lazy", site.path("state")]));
  });
  // Again and again, because saves that fail free the space of their files.
  const fill = () =>
    assert.throws(
      () => appendFileSync(site.path("state/ballast"), new Uint8Array(5 << 20)),
      /ENOSPC/,
    );
  await until("the table is saved", () => statSync(site.path("state/table.azimuth")).isFile());
  fill();
  await edit("192.0.2.2");
  await serves("192.0.2.2");
  fill();
  site.configure(sectionsOf(parent, { zones: { "file.test": FILE_ZONE, "new.test": FILE_ZONE } }));
  await warns(site, /first keys: 1, such as new.test. .*no space left/);
  await until("it is served", async () => (await ask(server.v4, "www.new.test")).length === 1);
  rmSync(site.path("state/ballast"));
  await serves("192.0.2.2", "www.new.test");
});

test("a change beyond the budget is refused, and the signed answers stay", { skip }, async (t) => {
  const steered = (count: number, variantsMax: number): Sections => {
    const rows = Array.from({ length: count }, (_, i) => [
      `e${i}`,
      { pop: "fra", v4: `10.${count}.0.${i}` },
    ]);
    return {
      node: { signing: { variantsMax } },
      pops: { fra: { latitude: 50, longitude: 8 } },
      pools: { web: { endpoints: Object.fromEntries(rows) } },
      maps: { world: { granularity: "continent", default: "EU" } },
      policies: { web: { pool: "web" } },
      zones: { "file.test": { ...FILE_ZONE, steer: { app: "web" } } },
    };
  };
  const { site, parent, server, serves } = await startSigned(t, steered(1, 10));
  await serves("10.1.0.0", "app.file.test");
  site.configure(sectionsOf(parent, steered(40, 10)));
  const refused = await runVerb(site, "reload");
  assert.equal(refused.code, 1);
  assert.match(refused.out + refused.err, /variantsMax/);
  await serves("10.1.0.0", "app.file.test");
  site.configure(sectionsOf(parent, steered(40, 60)));
  await until("the larger pool is signed", async () => {
    const { data, signatures } = await askSigned(server.v4, "app.file.test", "A");
    return data[0]!.startsWith("10.40.") && signatures.length === 1;
  });
  await runVerb(site, "zone", "add", "new.test", "--nameservers", "ns.invalid");
  const name = await runVerb(site, "steer", "add", "app.new.test", "policy=web");
  assert.equal(name.code, 0, name.err);
  const signed = await runVerb(site, "zone", "set", "new.test", "--dnssec", "own");
  assert.match(signed.err, /settings.dnssec: .*variantsMax is 60/);
});

test("the example does what its page says", { skip }, async (t) => {
  const site = createSite(t, {});
  const from = new URL("../../../examples/dnssec/", import.meta.url);
  cpSync(new URL("zones", from), site.path("zones"), { recursive: true });
  const text = readFileSync(new URL("azimuth.yaml", from), "utf8");
  const own = text.replace("api: off", "api: 127.0.0.1:0\n  log: { level: silent }");
  site.write("azimuth.yaml", own.replaceAll("5300", `${await freePort()}`));
  const server = await startTestDaemon(site);
  const reaches = (phase: string) =>
    until(phase, async () => (await statusOf(site, "shop.test")).phase === phase);
  await reaches("awaiting-ds");
  assert.equal((await askSigned(server.v4, "www.shop.test", "A")).signatures.length, 1);
  appendFileSync(
    site.path("zones/test.zone"),
    (await runVerb(site, "dnssec", "ds", "shop.test")).out,
  );
  await reaches("secure");
});

const noClock =
  canShiftClock && uptime() > 600 ? skip : "needs faketime, and ten minutes of uptime";

test("signing does not follow a clock that jumps", { skip: noClock }, async (t) => {
  const parent = await startParent(t, ["file"]);
  const site = createSite(t, sectionsOf(parent, { node: { log: { level: "info" } } }));
  site.write("zone", zoneText(1));
  const setClock = (days: number) =>
    site.replace("clock/offset", `${days < 0 ? "" : "+"}${days}d\n`);
  const { FAKETIME: _, ...fake } = shiftedClock("");
  const settings = {
    ...fake,
    FAKETIME_TIMESTAMP_FILE: site.path("clock/offset"),
    FAKETIME_CACHE_DURATION: "1",
  };
  const under = ["env", ...Object.entries(settings).map((pair) => pair.join("="))];
  setClock(0);
  let server = await startProcess(site, 3, under);
  const restart = async (days: number) => {
    server.child.kill("SIGTERM");
    await server.ended;
    setClock(days);
    server = await startProcess(site, 3, under);
  };
  const soa = () => askSigned(server.v4, "file.test", "SOA");
  const isValidAt = async (...days: number[]): Promise<boolean> => {
    const [, , , , expiration, inception] = (await soa()).signatures[0]!.split(" ");
    const texts = days.map((one) =>
      new Date(Date.now() + one * 86_400_000).toISOString().replaceAll(/\D/g, ""),
    );
    return texts.every((text) => inception! <= text && text < expiration!);
  };
  await isSigned(site);
  const first = await soa();

  await t.test("signatures stay as they are, also over a restart", async () => {
    setClock(400);
    await warns(site, /the clock is 400 days ahead.*confirm clock/);
    assert.deepEqual(await soa(), first);
    await restart(400);
    await warns(site, /400 days ahead/);
    assert.equal((await runVerb(site, "dnssec", "roll", "file.test", "ksk")).code, 1);
    const metrics = parseMetrics((await get(site, "/metrics")).text);
    assert.ok(metrics.get("azimuth_dnssec_clock_offset_seconds")! > 399 * 86_400);
    assert.deepEqual(await soa(), first);
    setClock(0);
    await isSigned(site);
  });

  await t.test("signatures are valid by both clocks when the clock is set back", async () => {
    setClock(-30);
    await warns(site, /the clock is 30 days behind.*confirm clock/);
    await until("they begin earlier", () => isValidAt(-30, 0));
    setClock(0);
    await isSigned(site);
  });

  await t.test(
    "signatures are valid by both clocks after a jump that may be a pause, until it is confirmed",
    async () => {
      setClock(20);
      await until("they are prolonged", () => isValidAt(0, 20));
      const serialOf = ({ data }: typeof first) => Number(data[0]!.split(" ")[2]);
      assert.ok(serialOf(await soa()) > serialOf(first));
      assert.equal((await runVerb(site, "dnssec", "confirm", "clock")).code, 0);
      await until("they follow the clock", async () => !(await isValidAt(0)) && isValidAt(20));
      await isSigned(site);
    },
  );

  await t.test(
    "a server that was off renews by itself, but not into the past",
    { skip: skipUnlessLong },
    async () => {
      await restart(40);
      await until("they are renewed", () => isValidAt(40));
      await isSigned(site);
      const roll = () => runVerb(site, "dnssec", "roll", "file.test", "ksk");
      await until("a rollover has begun", async () => (await roll()).code === 0);
      await restart(0);
      await warns(site, /40 days behind the last run/);
      await until("they hold by both clocks", () => isValidAt(0, 40));
    },
  );

  await t.test(
    "key timers that started in the future are restarted",
    { skip: skipUnlessLong },
    async () => {
      const store = openStoreReader(site.path("state"));
      t.after(store.close);
      const isAhead = () =>
        writtenAt(readKeyRow(store, "file.test.").state) > Date.now() / 1000 + 60;
      assert.ok(isAhead());
      assert.equal((await runVerb(site, "dnssec", "confirm", "clock")).code, 0);
      await until("the state is of today", () => !isAhead());
      await until("signing follows the clock", async () => !(await isValidAt(40)) && isValidAt(0));
    },
  );
});
