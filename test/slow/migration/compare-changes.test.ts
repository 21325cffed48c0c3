// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth compare` finds drawn changes to the steering of Knot, gdnsd and PowerDNS, and says what it cannot see.
 *
 * Each change has a name of its own, so each server starts once. Azimuth serves all names as they were before, and
 * its map knows only continents. The long form draws 200 changes; SEED draws others.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { CompareReport } from "../../../src/features/compare/compare.ts";
import { readFolded } from "../../../src/reconciler/compile/folded-file.ts";
import { printPrefix, truncateToPrefix, v4Octets } from "../../../src/steering/geo/prefix.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest, rounds, skipUnlessLong } from "../../support/long.ts";
import {
  DATABASE,
  OLD_SERVERS,
  type OldSteering,
  startDaemon,
} from "../../support/migration/old-steering.ts";
import { PEER_KINDS } from "../../support/peers/peer-configs.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";
import { maxmindPlace } from "../../support/steering/mmdb-files.ts";
import { writeMmdb } from "../../support/steering/mmdb-writer.ts";
import { runVerb } from "../../support/verbs.ts";

const SEED = Number(process.env["SEED"] ?? 1);
const prng = createPrng(SEED);
const drawFrom = <T>(all: readonly T[]): T => all[nextRandom(prng) % all.length]!;

/** Places with all their real networks. Those that have thousands would take long to write. */
function drawPlaces(count: number) {
  const { regions, v4Starts, v4Leaves, v6High, v6Low, v6Leaves } = readFolded("")!;
  const sizes = new Uint32Array(regions.length);
  for (const leaves of [v4Leaves, v6Leaves]) for (const leaf of leaves) sizes[leaf & 0xffff]! += 1;
  const withV4 = new Set(v4Leaves.map((leaf) => leaf & 0xffff));
  const small = regions.filter((_, i) => withV4.has(i) && sizes[i]! < 1000).map(({ name }) => name);
  const draw = (pattern: RegExp) => {
    const fitting = small.filter((name) => pattern.test(name));
    return Array.from({ length: count }, () => drawFrom(fitting));
  };
  const countries = [...draw(/^EU\/\w+$/), ...draw(/^(AF|AS|NA|OC|SA)\/\w+$/)];
  const states = draw(/^\w+\/\w+\/[A-Z]+$/);

  const drawn = new Set([...countries, ...states]);
  const networks: Parameters<typeof writeMmdb>[0]["networks"][number][] = [];
  const add = (leaf: number, family: 4 | 6, readWords: () => number[]): void => {
    const { name } = regions[leaf & 0xffff]!;
    if (!drawn.has(name)) return;
    const octets = Uint8Array.from(readWords().flatMap((word) => [...v4Octets(word)]));
    const prefix = printPrefix({ family, octets, length: (leaf >>> 16) & 0xff });
    networks.push({ prefix, data: maxmindPlace(name, 0, 0) });
  };
  for (const [i, leaf] of v4Leaves.entries()) add(leaf, 4, () => [v4Starts[i]!]);
  for (const [i, leaf] of v6Leaves.entries()) add(leaf, 6, () => [v6High[i]!, v6Low[i]!, 0, 0]);
  return { countries, states, database: writeMmdb({ databaseType: "GeoLite2-City", networks }) };
}

const { countries, states, database } = drawPlaces(rounds(2, 15));

const [FIRST, SECOND, OTHER] = ["192.0.2.1", "192.0.2.2", "192.0.2.99"];
/** As Azimuth serves them. */
const BEFORE = {
  plain: { others: { [FIRST]: 100 } },
  geo: { places: { EU: SECOND }, others: { [FIRST]: 100 } },
  weighted: { others: { [FIRST]: 80, [SECOND]: 20 } },
} satisfies Record<string, OldSteering>;
type Base = keyof typeof BEFORE;

/** Between 11.0.0.0 and 99.255.255.255, where no network is private. */
function drawNetwork(length: number): string {
  const address = 11 * 2 ** 24 + (nextRandom(prng) % (89 * 2 ** 24));
  return printPrefix(truncateToPrefix({ family: 4, octets: v4Octets(address) }, length));
}

