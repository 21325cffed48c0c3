// SPDX-License-Identifier: Apache-2.0
/** The commands of docs/tasks.md, and what they do beside other steering. All probes stay on loopback. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { parse, stringify } from "yaml";
import {
  countryMmdb,
  createSite,
  startTestDaemon,
  untilPasses,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { assertPrinted, commandsOf, noDig, readPage } from "../../support/page.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";
import { runVerbAt } from "../../support/verbs.ts";

/** For each address of the page, the one that stands in for it. */
const MACHINES = {
  "192.0.2.11": "127.0.2.11",
  "192.0.2.12": "127.0.2.12",
  "198.51.100.11": "127.51.100.11",
  "203.0.113.11": "127.0.113.11",
};

/** Each preview would compile the built-in map again. */
const MAPS = { world: { country: "country.mmdb", default: "EU" } };

const CONFIRMS = { ask: async () => "y" };

test("the commands of the routine tasks page run as written", { skip: noDig }, async (t) => {
  const site = createSite(t, { node: { requireForce: undefined }, maps: MAPS, zones: {} });
  site.write("country.mmdb", countryMmdb({ "85.214.0.0/16": "DE", "202.166.0.0/16": "SG" }));
  const server = await startTestDaemon(site);
  let port: number | undefined;
  for (const address of Object.values(MACHINES))
    ({ port } = await startWeb(t, address, port, "/health"));

  const page = readPage("docs/tasks.md")
    .replaceAll(/(?<!subnet=)\b\d+\.\d+\.\d+\.\d+/g, (address) => {
      assert.ok(address in MACHINES, `${address} has no machine on loopback`);
      return MACHINES[address];
    })
    .replaceAll("8080", String(port))
    .replaceAll("@ns1.example.net", `@127.0.0.1 -p ${server.v4.port}`);
  const blocks = [...page.matchAll(/^```console\n([\s\S]*?)^```/gm)];
  const commands = blocks.flatMap(([, block]) => commandsOf(block));
  assert.ok(commands.length > 10, "the commands are no longer found");

  const run = async (line: string): Promise<string> => {
    const [program, ...words] = [...line.matchAll(/"([^"]*)"|\S+/g)].map(
      ([all, own]) => own ?? all,
    );
    if (program === "dig") return (await promisify(execFile)("dig", words)).stdout;
    const { code, out, err } = await runVerbAt(site, CONFIRMS, words);
    assert.equal(code, 0, `${line}\n${out}${err}`);
    return out;
  };
  const listResources = async () =>
    (await server.api("/api/v1/resources")).body.map(({ kind, id, value }) => [kind, id, value]);

  await run("azimuth zone add example.org --nameservers ns1.example.net");
  const earlier: unknown[] = [];
  for (const command of commands) {
    const { line } = command;
    const check = async () => assertPrinted(command, await run(line));
    if (line === "azimuth undo") earlier.pop();
    else if (/^azimuth (steer|endpoint) (?!.*--dry-run)/.test(line))
      earlier.push(await listResources());

    // A new endpoint gets its clients after its first probe.
    await (line.startsWith("dig") ? untilPasses(line, check) : check());
    if (line.startsWith("azimuth steer add") && !line.endsWith("--dry-run"))
      await untilPasses("all are up", async () => {
        const { endpoints } = (await server.api("/api/v1/status")).body;
        assert.equal(endpoints.up, endpoints.total);
      });
  }

  await t.test("one undo reverts each task", async () => {
    for (const resources of earlier.toReversed()) {
      const { err } = await runVerbAt(site, {}, ["undo", "--dry-run"]);
      const undrains = /Take it back with `(.*?)`/.exec(err)?.[1].split("; ") ?? [];
      for (const line of [...undrains, "azimuth undo"]) await run(line);
      assert.deepEqual(await listResources(), resources);
    }
    assert.equal((await listResources()).length, 1, "only the map is left");
  });
});

