// SPDX-License-Identifier: Apache-2.0
/** One step steers a name, by command and by API. Only loopback addresses are probed. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  createSite,
  type Sections,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { askSigned, keysOf, validate } from "../../support/dnssec/validate.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";
import {
  AMERICAN,
  FRANKFURT,
  GERMAN,
  startTwoPlaces,
  WASHINGTON,
} from "../../support/steering/two-places.ts";
import { runVerbAt } from "../../support/verbs.ts";

const PATH = "/api/v1/steered-names";

async function startWorld(t: TestContext, sections: Sections) {
  const site = createSite(t, sections);
  site.write("zone", zoneText(1, "b ALIAS host", "host A 192.0.2.7"));
  const world = {
    site,
    server: await startTestDaemon(site),
    /** `reply`: of a person at the terminal. */
    async run(words: string, expected = 0, reply?: string): Promise<string> {
      const person = reply === undefined ? {} : { ask: async () => reply };
      const { code, out, err } = await runVerbAt(site, person, words.split(" "));
      assert.equal(code, expected, out + err);
      return out + err;
    },
    /** For a German and an American client. */
    answers: (label: string, type = "A") =>
      Promise.all(
        [GERMAN, AMERICAN].map(async (client) =>
          (await ask(world.server.v4, `${label}.example.org.`, type, client)).join(),
        ),
      ),
    ids: async (): Promise<string[]> =>
      (await world.server.api("/api/v1/resources")).body.map(({ kind, id }) => `${kind} ${id}`),
  };
  return world;
}

test("an empty server gets a signed, steered and probed name", async (t) => {
  const world = await startWorld(t, { zones: {} });
  const { run, answers, ids } = world;
  const { frankfurt, washington, probe, words } = await startTwoPlaces(t);
  await startWeb(t, "::1", frankfurt.port);
  const steer = `steer add www.example.org ${words.join(" ")} --probe ${probe}`;
  const serves = (...wanted: string[]) =>
    until(`www has ${wanted}`, async () => (await answers("www")).join() === wanted.join());

  assert.match(
    await run(`${steer} --yes`, 1),
    /^azimuth: The name .* is in no zone .*`azimuth zone add`\.\n$/,
  );
  await run("zone add example.org --nameservers ns.invalid --dnssec on");
  await run("record set example.org www A 192.0.2.1");
  await run("record set example.org www AAAA 2001:db8::1");
  await run("record set example.org www TXT kept");
  const keys = await until("it has a key", async () => {
    const found = await keysOf(world.server.v4, "example.org.");
    return found.length > 0 && found;
  });

  await t.test(
    "the preview shows where clients go, and nothing is saved unless confirmed",
    async () => {
      const shown = await run(steer, 1, "n");
      assert.match(
        shown,
        /127.0.0.11 +frankfurt +Frankfurt am Main, DE\n127.0.0.12 +iad +Washington/,
      );
      assert.match(shown, /^Europe +frankfurt\nNorth America +iad$/m);
      assert.match(shown, /no IPv6 address[\s\S]*deleted: .* A.*AAAA/);
      assert.match(await run(steer, 1), /North America[\s\S]*use --yes/);
      assert.match(await run(`${steer} --yes`, 1), /use --force[\s\S]*no IPv6 address/);
      assert.match(await run(`${steer} --dry-run --force`), /North America[\s\S]*dry run/);
      assert.deepEqual([await ids(), await answers("www")], [[], ["192.0.2.1", "192.0.2.1"]]);
      assert.match(shown, /frankfurt-1 +127.0.0.11:\d+ +passed: status 200/);
    },
  );

  await t.test("clients get the nearest address, with valid signatures", async () => {
    await run(`${steer} ::1@FRA --yes`);
    // The endpoint whose first probe returns sooner has all clients until the other one is up.
    await serves(FRANKFURT, WASHINGTON);
    assert.deepEqual(await answers("www", "AAAA"), ["::1", "::1"]);
    assert.deepEqual(await answers("www", "TXT"), ['"kept"', '"kept"']);
    const pops = (await ids()).filter((id) => id.startsWith("pops"));
    assert.deepEqual(pops, ["pops frankfurt", "pops iad"]);
    for (const client of [GERMAN, AMERICAN]) {
      const reply = await askSigned(world.server.v4, "www.example.org.", "A", client.split("/")[0]);
      assert.equal(validate(reply, keys), null);
    }
  });

  await t.test(
    "clients leave a failing address, also after a restart, and return when it recovers",
    async () => {
      await world.server.stop();
      world.server = await startTestDaemon(world.site);
      await washington.become("ill");
      await serves(FRANKFURT, FRANKFURT);
      assert.match(washington.last(), /^GET www\.example\.org(:\d+)? \/health$/);
      await run("policy set www.example.org slowStartSecs=0");
      await washington.become("well");
      await serves(FRANKFURT, WASHINGTON);
      await run("undo --yes");
    },
  );

  await t.test("one undo reverts the whole change", async () => {
    assert.match(await run(`${steer} --yes`, 1), /^azimuth: .* is steered already: .*\n$/);
    await run("undo --yes");
    assert.deepEqual(await ids(), []);
    assert.deepEqual(await answers("www"), ["192.0.2.1", "192.0.2.1"]);
    assert.deepEqual(await answers("www", "AAAA"), ["2001:db8::1", "2001:db8::1"]);
  });

  await t.test("confirming the warning at the prompt needs no --force", async () => {
    await run(steer, 0, "y");
    assert.deepEqual(await answers("www", "AAAA"), ["", ""]);
    await run("undo --yes");
  });

  await t.test("a CNAME and an ALIAS are replaced, and wildcard and apex are steered", async () => {
    await run("record set example.org shop CNAME www.example.org.");
    await run("record set example.org @ ALIAS www.example.org.");
    for (const name of ["shop.example.org", "example.org", "*.App.example.org."])
      await run(`steer add ${name} ${words.join(" ")} --yes --json`);
    assert.deepEqual(await answers("shop"), [FRANKFURT, WASHINGTON]);
    assert.deepEqual(await answers("x.app"), [FRANKFURT, WASHINGTON]);
    assert.deepEqual(await ask(world.server.v4, "example.org.", "A", AMERICAN), [WASHINGTON]);
    for (let i = 0; i < 3; i += 1) await run("undo --yes");
    assert.deepEqual(await ask(world.server.v4, "example.org."), ["192.0.2.1"]);
    assert.deepEqual(await answers("shop", "CNAME"), ["www.example.org.", "www.example.org."]);
  });

  await t.test("bad input gives one line with the remedy, and changes nothing", async () => {
    const cases: readonly (readonly [string, RegExp, code?: number])[] = [
      ["203.0.113.1", /place of 203.0.113.1 is not known: .*203.0.113.1@Frankfurt/],
      ["127.0.0.11@Frankfrut", /called "Frankfrut": name a larger city/],
      ["127.0.0.11@Valencia", /write "Valencia, VE" or "Valencia, ES"/],
      ["127.0.0.11@FRA 127.0.0.11@IAD", /given twice/],
      ["127.0.0.11@FRA --probe health", /not a probe: write \/health/],
      ["127.0.0.11@FRA --probe http://:99999/", /not a probe/],
      ["127.0.0.11@FRA --probe tcp://", /not a probe/],
      ["127.0.0.311@FRA", /"127.0.0.311@FRA" is not an IP address/, 2],
      ["policy=web --probe /health", /--probe can be used only with addresses/, 2],
    ];
    for (const [given, wanted, code = 1] of cases) {
      const text = await run(`steer add new.example.org ${given} --yes`, code);
      assert.match(text, wanted);
      if (code === 1) assert.equal(text.trimEnd().split("\n").length, 1, text);
    }
    assert.deepEqual(await ids(), []);
  });

  await t.test("the first policy of a server gets the built-in map", async () => {
    await run("resource add pops fra latitude=50 longitude=8");
    await run("resource add pops iad latitude=39 longitude=-77");
    await run(`pool add web endpoints.a.pop=fra endpoints.a.v4=${FRANKFURT}`);
    await run(`endpoint add web/b pop=iad v4=${WASHINGTON}`);
    await run("policy add web pool=web");
    await run("steer add new.example.org policy=web");
    assert.deepEqual(await answers("new"), [FRANKFURT, WASHINGTON]);
  });
});