function moveCountry(): Partial<OldSteering> {
  const country = drawFrom(countries);
  return { places: { EU: SECOND, [country]: country.startsWith("EU") ? FIRST : SECOND } };
}

function drawWeights(): Partial<OldSteering> {
  const weight = drawFrom([20, 50, 65, 95]);
  return { others: { [FIRST]: weight, [SECOND]: 100 - weight } };
}

const SMALL_NETWORK = "a rule for one /24";
const KINDS: readonly (readonly [string, Base, () => Partial<OldSteering>])[] = [
  ["a rule for a country", "plain", () => ({ places: { [drawFrom(countries)]: OTHER } })],
  ["a moved country", "geo", moveCountry],
  ["other weights", "weighted", drawWeights],
  ["a rule for a state", "geo", () => ({ places: { EU: SECOND, [drawFrom(states)]: OTHER } })],
  ["a large network", "plain", () => ({ networks: { [drawNetwork(drawFrom([1, 4, 8]))]: OTHER } })],
  ["a rule for a state", "plain", () => ({ places: { [drawFrom(states)]: OTHER } })],
  [SMALL_NETWORK, "plain", () => ({ networks: { [drawNetwork(24)]: OTHER } })],
  ["a canary", "plain", () => ({ others: { [FIRST]: 90, [OTHER]: 10 } })],
  ["a continent", "plain", () => ({ places: { [drawFrom(countries).slice(0, 2)]: OTHER } })],
  ["a third endpoint", "weighted", () => ({ others: { [FIRST]: 72, [SECOND]: 18, [OTHER]: 10 } })],
  ["IPv6 clients", "plain", () => ({ networks: { [drawFrom(["2400::/6", "2800::/5"])]: OTHER } })],
  ["Europe like all others", "geo", () => ({ places: { EU: FIRST } })],
];

const CHANGES = Array.from({ length: rounds(6, 200) }, (_, i) => {
  const [kind, base, draw] = KINDS[i % KINDS.length]!;
  const steering: OldSteering = { ...BEFORE[base], ...draw() };
  // Each server gets each kind in turn.
  const server = OLD_SERVERS[(i + Math.floor(i / KINDS.length)) % OLD_SERVERS.length]!;
  return { label: `changed-${i}`, kind, base, steering, server };
});

/** They are asked first, so that the changed names are not among the first of their policy. */
const UNCHANGED = (["plain", "geo", "weighted"] as const).flatMap((base) =>
  Array.from({ length: { plain: 1, geo: 3, weighted: rounds(1, 20) }[base] }, (_, i) => {
    return { label: `before-${base}-${i}`, base, steering: BEFORE[base] };
  }),
);

async function startAzimuth(t: TestContext, names: readonly { label: string; base: Base }[]) {
  const at = (v4: string, weight = 100) => ({ pop: "fra", v4, weight });
  const steered = names.filter(({ base }) => base !== "plain");
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { database: DATABASE, granularity: "continent" } },
    pools: {
      first: { endpoints: { a: at(FIRST) } },
      second: { endpoints: { a: at(SECOND) } },
      both: { endpoints: { a: at(FIRST, 80), b: at(SECOND, 20) } },
    },
    policies: {
      geo: { match: { EU: "second", default: "first" }, negativeTtlSecs: 300 },
      weighted: { pool: "both", picker: "random", negativeTtlSecs: 300 },
    },
    zones: {
      "example.org": {
        file: "zone",
        steer: Object.fromEntries(steered.map(({ label, base }) => [label, base])),
      },
    },
  });
  const plain = names.filter(({ base }) => base === "plain");
  site.write("zone", zoneText(1, ...plain.map(({ label }) => `${label} A ${FIRST}`)));
  site.write(DATABASE, database);
  return { site, ...(await startTestDaemon(site)) };
}

type Azimuth = Awaited<ReturnType<typeof startAzimuth>>;

