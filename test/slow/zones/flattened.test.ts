// SPDX-License-Identifier: Apache-2.0
/** What secondaries get of steered names, through drains and schedules, and the troubles when they get nothing. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const skip = ["nsd", "knotd", "named", "dig"].some((name) => !findDaemon(name)) && "no peers";

async function transfer(port: number, apex: string): Promise<string> {
  const args = ["@127.0.0.1", "-p", `${port}`, apex, "AXFR"];
  return (await promisify(execFile)(findDaemon("dig")!, args)).stdout;
}

const createSteering = (b = {}) => ({
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU", networks: { office: { prefixes: ["10.0.0.0/8"] } } } },
  pools: {
    www: {
      endpoints: {
        a: { pop: "fra", v4: "192.0.2.1" },
        b: { pop: "fra", v4: "192.0.2.2", ...b },
        standby: { pop: "fra", v4: "192.0.2.3", weight: 0 },
      },
    },
    staging: { endpoints: { a: { pop: "fra", v4: "10.20.0.99" } } },
  },
  policies: { www: { match: { "net/office": ["staging", "www"], default: ["www"] } } },
});

test("Knot, BIND and NSD follow drains and schedules, and get no office or standby addresses", {
  skip,
}, async (t) => {
  const own = await freePort();
  const flat = { file: "zone", steer: { www: "www" }, transferSteered: "flatten" };
  const cases = [
    { kind: "knot", apex: "plain.test", port: await freePort(), zone: flat },
    { kind: "bind", apex: "signed.test", port: await freePort(), zone: { ...flat, dnssec: "on" } },
    { kind: "nsd", apex: "alias.test", port: await freePort(), zone: { file: "alias.zone" } },
  ];
  const sections = {
    node: { listen: [`127.0.0.1:${own}`, "[::1]:0"] },
    remotes: Object.fromEntries(
      cases.map(({ kind, port }) => [kind, { addresses: [`127.0.0.1:${port}`] }]),
    ),
    zones: Object.fromEntries(
      cases.map(({ kind, apex, zone }) => [
        apex,
        { ...zone, allowTransfer: ["127.0.0.1"], notify: [kind] },
      ]),
    ),
  };
  const site = createSite(t, { ...sections, ...createSteering() });
  site.write("zone", zoneText(1));
  site.write("alias.zone", zoneText(1, "www ALIAS www.plain.test."));
  await startTestDaemon(site);
  for (const { kind, apex, port } of cases) {
    const options = {
      folder: site.path(kind),
      apex: `${apex}.`,
      port,
      primaryPort: own,
      key: null,
    };
    site.atEnd(startSecondary(kind, options));
  }

  const allHave = async (wanted: string) => {
    for (const { kind, apex, port } of cases) {
      await until(`${kind} has ${wanted}`, async () => {
        const found = await ask({ host: "127.0.0.1", port }, `www.${apex}`).catch(() => []);
        return found.toSorted().join(" ") === wanted;
      });
    }
  };
  await allHave("192.0.2.1 192.0.2.2");

  const drained = await runVerb(site, "drain", "www/a");
  assert.equal(drained.code, 0, drained.err);
  assert.doesNotMatch(drained.out + drained.err, /secondaries/);
  await allHave("192.0.2.2");

  await runVerb(site, "undrain", "www/a");
  await allHave("192.0.2.1 192.0.2.2");

  site.configure({ ...sections, ...createSteering({ active: { from: "2099-01-01" } }) });
  await runVerb(site, "reload");
  await allHave("192.0.2.1");
});

test("a drain names the secondary zones whose serial it cannot raise", { skip }, async (t) => {
  const primary = createSite(t, {
    zones: { "a.test": { file: "zone", allowTransfer: ["127.0.0.1"] } },
  });
  primary.write("zone", zoneText(1));
  const { v4 } = await startTestDaemon(primary);

  const zone = { primaries: ["up"], steer: { www: "www" }, transferSteered: "flatten" };
  const site = createSite(t, {
    ...createSteering(),
    remotes: { up: { addresses: [`127.0.0.1:${v4.port}`] } },
    zones: { "a.test": { ...zone, allowTransfer: ["127.0.0.1"] } },
  });
  const { api } = await startTestDaemon(site);

  const warning = /the secondaries of a\.test\.? keep answering with www\/a/;
  const { out, err } = await runVerb(site, "drain", "www/a");
  assert.match(out + err, warning);
  const office = await runVerb(site, "drain", "staging/a", "--force");
  assert.doesNotMatch(office.out + office.err, /secondaries/);

  const findDrain = async (id: string) =>
    (await api("/api/v1/troubles")).body.troubles.find((one) => one.id === `drained:${id}`);
  assert.match((await until("it is listed", () => findDrain("staging/a"))).effect, /elsewhere/);
  const { effect, details } = await findDrain("www/a");
  assert.match(effect, /^Secondaries may still answer/);
  assert.match(details[1], /secondaries of a\.test\. follow only with the next serial/);
});

test("a secondary that is refused raises a trouble until it is fixed", {
  skip,
}, async (t) => {
  const zone = { file: "zone", steer: { www: "www" }, allowTransfer: ["127.0.0.1"] };
  const sections = (more = {}) => ({
    ...createSteering(),
    node: { watch: false },
    zones: { "a.test": { ...zone, ...more } },
  });
  const site = createSite(t, sections());
  site.write("zone", zoneText(5));
  const { v4, api } = await startTestDaemon(site);
  const seesTroubles = (wanted: string) =>
    until(`the troubles are "${wanted}"`, async () => {
      const { troubles } = (await api("/api/v1/troubles")).body;
      return (
        troubles
          .map(({ kind }) => kind)
          .filter((kind) => kind.startsWith("secondary-"))
          .join() === wanted
      );
    });

  await transfer(v4.port, "a.test");
  await seesTroubles("secondary-refused");
  site.configure(sections({ transferSteered: "flatten" }));
  await runVerb(site, "reload");
  await seesTroubles("");
});

test("a drain in the file raises the serial, although the table stays the same", {
  skip,
}, async (t) => {
  const steer = { www: "www" };
  const zone = { file: "zone", steer, transferSteered: "flatten", allowTransfer: ["127.0.0.1"] };
  const sections = { node: { watch: false }, zones: { "a.test": zone } };
  const site = createSite(t, { ...sections, ...createSteering() });
  site.write("zone", zoneText(5));
  const { v4 } = await startTestDaemon(site);

  site.configure({ ...sections, ...createSteering({ drain: true }) });
  await runVerb(site, "reload");

  await until("the serial has risen", async () =>
    /SOA\s+\S+ \S+ 6 /.test(await transfer(v4.port, "a.test")),
  );
  assert.doesNotMatch(await transfer(v4.port, "a.test"), /192\.0\.2\.2\b/);
});

longTest(
  "voters and followers send a drain, an edit of the zone and one of steering under one new serial each",
  {
    skip,
  },
  async (t) => {
    const zone = {
      file: "zone",
      steer: { www: "all" },
      transferSteered: "flatten",
      allowTransfer: ["127.0.0.1"],
    };
    const world = await createRecordCluster(t, { names: ["ns1", "ns2"] }, ["edge"], {
      zones: { "example.org": zone },
    });
    const { cluster } = world;
    const names = ["ns1", "ns2", "edge"];
    makeSubscriber(cluster, "edge", { follow: ["ns1"] });
    for (const name of names) cluster.start(name);
    await cluster.until("ns1", isWhole);
    await world.apply("ns1", 1);

    const allSend = async (serial: number, addresses: string) => {
      for (const name of names) {
        await until(`${name} sends ${addresses} under serial ${serial}`, async () => {
          const text = await transfer(cluster.port(name), "example.org").catch(() => "");
          if (!new RegExp(`SOA\\s+\\S+ \\S+ ${serial} `).test(text)) return false;

          const sent = Array.from(text.matchAll(/^www\S+\s.*\sA\s+(\S+)$/gm), ([, one]) => one);
          assert.equal(sent.sort().join(" "), addresses);
          return true;
        });
      }
    };
    await allSend(1, "192.0.2.1 192.0.2.2");
    await world.verb("ns2", "drain", "fra");
    await allSend(2, "192.0.2.2");
    await world.verb("ns1", "undrain", "fra");
    await allSend(3, "192.0.2.1 192.0.2.2");
    await world.apply("ns1", 2, "new A 192.0.2.9");
    await allSend(4, "192.0.2.1 192.0.2.2");

    world.site.write(
      "azimuth.yaml",
      readFileSync(world.site.configFile, "utf8").replace("192.0.2.2", "192.0.2.22"),
    );
    await world.apply("ns1", 2, "new A 192.0.2.9");
    await allSend(5, "192.0.2.1 192.0.2.22");
  },
);
