// SPDX-License-Identifier: Apache-2.0
/** `azimuth compare` between two real servers. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Type } from "../../../src/dns/protocol/iana.ts";
import type { CompareReport } from "../../../src/features/compare/compare.ts";
import { createJudge } from "../../../src/features/compare/judge.ts";
import { createPlans } from "../../../src/features/compare/plans.ts";
import { createSide } from "../../../src/features/compare/side.ts";
import { createWorld } from "../../../src/features/compare/world.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { countryMmdb, createSite, startTestDaemon, zoneText } from "../../support/daemon.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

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
  /** Further steered names. */
  more: {},
  /** A network that gets the spare endpoint for `geo`. */
  office: "",
};

/** Starts a server with several kinds of steering, which `changes` can vary for a comparison. */
async function start(t: TestContext, changes: Partial<typeof USUAL> = {}) {
  const { records, european, weight, first, serial, allowTransfer, client, more, office } = {
    ...USUAL,
    ...changes,
  };
  const at = (last: number, rest = {}) => ({ pop: "fra", v4: `192.0.2.${last}`, ...rest });
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: {
      world: {
        country: "countries.mmdb",
        default: "NA",
        ...(office && { networks: { office: { prefixes: [office] } } }),
      },
    },
    pools: {
      eu: { endpoints: { one: at(1) } },
      spare: { endpoints: { one: at(5) } },
      us: { endpoints: { one: at(2) } },
      heavy: { endpoints: { one: at(3) } },
      // Another id is another hash.
      mixed: { endpoints: { [first]: at(3, { weight }), z: at(4, { weight: 100 - weight }) } },
    },
    policies: {
      geo: {
        match: {
          "EU/DE": "eu",
          [european]: "eu",
          ...(office && { "net/office": "spare" }),
          default: "us",
        },
        client,
      },
      drawn: { pool: "mixed", picker: "random" },
      pinned: { match: { "EU/MT": "heavy", default: "mixed" }, picker: "random" },
      sticky: { pool: "mixed" },
      split: { shares: { "policy:geo": "90%", spare: "10%" } },
    },
    zones: {
      "example.org": {
        file: "zone",
        allowTransfer,
        transferSteered: "flatten",
        steer: { geo: "geo", drawn: "drawn", sticky: "sticky", ...more },
      },
    },
  });
  site.write("zone", zoneText(serial, ...records));
  site.write("countries.mmdb", countryMmdb(COUNTRIES));
  const { v4 } = await startTestDaemon(site);
  return { site, port: v4.port, address: `127.0.0.1:${v4.port}` };
}

type Server = Awaited<ReturnType<typeof start>>;

/** The causes and percentages of one question for A, as if these subnets had asked it. */
async function judgeOne(
  [from, to]: readonly [Server, Server],
  label: string,
  { subnets = [] as readonly string[], hasConfig = true, thoroughMax = 1 },
): Promise<string[]> {
  const reach = ({ port }: Server) => createSide({ host: "127.0.0.1", port }, 50_000);
  const plans = hasConfig ? createPlans(compileAll(to.site.configFile).compiled!) : null;
  const world = createWorld(plans?.maps ?? [])!;
  const sides = { old: reach(from), new: reach(to) };
  const judge = createJudge({ ...sides, plans, world, isOwn: false, thoroughMax });

  const part = 1 / subnets.length;
  const clients = () => subnets.map((subnet) => ({ part, region: subnet, subnet: () => subnet }));
  const task = judge.plan({ name: `${label}.example.org.`, type: Type.A, count: 1, clients });
  const outcomes = await judge.run(task, () => {});
  return outcomes
    .flatMap(({ cause, part }) => (cause ? `${cause} ${Math.round(100 * part)}` : []))
    .sort();
}