test("the API steers a name alongside the steering from the configuration files", async (t) => {
  const { server, answers, ids, run } = await startWorld(t, {
    pops: { main: { latitude: 50.1, longitude: 8.7 }, iad: { latitude: 1, longitude: 104 } },
    pools: { "a.example.org": { endpoints: { one: { pop: "main", v4: "192.0.2.1" } } } },
    maps: { world: { default: "EU" } },
    policies: { old: { pool: "a.example.org" } },
    zones: { "example.org": { file: "zone", steer: { old: "old" } } },
  });
  const first = await ids();
  const addresses = [
    { address: FRANKFURT, place: "Frankfurt" },
    { address: WASHINGTON, place: "IAD" },
  ];

  await t.test(
    "a dry run proposes locations from the addresses, and lists the regions",
    async () => {
      const located = [
        { address: "141.1.1.1" },
        { address: "18.9.22.1" },
        { address: "2a01:4f8::1" },
      ];
      const { body } = await server.api(`${PATH}?dryRun=true`, "POST", {
        name: "a.example.org",
        addresses: [...located, { address: "192.0.2.9", place: "iad" }],
      });
      assert.deepEqual(
        body.addresses.map(({ pop, isProposed }) => `${pop} ${isProposed}`),
        ["de true", "us-ma true", "de true", "iad false"],
      );
      const { pops } = body.destinations.find(({ regions }) =>
        regions.some(({ region }) => region === "NA/US/TX"),
      );
      assert.deepEqual(
        pops.map(({ pop, family }) => `${family} ${pop}`),
        ["IPv4 us-ma", "IPv6 de"],
      );
      assert.deepEqual(await ids(), first);
    },
  );

  await t.test("a probe needs the role admin", async () => {
    const request = { name: "a.example.org", addresses, probe: "/health" };
    const { status, body } = await server.api(PATH, "POST", request);
    assert.deepEqual([status, await ids()], [403, first], body.detail);
  });

  await t.test(
    "only-adds: no existing resource is changed, also by concurrent requests",
    async () => {
      const replies = await Promise.all(
        ["a", "b", "b"].map((one) =>
          server.api(PATH, "POST", { name: `${one}.example.org`, addresses }),
        ),
      );
      assert.deepEqual(replies.map(({ status }) => status).sort(), [200, 200, 409]);
      assert.equal(replies[0]!.body.policy, "a.example.org-2");
      for (const label of ["a", "b"])
        assert.deepEqual(await answers(label), [FRANKFURT, WASHINGTON]);
      assert.deepEqual(await answers("old"), ["192.0.2.1", "192.0.2.1"]);
      const shared = (await ids()).filter((id) => /^(pops|maps)/.test(id)).sort();
      assert.deepEqual(shared, [
        "maps world",
        "maps world-2",
        "pops iad",
        "pops iad-2",
        "pops main",
      ]);
      assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
      assert.doesNotMatch(await run("check"), /ALIAS/);
      const made = replies.flatMap(({ body }) => body.change ?? []).sort((a, b) => b - a);
      for (const id of made) await run(`undo ${id} --yes`);
      assert.deepEqual(await ids(), first);
    },
  );
});
