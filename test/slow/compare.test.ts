// SPDX-License-Identifier: Apache-2.0
/** `azimuth compare` between two real servers. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { CompareReport } from "../../src/features/compare/compare.ts";
import { countryMmdb, createSite, startTestDaemon, zoneText } from "../support/daemon.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";

const COUNTRIES = {
  "11.0.0.0/8": "DE",
  "12.0.0.0/8": "FR",
  "13.0.0.0/8": "US",
  "14.1.0.0/16": "MT",
  "2a00::/16": "DE",
};
const RECORDS = [
  "mail A 192.0.2.25",
  "@ MX 10 mail",
  "*.any TXT all",
  "alias CNAME mail",
  "sub NS ns.sub",
  "ns.sub A 192.0.2.54",
];

const USUAL = {
  records: RECORDS,
  european: "EU/MT",
  weight: 80,
  first: "a",
  serial: 1,
  allowTransfer: ["any"],
  client: "ecs",
  isSplit: false,
};

async function start(t: TestContext, changes: Partial<typeof USUAL> = {}) {
  const { records, european, weight, first, serial, allowTransfer, client, isSplit } = {
    ...USUAL,
    ...changes,
  };
  const at = (last: number, more = {}) => ({ pop: "fra", v4: `192.0.2.${last}`, ...more });
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { country: "countries.mmdb", default: "NA" } },
    pools: {
      eu: { endpoints: { one: at(1) } },
      spare: { endpoints: { one: at(5) } },
      us: { endpoints: { one: at(2) } },
      // Another id is another hash.
      mixed: { endpoints: { [first]: at(3, { weight }), z: at(4, { weight: 100 - weight }) } },
    },
    policies: {
      geo: { match: { "EU/DE": "eu", [european]: "eu", default: "us" }, client },
      drawn: { pool: "mixed", picker: "random" },
      sticky: { pool: "mixed" },
      split: { shares: { "policy:geo": "90%", spare: "10%" } },
    },
    zones: {
      "example.org": {
        file: "zone",
        allowTransfer,
        transferSteered: "flatten",
        steer: { geo: "geo", drawn: "drawn", sticky: "sticky", ...(isSplit && { split: "split" }) },
      },
    },
  });
  site.write("zone", zoneText(serial, ...records));
  site.write("countries.mmdb", countryMmdb(COUNTRIES));
  const { v4 } = await startTestDaemon(site);
  return { site, address: `127.0.0.1:${v4.port}` };
}

test("compare", async (t) => {
  const old = await start(t);
  type Server = typeof old;
  const words = (from: string, { address }: Server) => [
    "compare",
    from,
    address,
    "--rate",
    "50000",
  ];
  const compare = async (from: Server, to: Server, ...more: string[]) => {
    const { code, out, err } = await runVerb(
      to.site,
      ...words(from.address, to),
      "--json",
      ...more,
    );
    assert.notEqual(out, "", err);
    const report: CompareReport = JSON.parse(out);
    const found = report.findings.flatMap(({ cause, examples }) =>
      examples.map(({ name, type }) => `${cause} ${name} ${type}`),
    );
    return { code, report, found: [...new Set(found)].sort() };
  };

  await t.test("a server that draws its answers is equivalent to itself", async () => {
    const { code, report, found } = await compare(old, old);
    assert.deepEqual([code, found], [0, []]);
    assert.ok(
      report.parts.equivalent > 0 && report.parts.equal > 0.9,
      JSON.stringify(report.parts),
    );
  });

  await t.test("another hash and another serial are equivalent", async (t) => {
    const { code, found } = await compare(old, await start(t, { first: "b", serial: 2 }));
    assert.deepEqual([code, found], [0, ["apex example.org. SOA"]]);
  });

  await t.test("a lost record, a swapped country and other shares are found", async (t) => {
    const next = await start(t, { records: RECORDS.slice(2), european: "EU/FR", weight: 70 });
    const { code, report, found } = await compare(old, next);
    assert.equal(code, 1);
    assert.deepEqual(found, [
      "moved geo.example.org. A",
      "shares drawn.example.org. A",
      "shares sticky.example.org. A",
      "status example.org. MX",
      "status mail.example.org. A",
      "status mail.example.org. AAAA",
    ]);
    const moved = report.findings.find(({ cause }) => cause === "moved")!.examples;
    assert.deepEqual(
      moved.map(({ explanation }) => /region (\S+)/.exec(explanation!)?.[1]),
      ["EU/FR", "EU/MT"],
    );
    assert.match(
      moved[1]!.dig,
      /^dig @127.0.0.1 -p \d+ geo.example.org. A .* \+subnet=14\.1\.\d+\.0\/24$/,
    );

    next.site.write(
      "queries",
      "alias.example.org A\r\nALIAS.example.org a\r\ngeo.example.org A\r\n",
    );
    assert.deepEqual((await compare(old, next, "--queries", "queries")).found, [
      "moved geo.example.org. A",
      "status mail.example.org. A",
    ]);
    next.site.write("queries", "geo.example.org A\n");
    assert.equal((await compare(old, next, "--queries", "queries", "--max-moved", "50")).code, 0);
    next.site.write("accepted", "moved # on purpose\n* *.example.org A\nSTATUS mail.example.org\n");
    assert.equal((await compare(old, next, "--accept", "accepted")).code, 1, "the MX is left");
    next.site.write("accepted", "moved\nshares\nstatus\n");
    const { code: accepted, out } = await runVerb(
      next.site,
      ...words(old.address, next),
      "--accept",
      "accepted",
    );
    assert.equal(accepted, 0);
    assert.match(
      out,
      /^different \(shares, accepted\).*\n {2}dig .*\n {4}old: (7|8)\d % A 192.0.2.3, TTL/m,
    );
  });

  await t.test(
    "a swapped country is found behind shares, and the order of hints is none",
    async (t) => {
      const hints = (list: string) => [...RECORDS, `svc HTTPS 1 . ipv4hint=${list}`];
      const from = await start(t, { isSplit: true, records: hints("192.0.2.8,192.0.2.9") });
      const to = await start(t, {
        isSplit: true,
        records: hints("192.0.2.9,192.0.2.8"),
        european: "EU/FR",
      });
      to.site.write("queries", "split.example.org A\nsvc.example.org HTTPS\n");
      const { code, found } = await compare(from, to, "--queries", "queries");
      assert.deepEqual([code, found], [1, ["moved split.example.org. A"]]);
    },
  );

  await t.test("what cannot be seen is not called equal", async (t) => {
    const blind = await start(t, { client: "resolver", allowTransfer: [] });
    const { code, report, found } = await compare(blind, blind);
    assert.deepEqual([code, found], [2, ["subnets geo.example.org. A"]]);
    assert.match(report.limits.join(), /did not transfer 1 zone/);
    const silent = await runVerb(old.site, ...words(`127.0.0.1:${await freePort()}`, old));
    assert.deepEqual([silent.code, silent.out], [2, ""]);
    assert.match(silent.err, /^azimuth: 127.0.0.1:\d+ does not answer\n$/);
  });

  await t.test("without a configuration shares are compared, and regions are not", async (t) => {
    const next = await start(t, { weight: 70 });
    const site = createSite(t, {});
    site.write("elsewhere/queries", "drawn.example.org A\ngeo.example.org A\n");
    const { found } = await compare(
      old,
      { ...next, site: { ...site, folder: site.path("elsewhere") } },
      "--queries",
      "queries",
    );
    assert.deepEqual(found, ["clients geo.example.org. A", "shares drawn.example.org. A"]);
  });
});