async function runCompare(port: number, { site, v4 }: Azimuth, ...more: string[]) {
  const isServing = async () => (await ask({ ...v4, port }, "ns1.example.org.")).length > 0;
  await until("the old server answers", isServing);
  const servers = [port, v4.port].map((number) => `127.0.0.1:${number}`);
  return runVerb(site, "compare", ...servers, "--rate=100000", ...more);
}

for (const server of OLD_SERVERS) {
  longTest(
    `compare finds changes to the steering of ${server.name}`,
    {
      skip: server.skip,
    },
    async (t) => {
      const changes = CHANGES.filter((change) => change.server === server);
      const names = [...UNCHANGED, ...changes];
      const [oldSite, port] = [createSite(t, {}), await freePort()];
      oldSite.write(DATABASE, database);
      server.start(
        oldSite,
        port,
        names.map(({ label, steering }) => [label, steering]),
      );
      const azimuth = await startAzimuth(t, names);

      const { code, out, err } = await runCompare(port, azimuth, "--json");
      assert.equal(code, 1, out + err);
      const report: CompareReport = JSON.parse(out);
      assert.equal(report.parts["not compared"], 0, out);
      const failed = report.findings.filter(({ verdict }) => /moved|different/.test(verdict));
      const found = new Set(
        failed.flatMap(({ examples }) => examples.map(({ name }) => name.split(".")[0]!)),
      );

      const missed = changes.filter(({ label }) => !found.delete(label));
      t.diagnostic(`seed ${SEED}: ${changes.length - missed.length} of ${changes.length} caught`);
      t.diagnostic(`${report.queries} queries; not seen: ${missed.map(({ kind }) => kind)}`);
      assert.deepEqual([...found], [], "unchanged names have no findings");
      assert.deepEqual(
        missed.filter(({ kind }) => kind !== SMALL_NETWORK),
        [],
      );
      assert.match(report.limits.join("\n"), /a single network .* can be missed/);

      const equal = UNCHANGED.filter(({ label }) => label.endsWith("-0"));
      azimuth.site.write("equal", equal.map(({ label }) => `${label}.example.org A\n`).join(""));
      const passed = await runCompare(port, azimuth, "--queries", "equal");
      assert.equal(passed.code, 0, passed.out + passed.err);
      assert.match(passed.out, /^equal +66.7 %\nequivalent +33.3 %$/m);
    },
  );
}

/** The inner view has another address, which no client subnet shows. */
function addViews(site: Site): void {
  const text = readFileSync(site.path("named.conf"), "utf8");
  const [head, zone] = text.split(/^(?=zone )/m) as [string, string];
  const inner = zone.replace("example.org.zone", "inner.zone");
  site.write("inner.zone", zoneText(1, `www A ${OTHER}`));
  site.write(
    "named.conf",
    `${head}view inner { match-clients { 11/8; }; ${inner} };\nview outer { ${zone} };\n`,
  );
}

const BLIND = [
  ["NSD", "nsd", () => {}, /ignores client subnets/],
  ["BIND", "named", () => {}, /never returned an ECS scope above 0/],
  ["BIND with views", "named", addViews, /never returned an ECS scope above 0/],
] as const;

for (const [name, daemon, change, reason] of BLIND) {
  // Without views, BIND looks the same from here.
  const skip = (name === "BIND" && skipUnlessLong) || (!findDaemon(daemon) && `no ${name} here`);
  test(`${name} passes, but is not reported as equal`, { skip }, async (t) => {
    const [oldSite, port] = [createSite(t, {}), await freePort()];
    const zone = { apex: "example.org.", text: zoneText(1, `www A ${FIRST}`), owners: [] };
    oldSite.write("example.org.zone", zone.text);
    const kind = PEER_KINDS.find((peer) => peer.daemon === daemon)!;
    const args = kind.configure(oldSite.folder, port, [zone]);
    change(oldSite);
    startDaemon(oldSite, daemon, args);

    const azimuth = await startAzimuth(t, [{ label: "www", base: "plain" }]);
    const { code, out, err } = await runCompare(port, azimuth);
    assert.equal(code, 0, out + err);
    assert.match(out, /^equal +0.0 %$/m);
    assert.match(out, /^same from here +100.0 % +steering by source address was not compared$/m);
    assert.match(out, reason);
  });
}
