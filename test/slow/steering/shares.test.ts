// SPDX-License-Identifier: Apache-2.0
/** Shares and the picker by name: with many clients, through a whole server, and in `what-if` and `test`. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { decodeSteps } from "../../../src/steering/resource/schema/schema-shares.ts";
import {
  countryMmdb,
  createSite,
  runAzimuth,
  type Site,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import {
  assertPrinted,
  examplesOf,
  noDig,
  openStage,
  readPage,
  zoneOf,
} from "../../support/page.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";
import {
  isAbout,
  machines,
  movesOf,
  partOf,
  picksOf,
  worldOf,
} from "../../support/steering/picks.ts";
import { setFacts } from "../../support/world.ts";

test("shares hold for any pools, and clients keep their branch while endpoints come and go", () => {
  const random = createPrng(37);
  const oneOf = <T>(list: readonly T[]): T => list[nextRandom(random) % list.length]!;
  const CLIENTS = 20_000;
  for (let round = 0; round < 6; round += 1) {
    const shares = { a: oneOf([50, 90]), b: oneOf([1, 10, 33]), c: 0.5 };
    const sum = shares.a + shares.b + shares.c;
    const [before, after] = [0, 1].map(() => {
      const pools = Object.keys(shares).map((id) => {
        const weight = oneOf([1, 100, 65535]);
        return {
          id,
          endpoints: machines(oneOf([1, 5, 70]), () => ({ weight, pop: oneOf(["near", "far"]) })),
        };
      });
      const policies = [
        { id: "www", order: "nearest", match: [decodeSteps("default", shares)] },
      ] as const;
      return picksOf(worldOf({ pools, policies }), CLIENTS).map((one) => one[0]!);
    });
    assert.deepEqual(movesOf(before!, after!), []);
    for (const [id, share] of Object.entries(shares)) {
      assert.ok(
        isAbout(partOf(before!, id), share / sum, CLIENTS),
        `${id} of ${JSON.stringify(shares)}`,
      );
    }
  }
});

for (const size of [20, 300]) {
  test(`among ${size} machines names follow the weights, and a new machine gets about its share`, () => {
    const NAMES = 20_000;
    const weightOf = (i: number): number => (i % 2 === 0 ? 100 : 170);
    const caches = (count: number) =>
      worldOf({
        pools: [{ id: "www", endpoints: machines(count, (i) => ({ weight: weightOf(i) })) }],
        policies: [{ id: "www", picker: "name", machines: 2 }],
      });
    const picks = (world: ReturnType<typeof caches>) =>
      picksOf(world, NAMES, "A", (i) => `c${i}.t.`);
    const world = caches(size);
    const before = picks(world);
    const heavy = before.filter((one) => /[13579]$/.test(one)).length / NAMES;
    assert.ok(Math.abs(heavy - 170 / 270) < 0.02, `${heavy}`);
    const moved = movesOf(before, picks(caches(size + 1))).length / NAMES;
    const part = 100 / (135 * size + 100);
    assert.ok(moved > 0.7 * part && moved < 1.4 * part, `${moved} for ${part}`);
    setFacts(world, { "www/e3": { status: "down" } });
    assert.ok(movesOf(before, picks(world)).every(([from]) => from === "www/e3"));
  });
}

test("clients keep their POP when its first discovered endpoint disappears", () => {
  const all = machines(100, (i) => ({ pop: i < 50 ? "near" : "next", from: { source: "eu" } }));
  const [before, after] = [all, all.slice(1)].map((endpoints) => {
    const policies = [{ id: "www", order: "nearest", spread: 2 }] as const;
    const picks = picksOf(worldOf({ pools: [{ id: "www", endpoints }], policies }), 2000);
    return picks.map((one) => (Number(one.slice("www/e".length)) < 50 ? "near" : "next"));
  });
  assert.ok(isAbout(partOf(before!, "near"), 0.5, 2000));
  assert.ok(movesOf(before!, after!).length < 0.03 * 2000);
});

const [FRA, LHR, RENTED] = ["192.0.2.1", "192.0.2.2", "198.51.100.1"];
const NETWORKS = 200;
const POPS = { fra: { latitude: 50.1, longitude: 8.7 }, lhr: { latitude: 51.5, longitude: -0.5 } };
const MAPS = { world: { country: "country.mmdb", default: "EU/DE" } };

async function run(site: Site, words: readonly string[]) {
  const { ended, stdout, stderr } = runAzimuth(site, words);
  return { code: await ended, stdout: stdout(), stderr: stderr() };
}

test("a server splits 90 to 10, and overflows to the rented pool only while its POPs are full", async (t) => {
  /** What all clients ask for. Each POP can take 100. */
  let demand = 50;
  let picks: readonly string[] = [];
  const part = (address: string): number =>
    picks.filter((one) => one === address).length / NETWORKS;
  const [fra, lhr] = await Promise.all(
    [FRA, LHR].map(async (v4) => {
      const agent = createServer((_, response) => response.end(`{"load":${demand * part(v4)}}`));
      t.after(() => agent.close().closeAllConnections());
      await once(agent.listen(0, "127.0.0.1"), "listening");
      const loadPort = (agent.address() as AddressInfo).port;
      return { v4, probeAddress: "127.0.0.1", loadPort, capacity: 100 };
    }),
  );
  const site = createSite(t, {
    pops: POPS,
    maps: MAPS,
    loads: { agent: { format: "json", port: 1, load: "load" } },
    pools: {
      edge: {
        load: "agent",
        endpoints: { fra1: { pop: "fra", ...fra }, lhr1: { pop: "lhr", ...lhr } },
      },
      rented: { endpoints: { cdn: { pop: "fra", v4: RENTED, weight: 1 } } },
    },
    policies: {
      own: { pool: "edge", ttlSecs: 1 },
      www: {
        shares: { "policy:own": "90%", rented: "10%" },
        overflow: "rented",
        ttlSecs: 1,
        slowStartSecs: 0,
      },
    },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
  });
  site.write("country.mmdb", countryMmdb({ "85.214.0.0/16": "DE" }));
  site.write("example.org.zone", zoneText(1));
  let server = await startTestDaemon(site);
  const see = (what: string, isSo: () => boolean) =>
    until(what, async () => {
      const next: string[] = [];
      for (let i = 0; i < NETWORKS; i += 1) {
        next.push(...(await ask(server.v4, "www.example.org", "A", `85.214.${i}.0/24`)));
      }
      picks = next;
      await new Promise((resolve) => setTimeout(resolve, isSo() ? 0 : 1000));
      return isSo();
    });
  await see("the shares", () => part(RENTED) > 0 && part(FRA) + part(RENTED) === 1);
  const calm = picks;
  assert.ok(isAbout(part(RENTED), 0.1, NETWORKS));
  const counted = await server.metrics();
  assert.ok(
    counted.get('azimuth_steered_answers_total{policy="www",branch="rented",pop="fra"}')! > 0,
  );

  const command = (...words: string[]) => run(site, words);
  const subnet = `85.214.${calm.indexOf(RENTED)}.0/24`;
  const story = await command("explain", "www.example.org", "--subnet", subnet);
  assert.match(story.stdout, /branch +www\/rented\n/);
  assert.match(story.stdout, /\* +www\/rented +10 % +10 % +rented is up/);

  assert.equal((await command("drain", "pool:rented")).code, 0);
  await see("nobody at the drained pool", () => part(RENTED) === 0);
  const { text } = await server.api("/api/v1/policies/www/destinations");
  assert.match(text, /rented is down or drained/);
  assert.equal((await command("undrain", "pool:rented")).code, 0);
  await see("the same clients again", () => picks.join() === calm.join());

  const more = { shares: { "policy:own": "70%", rented: "30%" } };
  const set = await command("policy", "set", "www", `shares=${JSON.stringify(more.shares)}`);
  assert.equal(set.code, 0, set.stderr);
  await see("a larger share", () => isAbout(part(RENTED), 0.3, NETWORKS) && part(RENTED) > 0.2);
  assert.ok(movesOf(calm, picks).every(([, to]) => to === RENTED));
  const larger = picks;
  await server.stop();
  server = await startTestDaemon(site);
  await see("an answer after a restart", () => true);
  assert.deepEqual(picks, larger);

  demand = 500;
  const isBearable = (address: string) => part(address) > 0.1 && demand * part(address) < 125;
  await see("the overflow at rented", () => [FRA, LHR].every(isBearable));
  assert.ok(movesOf(larger, picks).every(([from]) => from === FRA));
  demand = 20;
  await see("the overflow is back", () => picks.join() === larger.join());
});