test("compare", async (t) => {
  const old = await start(t);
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
    return { code, err, report, found: [...new Set(found)].sort() };
  };

  await t.test("a server with random answers is equivalent to itself", async () => {
    const { code, err, report, found } = await compare(old, old);
    assert.deepEqual([code, found], [0, []]);
    assert.deepEqual(report.zones.compared, ["example.org."]);
    assert.match(report.limits[0]!, /^Compared 1 zone \(example.org.\) of the configuration/);
    const estimate = Number(
      /^azimuth: \d+ questions need about (\d+) queries to each/.exec(err)![1],
    );

    assert.ok(Math.abs(report.queries / 2 / estimate - 1) < 0.4, `${err} ${report.queries}`);
    assert.ok(
      report.parts.equivalent > 0 && report.parts.equal > 0.9,
      JSON.stringify(report.parts),
    );
  });

  await t.test(
    "another hash and another serial are equivalent",
    { skip: skipUnlessLong },
    async (t) => {
      const { code, found } = await compare(old, await start(t, { first: "b", serial: 2 }));
      assert.deepEqual([code, found], [0, ["apex example.org. SOA"]]);
    },
  );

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

    // Those in the capture have the weight, and the world is asked as well.
    const subnets = ["11.0.0.0/24", "12.0.0.0/24", "13.0.0.0/24", "13.0.1.0/24"];
    assert.deepEqual(await judgeOne([old, next], "geo", { subnets }), ["moved 0", "moved 25"]);
    assert.ok(
      (await judgeOne([old, next], "geo", { subnets, hasConfig: false })).includes("moved 25"),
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
    "a swapped or pinned country is found behind shares, and the order of hints is ignored",
    { skip: skipUnlessLong },
    async (t) => {
      const hints = (list: string) => [...RECORDS, `svc HTTPS 1 . ipv4hint=${list}`];
      const from = await start(t, {
        more: { split: "split", pinned: "pinned" },
        records: hints("192.0.2.8,192.0.2.9"),
      });
      const to = await start(t, {
        more: { split: "split", pinned: "drawn" },
        records: hints("192.0.2.9,192.0.2.8"),
        european: "EU/FR",
      });
      to.site.write("queries", "split.example.org A\nsvc.example.org HTTPS\n");
      const { code, found } = await compare(from, to, "--queries", "queries");
      assert.deepEqual([code, found], [1, ["moved split.example.org. A"]]);

      // Over all regions the shares differ by three points, which a sample rarely shows.
      to.site.write("queries", "pinned.example.org A\n");
      const pinned = await compare(from, to, "--queries", "queries");
      assert.equal(pinned.code, 1);
      assert.match(String(pinned.found), /^(moved|shares) pinned.example.org. A$/);
    },
  );

  await t.test("the scopes of the old server lead to a rule for one network", async (t) => {
    const from = await start(t, { office: "13.77.201.0/24" });
    old.site.write("queries", "geo.example.org A\n");
    const { code, report } = await compare(from, old, "--queries", "queries");
    const subnets = report.findings.flatMap(({ examples }) => examples.map(({ subnet }) => subnet));
    assert.deepEqual([code, subnets], [1, ["13.77.201.0/24"]]);
  });

  await t.test("spot checks pass, but are not reported as equal", async () => {
    assert.deepEqual(await judgeOne([old, old], "mail", { thoroughMax: 0 }), ["places 100"]);
    assert.deepEqual(await judgeOne([old, old], "mail", { thoroughMax: 1 }), []);
  });

  await t.test(
    "the weights of many names are only spot-checked",
    { skip: skipUnlessLong },
    async (t) => {
      const many = await start(t, { more: { "*.many": "drawn" }, weight: 50 });
      const names = Array.from({ length: 25 }, (_, i) => `n${i}.many.example.org A\n`);
      many.site.write("queries", names.join(""));
      const { code, report } = await compare(many, many, "--queries", "queries");
      assert.deepEqual([code, report.findings.map(({ cause }) => cause)], [0, ["weights"]]);
      assert.equal(report.parts.equal, 0);
      assert.ok(report.parts["spot-checked"] > 0.1, JSON.stringify(report.parts));
    },
  );

  await t.test("a zone without a compared question is named", async () => {
    old.site.write("queries", "example.net A\n");
    const { zones, limits } = (await compare(old, old, "--queries", "queries")).report;
    assert.deepEqual([zones.compared, zones.notCompared], [[], ["example.org."]]);
    assert.equal(limits[0], "Nothing was compared in 1 zone (example.org.).");
  });

  await t.test("steering that cannot be observed is not reported as equal", async (t) => {
    const blind = await start(t, { client: "resolver", allowTransfer: [] });
    const { code, report, found } = await compare(blind, blind);
    assert.deepEqual([code, found], [2, ["subnets geo.example.org. A"]]);
    assert.match(report.limits.join(), /did not transfer 1 zone/);
    assert.match(
      report.findings[0]!.examples[0]!.explanation!,
      /policy geo ignores client subnets/,
    );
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
