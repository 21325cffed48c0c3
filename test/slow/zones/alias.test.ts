// SPDX-License-Identifier: Apache-2.0
/** ALIAS records on one server: local and remote targets, regions, the API, signatures and secondaries. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { Rcode, rcodeText } from "../../../src/dns/protocol/iana.ts";
import { rdataToText } from "../../../src/dns/protocol/rdata.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp, rdataOf, startLoad } from "../../support/daemon-client.ts";
import { askSigned, dsOf, keysOf, validate } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator } from "../../support/dnssec/validators.ts";
import { isLong, longTest } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { SECTIONS, targetsText } from "../../support/steering/discovery.ts";
import { runVerb } from "../../support/verbs.ts";
import { startAliasResolver } from "../../support/zones/alias-resolver.ts";

const RECORDS = "/api/v1/zones/a.test/records";
const CDN = ["198.51.100.1", "198.51.100.2", "2001:db8::1"];
const STEERING = {
  pops: { fra: { latitude: 50, longitude: 8 } },
  pools: {
    web: {
      endpoints: Object.fromEntries(
        [1, 2, 3].map((n) => [`e${n}`, { pop: "fra", v4: `192.0.2.${n}` }]),
      ),
    },
  },
  maps: {
    world: {
      default: "EU",
      networks: {
        west: { prefixes: ["80.0.0.0/16", "81.0.0.0/8"], location: "NA" },
        east: { prefixes: ["90.0.0.0/8"], location: "AS" },
      },
    },
  },
  policies: { web: { pool: "web", ttlSecs: 30, slowStartSecs: 0 } },
};

/** `60 192.0.2.1 192.0.2.2`, `NODATA`, or an RCODE. */
async function answer(server: BoundAddress, name: string, type = "A", ecs?: string) {
  const { rcode, answers } = (await askUdp(server, { name, type, ...(ecs && { ecs }) })).message;
  if (rcode !== Rcode.NOERROR) return rcodeText(rcode);
  return answers.length === 0 ? "NODATA" : [answers[0]!.ttl, ...rdataOf(answers)].join(" ");
}

async function sees(server: BoundAddress, name: string, wanted: string, ...more: string[]) {
  await until(`${name} is ${wanted}`, async () => (await answer(server, name, ...more)) === wanted);
}