test("the tasks work alongside the steering from the configuration files", async (t) => {
  const [OLD, NEW, OTHER] = ["127.0.0.21", "127.0.0.22", "127.0.0.23"];
  const machine = await startWeb(t, NEW, undefined, "/health");
  const site = createSite(t, {
    pops: { fra: { latitude: 50.1, longitude: 8.7 }, iad: { latitude: 39, longitude: -77 } },
    probes: { web: { kind: "http", port: machine.port, path: "/health", timeoutMs: 900 } },
    pools: {
      a: {
        endpoints: {
          old: { pop: "fra", v4: OLD, v6: "2001:db8::21", weight: 7 },
          other: { pop: "iad", v4: OTHER, v6: "2001:db8::23" },
        },
      },
      b: {
        endpoints: {
          old: { pop: "fra", v4: OLD, probeAddress: OLD },
          other: { pop: "iad", v4: OTHER },
        },
      },
    },
    maps: MAPS,
    policies: {
      a: { pool: "a", slowStartSecs: 0 },
      b: { pool: "b", slowStartSecs: 0 },
      both: { pools: ["a", "b"] },
    },
    zones: { "example.org": { file: "zone", steer: { a: "a", b: "b", both: "both" } } },
  });
  site.write("zone", zoneText(1));
  site.write("country.mmdb", countryMmdb({ "85.214.0.0/16": "DE" }));
  const server = await startTestDaemon(site);
  const run = async (words: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerbAt(site, {}, words.split(" "));
    assert.equal(code, expected, out + err);
    return out + err;
  };
  const answers = async () =>
    (await Promise.all(["a", "b"].map((name) => ask(server.v4, `${name}.example.org.`)))).flat();
  const readValue = async (path: string) =>
    (await server.api(`/api/v1/resources/${path}`)).body.value;

  await t.test(
    "the drain of one endpoint lists the other endpoints with the same address",
    async () => {
      const text = await run("drain a/old");
      assert.match(
        text,
        /127.0.0.21 is still in service as b\/old; to take it out of service in all pools, drain the machine 127.0.0.21/,
      );
      assert.deepEqual(await answers(), [OTHER, OLD]);
      assert.doesNotMatch(await run(`drain ${OLD}`), /still in service/);
      assert.deepEqual(await answers(), [OTHER, OTHER]);
      assert.match(await run(`drain ${OTHER}`, 1), /127.0.0.23 was not changed: some clients/);
    },
  );

  await t.test(
    "a replaced endpoint keeps its settings but not its drain, and undo restores the drain",
    async () => {
      await run("endpoint set a/old drain=true");
      await run(`endpoint replace ${OLD} ${NEW} 2001:db8::22 --yes --json`);
      assert.deepEqual(await answers(), [NEW, NEW]);
      const wanted = { pop: "fra", v4: NEW };
      assert.deepEqual(await readValue("endpoints/a/fra-1"), {
        ...wanted,
        v6: "2001:db8::22",
        weight: 7,
      });
      assert.deepEqual(await readValue("endpoints/b/fra-1"), { ...wanted, probeAddress: NEW });
      await run("undo --yes");
      assert.deepEqual(await answers(), [OTHER, OTHER]);
      await run("undo --yes");
    },
  );

  await t.test("a drain is never inherited or escaped silently", async () => {
    const readdressed = await run(`endpoint set a/old v4=${NEW} --dry-run`);
    assert.match(readdressed, /a\/old is drained by an earlier command; `azimuth undrain a\/old`/);
    const again = await run(`steer add c.example.org ${OLD}@fra --dry-run`);
    assert.match(
      again,
      /127.0.0.21 is out of service as .\/old, but gets clients as c.example.org/,
    );

    await run(`endpoint add b ${NEW}@fra --yes --json`);
    await run("drain b/fra-1");
    await run(`endpoint remove ${NEW} --yes --json`);
    assert.match(await run(`endpoint add b ${NEW}@fra --yes`), /Added endpoint b\/fra-2/);
    assert.deepEqual(await answers(), [OTHER, NEW]);
    await run("undo --yes");
    await run(`undrain ${OLD}`);
    assert.deepEqual(await answers(), [OLD, OLD]);
  });

  await t.test("an edit of the files names the drains that it inherits or escapes", async () => {
    const text = readFileSync(site.configFile, "utf8");
    await run("drain b/old");
    const edited = parse(text);
    edited.pools.b.endpoints.old.v4 = "127.0.0.24";
    edited.pools.b.endpoints.again = { pop: "fra", v4: OLD };
    writeFileSync(site.configFile, stringify(edited));
    const reloaded = await run("reload");
    assert.match(reloaded, /b\/old is drained by an earlier command/);
    assert.match(reloaded, /127.0.0.21 is out of service as b\/old, but gets clients as b\/again/);

    writeFileSync(site.configFile, text);
    await run("reload");
    await run("undrain b/old");
  });

  await t.test("admin-only: a preview sends trial probes only for an admin", async () => {
    const value = { probes: ["web"], endpoints: { a: { pop: "fra", v4: NEW } } };
    const { body } = await server.api("/api/v1/resources/pools/c?dryRun=true", "PUT", { value });
    assert.deepEqual([body.probes[0].outcome, machine.seen()], ["untried", 0]);

    site.write("c.json", JSON.stringify(value));
    assert.match(await run("pool add c --file c.json --dry-run"), /c\/a .* passed: status 200/);
    assert.match(machine.last(), / \/health$/);
    await run("pool add c --file c.json");
    const edit = await run("resource set probes web path=/helth --dry-run");
    assert.match(edit, /c\/a .* failed: status 404/);
    assert.doesNotMatch(await run("endpoint set c/a weight=5 --dry-run"), /TRIAL/);
  });

  await t.test("bad input gives one line with the remedy, and changes nothing", async () => {
    const before = await run("resource changes");
    const cases: readonly (readonly [string, RegExp, code?: number])[] = [
      [`endpoint add both.example.org ${NEW}@fra`, /has several pools: name one of a, b/],
      [`endpoint add nowhere ${NEW}@fra`, /no steered name or pool "nowhere"/],
      [`endpoint add a.example.org ${OLD}@fra`, /a\/old has 127.0.0.21 already/],
      [`endpoint add a ${NEW}@Frankfrut`, /called "Frankfrut"/],
      [
        `endpoint replace ${OLD} ${NEW}`,
        /a\/old also has the address 2001:db8::21: give a new IPv6/,
      ],
      [`endpoint replace ${OLD} ${OTHER} 2001:db8::22`, /a\/other has 127.0.0.23 already/],
      [`endpoint replace ${OLD} ${OLD}`, /is the old address/],
      [`endpoint replace 2001:db8::99 ${NEW}`, /No endpoint is configured with the address/],
      ["steer add d.example.org --pool nowhere", /no steered name or pool "nowhere"/],
      [`steer add d.example.org ${NEW}@fra --pool a`, /either --pool, or addresses and --probe/, 2],
      [`endpoint replace a/old ${NEW}`, /"a\/old" is not an IP address/, 2],
    ];
    for (const [words, wanted, code = 1] of cases) {
      const text = await run(`${words} --yes`, code);
      assert.match(text, wanted);
      if (code === 1) assert.equal(text.trimEnd().split("\n").length, 1, text);
    }
    assert.match(await run(`endpoint remove ${OLD}`, 1), /delete endpoint b\/old[\s\S]*use --yes/);
    assert.equal(await run("resource changes"), before);
  });

  await t.test(
    "--prune deletes the policy and pool of a name from the files, and undo restores them",
    async () => {
      await run("steer remove both.example.org --prune --yes --json");
      const text = await run("steer remove a.example.org --prune --yes");
      assert.match(text, /name a.example.org.\nDeleted policy a.\nDeleted pool a.\n`azimuth undo`/);
      await run("undo --yes");
      assert.deepEqual(await answers(), [OLD, OLD]);
    },
  );
});
