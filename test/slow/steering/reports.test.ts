// SPDX-License-Identifier: Apache-2.0
/** Troubles, previews, replies and explanations, each beside the answers that clients get. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, untilPasses, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { requesterOf, tokensOf } from "../../support/limited.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";
import { runVerb } from "../../support/verbs.ts";

const [FRA1, FRA2, IAD, SILENT] = ["127.0.3.1", "127.0.3.2", "127.0.3.3", "127.0.3.4"];
const [SPARE, OTHER] = ["192.0.2.1", "192.0.2.2"];
const [GERMAN, AMERICAN] = ["85.214.0.0/24", "3.0.0.0/24"];
const SETTINGS = { picker: "all", slowStartSecs: 0 };

const writeSections = (port: number) => ({
  node: { apiAccess: { tokens: tokensOf({ own: [{ zones: ["b.test"], manage: true }] }) } },
  pops: {
    fra: { latitude: 50, longitude: 8 },
    iad: { latitude: 39, longitude: -77 },
    sin: { latitude: 1, longitude: 104 },
  },
  // The time limit is long, so that a busy machine fails no probe.
  probes: { web: { kind: "http", port, intervalMs: 200, timeoutMs: 20_000, retries: 0, rise: 1 } },
  maps: {
    world: {
      default: "AS",
      networks: {
        de: { prefixes: [GERMAN], location: "fra" },
        us: { prefixes: [AMERICAN], location: "iad" },
      },
    },
  },
  pools: {
    web: {
      probes: ["web"],
      endpoints: { fra1: { pop: "fra", v4: FRA1 }, iad1: { pop: "iad", v4: IAD } },
    },
    own: {
      probes: ["web"],
      minUpRatio: 0.7,
      endpoints: { fra1: { pop: "fra", v4: FRA1 }, fra2: { pop: "fra", v4: FRA2 } },
    },
    dual: {
      probes: ["web"],
      endpoints: { four: { pop: "sin", v4: FRA2 }, six: { pop: "sin", v6: "::1" } },
    },
    slow: {
      probes: ["web"],
      failoverDelaySecs: 600,
      endpoints: { fra1: { pop: "fra", v4: FRA1 }, iad1: { pop: "iad", v4: IAD } },
    },
    spare: { endpoints: { iad: { pop: "iad", v4: SPARE } } },
    other: { endpoints: { fra: { pop: "fra", v4: OTHER }, iad: { pop: "iad", v4: SPARE } } },
  },
  policies: {
    www: { pool: "web", ...SETTINGS, ttlSecs: 77, ttlDegradedSecs: 77, learn: "on" },
    own: { pools: ["own", "spare"], ...SETTINGS },
    split: { shares: { own: 50, spare: 50 }, ...SETTINGS },
    other: { pool: "other", ...SETTINGS },
    dual: { pool: "dual", ...SETTINGS },
    slow: { pool: "slow", ...SETTINGS },
    later: { pool: "other" },
  },
  zones: {
    "a.test": {
      file: "zone",
      steer: { www: "www", own: "own", split: "split", other: "other", dual: "dual", slow: "slow" },
    },
  },
});

test("troubles, previews and explanations agree with the answers that clients get", async (t) => {
  const fra1 = await startWeb(t, FRA1);
  const [fra2, iad] = [await startWeb(t, FRA2, fra1.port), await startWeb(t, IAD, fra1.port)];
  const six = await startWeb(t, "::1", fra1.port);
  const site = createSite(t, writeSections(fra1.port));
  site.write("zone", zoneText(1, "shop CNAME video"));
  const server = await startTestDaemon(site);

  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...line.split(" "));
    assert.equal(code, 0, `${line}\n${out}${err}`);
    return out;
  };
  const untilServed = (label: string, client: string, ...addresses: string[]) =>
    untilPasses(`${label} is ${addresses}`, async () => {
      assert.deepEqual((await ask(server.v4, `${label}.a.test`, "A", client)).sort(), addresses);
    });
  const untilTroubles = (check) =>
    untilPasses("the troubles are as expected", async () => {
      const { troubles } = (await server.api("/api/v1/troubles")).body;
      check(Object.fromEntries(troubles.map((trouble) => [trouble.id, trouble])));
    });
  const untilAllUp = () =>
    untilPasses("all are up", async () => {
      const { endpoints } = (await server.api("/api/v1/status")).body;
      assert.equal(endpoints.up, endpoints.total);
    });
  await untilAllUp();

  await t.test("a drained POP that still serves clients is not reported as idle", async () => {
    await run("drain fra");
    await untilTroubles((troubles) => {
      assert.equal(troubles["drained:pop:fra"].effect, "Clients are sent elsewhere.");
      assert.equal(troubles["policy-drained:www"], undefined);
    });

    await iad.become("ill");
    await untilServed("www", AMERICAN, FRA1);
    await untilTroubles((troubles) => {
      assert.match(troubles["drained:pop:fra"].effect, /^Some clients still get drained/);
      const { severity, details, clients } = troubles["policy-drained:www"];
      assert.deepEqual(
        [severity, details, clients.names],
        ["warning", ["only drained endpoints are left: web/fra1"], ["www.a.test."]],
      );
    });
    const explained = await run(`explain www.a.test --subnet ${GERMAN}`);
    assert.match(explained, /^why +.*only drained endpoints are left/m);

    await iad.become("well");
    await run("undrain fra");
    await untilAllUp();
  });

  await t.test(
    "the trouble of a failed machine lists only the names of its pool, and cites minUpRatio",
    async () => {
      await run("drain other/fra");
      await fra2.become("ill");
      await untilServed("own", GERMAN, SPARE);
      await untilTroubles((troubles) => {
        assert.deepEqual(troubles["pop-degraded:fra"].clients.names, [
          "own.a.test.",
          "split.a.test.",
        ]);
        const cause = "pool own is below its minUpRatio of 70 %";
        assert.deepEqual(troubles["policy-last-resort:own"].details, [
          `pool spare serves, because ${cause}`,
        ]);
        assert.deepEqual(troubles["policy-passes-pool:split"].details, [cause]);
      });
      const explained = await run(`explain own.a.test --subnet ${GERMAN}`);
      assert.match(explained, /^own\/fra1 .*; up; pool own is below its minUpRatio of 70 %$/m);
      assert.match(explained, /fra +own .*its pool is below minUpRatio/);

      await fra2.become("well");
      await run("undrain other/fra");
      await untilAllUp();
    },
  );

  await t.test("a drain that takes a pool below minUpRatio also raises a trouble", async () => {
    for (const flag of [" --dry-run", ""])
      assert.match(await run(`drain own/fra2${flag}`), /because pool own is below its minUpRatio/);
    await untilServed("own", GERMAN, SPARE);
    await untilTroubles((troubles) => {
      assert.deepEqual(troubles["policy-passes-pool:own"].clients.names, ["own.a.test."]);
    });

    assert.match(await run("drain fra"), /1 of 5 endpoints of pop:fra is also under the drain of/);
    await run("force auto --all");
  });

  await t.test(
    "a policy that has lost IPv6 is reported, without claiming that another POP takes over",
    async () => {
      await six.become("ill");
      await untilTroubles((troubles) => {
        const { severity, details, clients } = troubles["policy-family-down:dual"];
        assert.deepEqual(
          [severity, details, clients.names],
          ["warning", ["all IPv6 addresses are down; none is answered"], ["dual.a.test."]],
        );
        assert.match(troubles["pop-degraded:sin"].effect, /^Some clients get no address of that/);
      });
      assert.deepEqual(await ask(server.v4, "dual.a.test", "AAAA", GERMAN), []);

      await six.become("well");
      await untilAllUp();
      await untilTroubles((troubles) =>
        assert.equal(troubles["policy-family-down:dual"], undefined),
      );
    },
  );

  await t.test(
    "a drain warns if its clients move to a dead POP in its failover delay",
    async () => {
      assert.doesNotMatch(await run("drain slow/fra1 --dry-run"), /that are down/);
      await iad.become("ill");
      await untilServed("www", AMERICAN, FRA1);
      assert.match(await run("drain slow/fra1"), /move to addresses that are down, .*: slow\/iad1/);
      await untilServed("slow", GERMAN, IAD);

      await iad.become("well");
      await run("undrain slow/fra1");
      await untilAllUp();
    },
  );

  await t.test("dead endpoints that are still in answers are reported as such", async () => {
    for (const machine of [fra1, iad]) await machine.become("ill");
    await untilTroubles((troubles) => {
      assert.match(troubles["pop-degraded:iad"].effect, /^Some clients still get addresses that/);
    });
    await untilServed("www", AMERICAN, IAD);

    for (const machine of [fra1, iad]) await machine.become("well");
    await untilAllUp();
  });

  await t.test(
    "adding a machine that is not running yet moves no clients, as its preview predicts",
    async () => {
      const preview = await run(`endpoint add own ${SILENT}@fra --yes`);
      assert.match(preview, /failed: /);
      assert.doesNotMatch(preview, /Clients of \d+ regions? move/);
      await untilTroubles((troubles) => assert.ok(troubles["pop-degraded:fra"]));
      assert.deepEqual((await ask(server.v4, "own.a.test", "A", GERMAN)).sort(), [FRA1, FRA2]);
      await run("undo --yes");

      const newPop = await run(`endpoint add www.a.test ${SILENT}@sin --dry-run`);
      assert.match(newPop, /^No client moves at present\.\n\nBy networks, with all endpoints up:/m);
      const replaced = await run(`endpoint replace ${IAD} ${SILENT} --dry-run`);
      assert.match(replaced, /^www +iad +fra .*net\/us/m);
    },
  );

  await t.test("a resource that only the API uses is not reported as unused", async () => {
    const readWarnings = (troubles) => troubles["configuration-warnings"].details.join();
    await untilTroubles((troubles) => assert.match(readWarnings(troubles), /policy later is not/));
    await run("steer add later.a.test policy=later");
    await untilTroubles((troubles) => assert.doesNotMatch(readWarnings(troubles), /policy later/));
  });

  await t.test(
    "a name steered to another name's pool gets a copy of that name's policy",
    async () => {
      const text = await run("steer add video.a.test --pool www.a.test --yes");
      assert.match(text, /Its policy is a copy of the policy www\./);
      assert.match(await run("policy show video.a.test"), /ttlSecs: 77\n[\s\S]*learn: on/);
      assert.match(await run("policy set video.a.test ttlSecs=88 --yes"), /^Changed policy/m);
    },
  );

  await t.test("the removal of a name warns of the CNAME records that point to it", async () => {
    await run("zone add b.test --nameservers ns1.a.test");
    await run("record set b.test www CNAME Video.a.test.");
    assert.match(
      await run("steer remove video.a.test --dry-run"),
      /shop\.a\.test\., www\.b\.test\.: all clients get no address, because the CNAME target video\.a\.test\./,
    );
    assert.doesNotMatch(await run("steer remove other.a.test --dry-run"), /CNAME/);
  });

  await t.test(
    "removing a zone also removes the resources that only it used, and all can be restored",
    async () => {
      await run("steer add img.b.test 192.0.2.9@Lima --yes");
      await run("steer add cdn.b.test policy=www");
      await run("zone add c.test --nameservers ns1.a.test");
      await run("record set c.test c1 CNAME img.b.test.");
      await run("record set b.test own CNAME img.b.test.");
      const listResources = async () =>
        (await server.api("/api/v1/resources")).body.map(({ kind, id }) => `${kind} ${id}`);
      const before = await listResources();

      const limited = await requesterOf(server, "own")("DELETE", "/api/v1/zones/b.test?prune=true");
      assert.match(limited.text, /`prune` needs a token that is not limited/);
      assert.match(await run("zone remove b.test --prune --dry-run"), /POP lima would be deleted/);
      assert.deepEqual(await listResources(), before);

      const removed = await run("zone remove b.test --prune --yes");
      assert.match(removed, /The policy img\.b\.test is deleted/);
      assert.match(
        removed,
        /c1\.c\.test\.: the CNAME target img\.b\.test\. is in a zone that is no/,
      );
      assert.doesNotMatch(removed, /own\.b\.test/);
      const left = before.filter((title) => !/b\.test|lima/.test(title));
      assert.deepEqual(await listResources(), left);

      await run("undo --yes");
      assert.deepEqual(await listResources(), before);
      assert.deepEqual(await ask(server.v4, "img.b.test", "A"), ["192.0.2.9"]);
    },
  );
});
