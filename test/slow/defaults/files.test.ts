// SPDX-License-Identifier: Apache-2.0
/** Only whole files are served, and a Knot secondary gets every change with a right ZONEMD. */

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { soaSerial } from "../../../src/dns/zone/serial.ts";
import { exportWhenMerged } from "../../../src/features/export/export.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { missing } from "../../support/peers/primaries.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const skip = missing("knot") || (!existsSync("/usr/bin/ldns-signzone") && "no ldns here");
const host = "127.0.0.1";
const BUSY = /a program still has it open for writing/;

test("files and serials under default settings", { skip }, async (t) => {
  const site = createSite(t, {});
  const own = await freePort();
  const knots = { plain: await freePort(), flat: await freePort(), digest: await freePort() };
  const configure = (v4: string, steer: object = { www: "www" }) => {
    const zone = (name: string) => ({ file: name, allowTransfer: [host], notify: [name] });
    site.configure({
      node: { listen: [`${host}:${own}`] },
      remotes: Object.fromEntries(
        Object.entries(knots).map(([name, port]) => [name, { addresses: [`${host}:${port}`] }]),
      ),
      pops: { fra: { latitude: 50, longitude: 8 } },
      pools: { www: { endpoints: { a: { pop: "fra", v4 } } } },
      policies: { www: { pool: "www" } },
      zones: {
        "plain.test": zone("plain"),
        "flat.test": { ...zone("flat"), steer, transferSteered: "flatten" },
        "digest.test": { ...zone("digest"), zonemd: "verify" },
        "signed.test": { file: "signed", allowTransfer: [host] },
      },
    });
  };
  const ldns = async (program: string, ...args: string[]) =>
    (await promisify(execFile)(`ldns-${program}`, args, { cwd: site.folder })).stdout;
  const key = (await ldns("keygen", "-a", "ED25519", "signed.test")).trim();
  const sign = async (apex: string, text: string, ...args: string[]) => {
    site.write("unsigned", text);
    site.write(apex, await ldns("signzone", "-o", `${apex}.test.`, "-f", "-", ...args));
  };
  const writeDigested = (text: string) => sign("digest", text, "-Z", "-z", "1:2", "unsigned");
  const writeSigned = (text: string) => sign("signed", text, "unsigned", key);

  configure("192.0.2.80");
  site.write("plain", zoneText(5, "www A 192.0.2.1", "$INCLUDE more"));
  site.write("more", "more A 192.0.2.1\n");
  site.write("flat", zoneText(5));
  await writeDigested(zoneText(1, "www A 192.0.2.1"));
  await writeSigned(zoneText(1, "www A 192.0.2.1"));
  let server = await startTestDaemon(site);
  for (const [name, port] of Object.entries(knots)) {
    const options = { folder: site.path(`knot-${name}`), apex: `${name}.test.`, port, key: null };
    const verifiesZonemd = name === "digest";
    site.atEnd(startSecondary("knot", { ...options, primaryPort: own, verifiesZonemd }));
  }

  const knotHas = (name: string, wanted: string) =>
    until(`Knot has "${wanted}" for ${name}`, async () => {
      const port = knots[name.split(".")[1]];
      return `${await ask({ host, port }, `${name}.test.`).catch(() => "?")}` === wanted;
    });
  const served = async (name: string) => `${await ask(server.v4, `${name}.test.`)}`;
  const serialOf = async (zone: string) => {
    const { message } = await askUdp(server.v4, { name: `${zone}.test.`, type: "SOA" });
    return soaSerial(message.answers[0]!.rdata);
  };
  const fails = async (reason: RegExp, ...words: string[]) => {
    const { code, out, err } = await runVerb(site, ...words);
    assert.match(out + err, reason);
    assert.equal(code, 1);
  };
  /** As `generate > file`, with a pause until the returned function is called. */
  const beginWriting = async (name: string, half: string) => {
    const writer = spawn("sh", ["-c", 'cat >"$0"', site.path(name)]);
    site.atEnd(async () => writer.kill());
    writer.stdin.write(half);
    await until("half is written", () => readFileSync(site.path(name), "utf8") === half);
    return (rest: string) => once(writer.stdin.end(rest) && writer, "exit");
  };
  await knotHas("www.plain", "192.0.2.1");

  await t.test("half a zone waits, and the whole gets the next serial", async () => {
    const finish = await beginWriting("plain", zoneText(5));
    await fails(BUSY, "reload");
    assert.match((await runVerb(site, "zone", "status", "plain.test")).out, BUSY);
    await fails(BUSY, "backup", site.path("backup.tar"));
    assert.equal(await served("www.plain"), "192.0.2.1");

    await finish("www A 192.0.2.2\n$INCLUDE more\n");
    await knotHas("www.plain", "192.0.2.2");
    assert.equal(await serialOf("plain"), 6);
  });

  await t.test("so does an include, and a close without a last write ends the wait", async () => {
    const finish = await beginWriting("more", "more A 192.0.2.3\n");
    await fails(BUSY, "reload");
    assert.equal(await served("more.plain"), "192.0.2.1");
    await finish("");
    await knotHas("more.plain", "192.0.2.3");
    assert.equal(await serialOf("plain"), 7);
  });

  await t.test("half a configuration waits, and its steering raises the serial", async () => {
    await knotHas("www.flat", "192.0.2.80");
    assert.equal(await serialOf("flat"), 5);
    const text = readFileSync(site.configFile, "utf8").replace("192.0.2.80", "192.0.2.81");
    const finish = await beginWriting("azimuth.yaml", text);
    await fails(BUSY, "reload");
    assert.equal(await served("www.flat"), "192.0.2.80");
    await finish("");
    await knotHas("www.flat", "192.0.2.81");
    assert.equal(await serialOf("flat"), 6);
  });

  await t.test("the ZONEMD of a file is made anew for changes on top of it", async () => {
    await knotHas("www.digest", "192.0.2.1");
    const added = await runVerb(site, "record", "add", "digest.test", "new", "A", "192.0.2.7");
    assert.equal(added.code, 0, added.err);
    await knotHas("new.digest", "192.0.2.7");

    // This digest has the served serial, but lacks `new`.
    await writeDigested(zoneText(9, "www A 192.0.2.9"));
    await knotHas("www.digest", "192.0.2.9");
    await knotHas("new.digest", "192.0.2.7");

    await runVerb(
      site,
      "record",
      "add",
      "digest.test",
      "to",
      "ALIAS",
      "www.plain.test.",
      "--force",
    );
    await until("the loss of the digest is a trouble", async () =>
      /digest\.test\.? get no ZONEMD/.test((await runVerb(site, "troubles")).out),
    );
    const { message } = await askUdp(server.v4, { name: "digest.test.", type: "ZONEMD" });
    assert.deepEqual(message.answers, []);
  });

  await t.test("a zone that is signed elsewhere must bring a higher serial", async () => {
    await writeSigned(zoneText(1, "www A 192.0.2.2"));
    await fails(/ZONE_SIGNED_SERIAL/, "reload");
    assert.equal(await served("www.signed"), "192.0.2.1");
    await writeSigned(zoneText(2, "www A 192.0.2.2"));
    assert.equal((await runVerb(site, "reload")).code, 0);
  });

  await t.test("a start raises the serials of edits, and waits for a writer", async () => {
    await server.stop();
    configure("192.0.2.82");
    const finish = await beginWriting("plain", zoneText(5));
    server = await startTestDaemon(site);
    await knotHas("www.flat", "192.0.2.82");
    assert.equal(await served("www.plain"), "192.0.2.2");
    await finish("www A 192.0.2.4\n");
    await knotHas("www.plain", "192.0.2.4");
    assert.deepEqual([await serialOf("plain"), await serialOf("flat")], [8, 7]);

    configure("192.0.2.82", {});
    await runVerb(site, "reload");
    await knotHas("www.flat", "");
  });
});