test("what-if and test support the picker by name", async (t) => {
  const sections = (count: number) => ({
    pops: POPS,
    maps: MAPS,
    pools: {
      caches: {
        endpoints: Object.fromEntries(
          machines(count).map(({ id, v4 }) => [id, { pop: "fra", v4 }]),
        ),
      },
    },
    policies: { cdn: { pool: "caches", picker: "name", machines: 1 } },
    zones: { "example.org": { file: "example.org.zone", steer: { "*": "cdn" } } },
  });
  const [site, next] = [9, 10].map((count) => createSite(t, sections(count)));
  for (const one of [site!, next!]) {
    one.write("country.mmdb", countryMmdb({ "85.214.0.0/16": "DE" }));
    one.write("example.org.zone", zoneText(1));
  }
  const report = await run(site!, ["what-if", next!.configFile, "--json"]);
  const { moved } = JSON.parse(report.stdout).cases[0];
  assert.ok(moved > 0.05 && moved < 0.15, `${moved}`);
  const expect = machines(9).flatMap(({ id }) =>
    ["shop", "news"].map((name) => ({
      name: `${name}.example.org`,
      client: "EU/DE",
      from: [`caches/${id}`],
    })),
  );
  site!.write("tests.yaml", JSON.stringify({ expect }));
  const tested = await run(site!, ["test", "--file", "tests.yaml", "--json"]);
  const passed = [...tested.stdout.matchAll(/"why": ?null/g)];
  assert.equal(passed.length, 2, tested.stdout + tested.stderr);
});

test("the examples of the manual print the documented output", { skip: noDig }, async (t) => {
  const stage = await openStage(t);
  const zone = zoneOf(readPage("docs/steer.md"));
  const examples = examplesOf(readPage("docs/policies.md"));
  assert.equal(examples.length, 2);
  for (const example of examples) {
    const commands = [
      { line: "azimuth check", output: ["…", "No findings."] },
      ...example.commands,
    ];
    const printed = await stage.run({ ...example, commands }, zone);
    for (const [i, command] of commands.entries()) assertPrinted(command, printed[i]!);
  }
});