test("ALIAS records are answered, changed and reported", async (t) => {
  const resolver = await startAliasResolver(t, {
    "cdn.example.": CDN,
    "four.example.": ["198.51.100.4", "10.0.0.1"],
    "new.example.": ["198.51.100.5"],
    "x.sub.b.test.": ["198.51.100.6"],
    "gone.example.": Rcode.NXDOMAIN,
    "geo.example.": ["198.51.100.10"],
    "geo.example. 81.0.0.0/24": ["198.51.100.11"],
    "geo.example. 90.1.2.0/24": ["198.51.100.12"],
  });
  const regions = ["NA", { region: "AS", subnet: "90.1.2.0/24" }];
  const aliases = { geo: { map: "world", regions }, flat: { map: "world", regions } };
  const site = createSite(t, {
    node: { resolvers: [resolver.address] },
    ...STEERING,
    zones: {
      "a.test": { file: "a.zone", aliases },
      "b.test": { file: "b.zone", steer: { www: "web" } },
    },
  });
  const lines = [
    ...["@ ALIAS cdn.example.", "@ TXT beside", "short 20 ANAME CDN.example.", "*.w ALIAS @"],
    ...["four ALIAS four.example.", "dead ALIAS dead.example.", "gone ALIAS gone.example."],
    ...["geo ALIAS geo.example.", "flat ALIAS cdn.example.", "below ALIAS x.sub.b.test."],
    ...["local ALIAS c.b.test.", "steered 10 ALIAS www.b.test.", "loop ALIAS loop"],
    ...["swap A 192.0.2.9", "old A 192.0.2.8", "old TYPE65401 \\# 3 017800"],
  ];
  const other = (serial: number, address: string) =>
    zoneText(serial, "c CNAME x.any", `*.any 40 A ${address}`, "sub NS ns.example.");
  site.write("a.zone", zoneText(1, ...lines));
  site.write("b.zone", other(1, "192.0.2.50"));
  const server = await startTestDaemon(site);
  const { v4, api } = server;

  await t.test(
    "a remote target is answered with the lower TTL, and the ALIAS itself is never sent",
    async () => {
      await sees(v4, "a.test", "60 198.51.100.1 198.51.100.2");
      await sees(v4, "four.a.test", "60 198.51.100.4");
      await sees(v4, "below.a.test", "60 198.51.100.6");
      assert.equal(await answer(v4, "a.test", "AAAA"), "60 2001:db8::1");
      assert.equal(await answer(v4, "short.a.test", "AAAA"), "20 2001:db8::1");
      assert.equal(await answer(v4, "x.w.a.test", "AAAA"), "60 2001:db8::1");
      assert.equal(await answer(v4, "four.a.test", "AAAA"), "NODATA");
      assert.equal(await answer(v4, "a.test", "ALIAS"), "NODATA");
      assert.equal(await answer(v4, "a.test", "TXT"), '300 "beside"');
      assert.equal(await answer(v4, "dead.a.test"), "SERVFAIL");
      assert.match(await answer(v4, "gone.a.test"), /^(SERVFAIL|NODATA)$/);
      assert.equal(await answer(v4, "old.a.test", "ALIAS"), "300 x.");
      assert.equal(await answer(v4, "old.a.test"), "300 192.0.2.8");
    },
  );

  await t.test("the target is resolved for each region with its client subnet", async () => {
    await sees(v4, "geo.a.test", "60 198.51.100.11", "A", "80.0.3.0/24");
    await sees(v4, "geo.a.test", "60 198.51.100.12", "A", "90.9.9.0/24");
    assert.equal(await answer(v4, "geo.a.test", "A", "70.0.0.0/24"), "60 198.51.100.10");
    await until("scope 0 is reported", async () =>
      (await api("/api/v1/zones/a.test")).text.includes("scope 0"),
    );
  });

  await t.test("local targets follow their zone and their policy", async () => {
    assert.equal(await answer(v4, "local.a.test"), "40 192.0.2.50");
    site.replace("b.zone", other(2, "192.0.2.51"));
    await sees(v4, "local.a.test", "40 192.0.2.51");
    const both = (i: number) =>
      Promise.all(
        ["steered.a.test", "www.b.test"].map((one) => ask(v4, one, "A", `70.0.${i}.0/24`)),
      );
    for (let i = 0; i < 20; i += 1) assert.deepEqual(...((await both(i)) as [unknown, unknown]));
    for (const id of ["e1", "e2"])
      assert.equal((await runVerb(site, "drain", `web/${id}`)).code, 0);
    await sees(v4, "steered.a.test", "10 192.0.2.3");
    assert.equal(await answer(v4, "loop.a.test"), "SERVFAIL");
    assert.ok(![...resolver.asked].some((name) => /^(c|www)\.b\.test|a\.test/.test(name)));
  });

  await t.test("A is replaced by ALIAS without a gap, and served when acknowledged", async () => {
    const seen = new Set<string>();
    const load = startLoad(v4, {
      clients: 1,
      query: { name: "swap.a.test", type: "A" },
      check: ({ answers }) => void seen.add(answers.map((one) => rdataToText(1, one.rdata)).join()),
    });
    const alias = { name: "swap.a.test", type: "ALIAS", ttl: 30, data: ["new.example."] };
    const changes = [{ name: "swap.a.test", type: "A", ttl: 0, data: [] }, alias];
    const done = await api(RECORDS, "POST", { changes });
    const served = await answer(v4, "swap.a.test");
    await load.stop();
    assert.equal(done.status, 200, done.text);
    assert.equal(served, "30 198.51.100.5");
    assert.deepEqual(
      [...seen].filter((one) => !/^(192.0.2.9|198.51.100.5)$/.test(one)),
      [],
    );
    assert.deepEqual((await api(`${RECORDS}/swap.a.test/ANAME`)).body.data, alias.data);
  });

  await t.test("a change that conflicts with an ALIAS is refused", async () => {
    const put = (path: string, ...data: string[]) =>
      api(`${RECORDS}/${path}`, "PUT", { ttl: 60, data });
    assert.match((await put("swap.a.test/AAAA", "2001:db8::9")).text, /ALIAS conflicts with AAAA/);
    assert.match((await put("ns1.a.test/ALIAS", "cdn.example.")).text, /ALIAS conflicts with A/);
    assert.match((await put("swap.a.test/CNAME", "cdn.example.")).text, /CNAME/);
    assert.match((await put("two.a.test/ALIAS", "a.example.", "b.example.")).text, /several/);
    assert.equal((await put("swap.a.test/TXT", "fits")).status, 200);
    assert.equal((await put("old.a.test/A", "192.0.2.7")).status, 200);
    assert.equal(await answer(v4, "swap.a.test"), "30 198.51.100.5");
  });

  await t.test("operators see ALIAS records and targets, but no internal resources", async () => {
    const file = (await api("/api/v1/zones/a.test/file")).text;
    assert.match(file, /^short.a.test. 20 IN ALIAS cdn.example.$/m);
    assert.match(file, /^old.a.test. 300 IN TYPE65401 \\# 3 017800$/m);
    const { text: status } = await api("/api/v1/status");
    assert.match(status, /SERVFAIL: .*dead\.example\. /);
    assert.match(status, /10.0.0.1 is private/);
    // Callers with rights to one zone read this, too.
    const { text: ofZone } = await api("/api/v1/zones/a.test");
    assert.match(ofZone, /allowAddresses does not allow/);
    assert.doesNotMatch(ofZone, /10\.0\.0\.1/);
    for (const path of [
      "status",
      "endpoints",
      "pops",
      "policies",
      "pools",
      "maps",
      "transitions",
      "select?name=a.test&client=70.0.0.1",
      "explain?name=a.test",
      "explain?name=geo.a.test",
      "explain?name=steered.a.test",
    ]) {
      assert.doesNotMatch((await api(`/api/v1/${path}`)).text, /~alias/, path);
    }
    const metrics = await server.metrics();
    assert.deepEqual(
      [...metrics.keys()].filter((name) => name.includes("~alias")),
      [],
    );
    assert.ok(metrics.get('azimuth_alias_targets{state="failed"}')! >= 2);
    for (const words of [[], ["--offline"]]) {
      const { out } = await runVerb(site, "explain", "a.test", ...words);
      assert.match(out, /198\.51\.100\.1, 198\.51\.100\.2.*ALIAS cdn\.example\./s);
    }
    const checked = await runVerb(site, "check");
    assert.match(checked.out + checked.err, /ZONE_ALIAS_TARGET.*a loop/);
    site.write(
      "azimuth.tests.yaml",
      "expect: [{ name: steered.a.test, client: 70.0.0.1, down: [web/e1, web/e3], from: web/e2 }]\nsurvive: endpoint",
    );
    const tested = await runVerb(site, "test");
    assert.equal(tested.code, 0, tested.out + tested.err);
    const tried = await runVerb(site, "what-if", site.configFile);
    assert.match(tried.out, /ALIAS www.b.test/, tried.err);
  });

  await t.test("the command line sets an ALIAS, and an export has it", async () => {
    const set = await runVerb(site, "record", "set", "a.test", "cli", "ANAME", "ns1.a.test.");
    assert.equal(set.code, 0, set.err);
    assert.deepEqual(await ask(v4, "cli.a.test"), ["127.0.0.1"]);
    const exported = await runVerb(site, "export", site.path("out"));
    assert.equal(exported.code, 0, exported.err);
    const text = readFileSync(site.path("out/a.zone"), "utf8");
    assert.match(text, /^cli.a.test. \d+ IN ALIAS ns1.a.test.$/m);
    assert.match(text, /^old.a.test. 300 IN TYPE65401 /m);
  });

  await t.test("the last addresses survive a restart while the resolver is down", async () => {
    await server.stop();
    resolver.names.clear();
    const again = await startTestDaemon(site);
    const isStale = async () => /last addresses/.test((await again.api("/api/v1/status")).text);
    await until("the failure is reported", async () => {
      assert.equal(await answer(again.v4, "a.test"), "60 198.51.100.1 198.51.100.2");
      assert.equal(await answer(again.v4, "geo.a.test", "A", "80.0.3.0/24"), "60 198.51.100.11");
      assert.equal(await answer(again.v4, "local.a.test"), "40 192.0.2.51");
      return isStale();
    });
    assert.equal((await again.api(`${RECORDS}/swap.a.test/ALIAS`, "DELETE")).status, 200);
    assert.equal(await answer(again.v4, "swap.a.test"), "NODATA");
  });
});

const missing = ["nsd", "dig"].find((name) => findDaemon(name) === null);
const skip = noValidators || (missing !== undefined && `needs ${missing}`);

test("ALIAS answers of signed and unsigned zones work with a validator and an NSD secondary", {
  skip,
}, async (t) => {
  const resolver = await startAliasResolver(t, { "cdn.example.": CDN.slice(0, 2) });
  const [own, ...ports] = [await freePort(), await freePort(), await freePort()];
  const sent = ["plain.test.", "sent.test."];
  const transfers = (i: number) => ({
    file: "zone",
    allowTransfer: ["127.0.0.1"],
    notify: [`s${i}`],
  });
  const site = createSite(t, {
    node: { resolvers: [resolver.address], listen: [`127.0.0.1:${own}`, "[::1]:0"] },
    ...STEERING,
    remotes: Object.fromEntries(
      ports.map((port, i) => [`s${i}`, { addresses: [`127.0.0.1:${port}`] }]),
    ),
    signing: { own: {} },
    zones: {
      "kept.test": { file: "zone", dnssec: "own", steer: { www: "web" } },
      "plain.test": transfers(0),
      "sent.test": { ...transfers(1), dnssec: "own" },
    },
  });
  const lines = [
    "@ ALIAS cdn.example.",
    "*.w ALIAS @",
    "dead ALIAS dead.example.",
    "dead TXT beside",
    "bare ALIAS dead.example.",
    "@ HTTPS 1 . ipv4hint=auto ipv6hint=auto",
    "s ALIAS www.kept.test.",
  ];
  site.write("zone", zoneText(1, ...lines));
  const { v4, api } = await startTestDaemon(site);
  const secondaries = ports.map((port, i) => {
    const options = {
      folder: site.path(`s${i}`),
      apex: sent[i]!,
      port,
      primaryPort: own,
      key: null,
    };
    site.atEnd(startSecondary("nsd", options));
    return { host: "127.0.0.1", port };
  });
  const keysFor = (apex: string) =>
    until(`${apex} is signed`, async () => {
      const found = await keysOf(v4, apex);
      return found.length > 0 && found;
    });
  const [keys, sentKeys] = [await keysFor("kept.test"), await keysFor("sent.test")];
  const anchor = { zone: "kept.test", ds: dsOf("kept.test", keys[0]) };
  const unbound = await startValidator("unbound", site.folder, {
    zones: { "kept.test": [own] },
    anchor,
  });
  site.atEnd(unbound.stop);

  const allHave = async (addresses: string, v6: string): Promise<void> => {
    await sees(v4, "kept.test", addresses);
    for (const [i, secondary] of secondaries.entries()) {
      await sees(secondary, `x.w.${sent[i]}`, addresses);
      assert.equal(await answer(secondary, sent[i]!, "AAAA"), v6);
      assert.equal(await answer(secondary, `s.${sent[i]}`), "30 192.0.2.1 192.0.2.2 192.0.2.3");
      assert.equal(await answer(secondary, `dead.${sent[i]}`), "NODATA");
    }
    assert.equal(await answer(secondaries[0]!, "bare.plain.test"), "NODATA");
    for (const name of ["", "x.w.", "s."]) {
      for (const type of ["A", "AAAA", "HTTPS"]) {
        const what = `${name} ${type}`;
        assert.equal(validate(await askSigned(v4, `${name}kept.test`, type), keys), null, what);
        const theirs = await askSigned(secondaries[1]!, `${name}sent.test`, type);
        assert.equal(validate(theirs, sentKeys), null, what);
        assert.equal((await unbound.ask(`${name}kept.test`, type)).verdict, "secure", what);
      }
    }
  };
  await allHave("60 198.51.100.1 198.51.100.2", "NODATA");
  assert.match((await ask(v4, "kept.test", "NSEC")).join(), / A NS SOA AAAA RRSIG NSEC DNSKEY /);
  assert.doesNotMatch((await ask(v4, "sent.test", "NSEC")).join(), /AAAA|ALIAS/);
  for (const apex of sent) {
    const args = ["@127.0.0.1", "-p", `${own}`, apex, "AXFR"];
    const { stdout } = await promisify(execFile)(findDaemon("dig")!, args, { timeout: 60_000 });
    assert.doesNotMatch(stdout, /^(?!bare).*TYPE65401|failed/m);
  }

  resolver.names.set("cdn.example.", ["198.51.100.3", "2001:db8::3"]);
  await allHave("60 198.51.100.3", "60 2001:db8::3");

  const put = await api("/api/v1/zones/kept.test/records/n.kept.test/ALIAS", "PUT", {
    ttl: 9,
    data: ["cdn.example."],
  });
  assert.equal(put.status, 200, put.text);
  assert.equal(await answer(v4, "n.kept.test"), "9 198.51.100.3");
  assert.equal(validate(await askSigned(v4, "n.kept.test", "A"), keys), null);
});

longTest(
  "a secondary follows the endpoints of a source in a flattened zone",
  { skip },
  async (t) => {
    const [own, port] = [await freePort(), await freePort()];
    const sent = { allowTransfer: ["127.0.0.1"], notify: ["nsd"], transferSteered: "flatten" };
    const site = createSite(t, {
      ...SECTIONS,
      node: { listen: [`127.0.0.1:${own}`, "[::1]:0"] },
      remotes: { nsd: { addresses: [`127.0.0.1:${port}`] } },
      zones: { "example.org": { ...SECTIONS.zones["example.org"], ...sent } },
    });
    site.write("example.org.zone", zoneText(1));
    site.write("eu.json", targetsText(["192.0.2.1"]));
    await startTestDaemon(site);
    const options = { folder: site.path("nsd"), apex: "example.org.", port, primaryPort: own };
    site.atEnd(startSecondary("nsd", { ...options, key: null }));
    for (const address of ["192.0.2.1", "192.0.2.2"]) {
      site.replace("eu.json", targetsText([address]));
      await until(`the secondary has ${address}`, async () =>
        (await answer({ host: "127.0.0.1", port }, "www.example.org")).endsWith(address),
      );
    }
  },
);

for (const kernel of isLong ? ["ts", "native"] : ["native"]) {
  test(`an ALIAS is answered with the same machines as its target: ${kernel}`, {
    skip: kernel === "native" && nativeForTests().reason,
  }, async (t) => {
    const endpoints = Object.fromEntries(
      Array.from({ length: 12 }, (_, n) => [`e${n}`, { pop: "fra", v4: `192.0.2.${n + 1}` }]),
    );
    const site = createSite(t, {
      node: { kernel },
      ...STEERING,
      pools: { web: { endpoints } },
      policies: { web: { pool: "web", picker: "name", machines: 2 } },
      zones: { "a.test": { file: "zone", steer: { "*.cdn": "web" } } },
    });
    const shops = Array.from({ length: 20 }, (_, n) => `shop${n}`);
    site.write("zone", zoneText(1, ...shops.map((shop) => `${shop} ALIAS ${shop}.cdn`)));
    const { v4 } = await startTestDaemon(site);
    const answers = (below: string) =>
      Promise.all(shops.map((shop, n) => ask(v4, `${shop}.${below}`, "A", `70.0.${n}.0/24`)));
    const wanted = await answers("cdn.a.test");
    assert.ok(new Set(wanted.flat()).size > 4);
    assert.deepEqual(await answers("a.test"), wanted);
  });
}