test("the first edit without a new serial is noticed across a restart", async (t) => {
  const site = createSite(t, { zones: { "a.test": { file: "zone", allowTransfer: [host] } } });
  for (const [address, serial] of [
    ["192.0.2.1", 5],
    ["192.0.2.2", 6],
    ["192.0.2.2", 6],
  ]) {
    site.write("zone", zoneText(5, `www A ${address}`));
    const { v4, api, stop } = await startTestDaemon(site);
    await api("/api/v1/reload", "POST");
    const { message } = await askUdp(v4, { name: "a.test.", type: "SOA" });
    const found = [await ask(v4, "www.a.test."), soaSerial(message.answers[0]!.rdata)];
    assert.deepEqual(found, [[address], serial]);
    await stop();
  }
});

test("only a forced reload confirms the loss of most names or zones", async (t) => {
  const sections = { node: { requireForce: undefined }, zoneFolders: ["mounted"] };
  const site = createSite(t, { ...sections, zones: { "a.test": { file: "zone" } } });
  const records = ["www", "b", "c", "d"].map((name) => `${name} A 192.0.2.1`);
  const [head, whole] = [zoneText(1), zoneText(1, ...records)];
  site.write("zone", whole);
  site.write("mounted/m.test.zone", whole);
  const server = await startTestDaemon(site);
  const has = async (zone: string) => (await ask(server.v4, `www.${zone}.test.`)).length === 1;
  const reload = async (refusal: RegExp | null, ...flags: string[]) => {
    const { code, out, err } = await runVerb(site, "reload", ...flags);
    assert.match(out + err, refusal ?? /in force/);
    assert.equal(code, refusal ? 1 : 0, out + err);
  };
  await reload(null);

  await t.test("a script has stopped after the head of a zone", async () => {
    const LOST = /ZONE_NAMES_REMOVED.* 4 of its 6 names.*reload --force/;
    site.write("zone", head);
    await reload(LOST);
    assert.equal((await runVerb(site, "zone", "reload", "a.test")).code, 1);
    assert.ok(await has("a"));
    appendFileSync(site.path("zone"), whole.slice(head.length));
    await reload(null);

    // This writer is seen, and then ends without another write.
    const writer = spawn("sh", ["-c", 'cat >"$0"', site.path("zone")]);
    site.atEnd(async () => writer.kill());
    writer.stdin.write(head);
    await until("it is written", () => readFileSync(site.path("zone"), "utf8") === head);
    await reload(BUSY);
    await once(writer.stdin.end() && writer, "exit");
    await until("it is refused", async () => LOST.test((await runVerb(site, "reload")).err));
    assert.ok(await has("a"));
    await reload(null, "--force");
    assert.ok(!(await has("a")));
  });

  await t.test("a rename needs no confirmation, and force covers an unread edit", async () => {
    for (const [write, flags] of [
      [site.replace, []],
      [site.write, ["--force"]],
    ]) {
      site.write("zone", whole);
      await reload(null);
      write("zone", head);
      await reload(null, ...flags);
      assert.ok(!(await has("a")));
    }
  });

  await t.test("a folder is unmounted, and comes back", async () => {
    const unmount = async () => {
      renameSync(site.path("mounted"), site.path("away"));
      mkdirSync(site.path("mounted"));
      await reload(/CONFIG_ZONES_REMOVED.*reload --force/);
      assert.ok(await has("m"));
    };
    const mount = async () => {
      rmSync(site.path("mounted"), { recursive: true });
      renameSync(site.path("away"), site.path("mounted"));
      await until("it is served without a fault", async () => {
        const { faults } = (await server.api("/api/v1/status")).body;
        return !/ error /.test(faults.join()) && has("m");
      });
    };
    await unmount();
    await mount();
    await unmount();
    await reload(null, "--force");
    assert.ok(!(await has("m")));
    await mount();
  });
});

test("an edit of the zone file from before an export needs a forced reload", async (t) => {
  const site = createSite(t, {
    node: { requireForce: undefined },
    zones: { "a.test": { file: "zone" } },
  });
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  const hasAdded = async () => (await ask(server.v4, "added.a.test.")).length === 1;
  const run = (words: string) => runVerb(site, ...words.split(" "));
  const exportInPlace = () => exportWhenMerged(site.configFile, site.folder, true);
  assert.equal((await run("record add a.test added A 192.0.2.9")).code, 0);
  await exportInPlace();
  assert.equal((await run("reload")).code, 0);
  await exportWhenMerged(site.configFile, site.path("merged"), true);

  site.replace("zone", zoneText(1, "edited A 192.0.2.2"));
  assert.match((await run("reload")).err, /ZONE_EXPORT_LINE_LOST.*reload --force/);
  assert.ok(await hasAdded());
  assert.match((await exportInPlace()).error, /has refused the file of a.test/);

  assert.equal((await run("reload --force")).code, 0);
  assert.ok(!(await hasAdded()));
});
