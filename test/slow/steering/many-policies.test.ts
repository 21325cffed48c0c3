// SPDX-License-Identifier: Apache-2.0
/** A server whose policies share their rows: from the last release, through changes and a restart. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";
import {
  createSite,
  httpRequest,
  runAzimuth,
  until,
  untilPasses,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import {
  earlierProgram,
  LAST_COMMIT,
  lacksCommit,
  startEarlier,
} from "../../support/packages/earlier-version.ts";
import { freePort } from "../../support/ports.ts";
import { createPrng } from "../../support/prng.ts";
import { createSections, drawPolicy, range } from "../../support/steering/many-policies.ts";
import { runVerb } from "../../support/verbs.ts";

test("many policies answer as in the last release, and are counted and explained separately", {
  skip: lacksCommit(LAST_COMMIT),
}, async (t) => {
  const web = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  await once(web, "listening");
  t.after(() => web.close());

  const random = createPrng(72);
  const sections = createSections(270, 250);
  for (let i = 5; i < 25; i += 1) sections.policies[`n${i}`] = drawPolicy(random);
  // With a probe the failover thread writes the plans.
  Object.assign(sections.pools.pool0.endpoints.e9, { probes: ["web"], probeAddress: "127.0.0.1" });
  const site = createSite(t, {
    ...sections,
    node: { log: { level: "warn" } },
    probes: { web: { kind: "http", port: web.address().port } },
  });
  site.write("a.zone", zoneText(1));

  const run = async (line: string) => {
    const { code, out, err } = await runVerb(site, ...line.split(" "));
    assert.equal(code, 0, `${line}: ${out}${err}`);
    return out;
  };
  const get = (path: string) => httpRequest(`http://localhost${path}`, "GET", site.socket);
  const address = await startEarlier(earlierProgram(LAST_COMMIT), site);
  site.atEnd(() => runVerb(site, "stop"));
  const listAnswers = async () => {
    const answers = [];
    for (const i of range(300))
      answers.push(await ask(address, `n${i % 25}.a.test`, "A", `10.${i % 249}.1.0/24`));
    return answers;
  };
  const untilAnswers = (expected) =>
    untilPasses("the answers are the same", async () =>
      assert.deepEqual(await listAnswers(), expected),
    );

  await until(
    "the probed endpoint serves",
    async () =>
      (await get("/readyz")).status === 200 && (await listAnswers()).flat().includes("198.18.0.9"),
  );
  const released = await listAnswers();
  const upgrade = runAzimuth(site, ["upgrade", "--config", site.configFile, "--wait", "300"]);
  assert.equal(await upgrade.ended, 0, upgrade.stderr());
  await untilAnswers(released);

  for (const line of [
    "endpoint set pool0/e0 weight=900",
    "endpoint add pool0/a pop=pop2 v4=198.19.0.1",
    "policy set n0 ttlSecs=99",
    "policy set n2 pool=pool1",
    "policy add a pool=pool0",
    "drain pop3",
  ])
    await run(line);
  const changed = await listAnswers();
  assert.notDeepEqual(changed, released);

  await ask(address, "n200.a.test", "A", "10.1.0.0/24");
  const { text } = await get("/metrics");
  assert.deepEqual(text.match(/^azimuth_steered_answers_total\{policy="n2\d\d".*/gm), [
    'azimuth_steered_answers_total{policy="n200",pop="pop1"} 1',
  ]);
  const explained = (await get("/api/v1/explain?name=n200.a.test")).text;
  assert.deepEqual(new Set(explained.match(/"n\d+"/g)), new Set(['"n200"']));

  await run("stop");
  const restarted = runAzimuth(site, ["serve", site.configFile]);
  // Its successor inherits its pipes, and has to end first.
  site.atEnd(() => runVerb(site, "stop"));
  await untilAnswers(changed);
  await until("it is ready", () => run("status"));
  assert.doesNotMatch(restarted.stderr(), /TABLE_/);
});

longTest(
  "a server that runs out of spare rows allocates more, and keeps them across a restart",
  async (t) => {
    const sections = createSections(270, 250);
    for (const policy of Object.values(sections.policies)) policy.ttlSecs = 4321;
    Object.assign(sections.pools.pool1.endpoints.e9, {
      probes: ["web"],
      probeAddress: "127.0.0.1",
    });
    const site = createSite(t, {
      ...sections,
      probes: { web: { kind: "tcp", port: await freePort() } },
    });
    site.write("a.zone", zoneText(1));

    // The last policy is written last.
    const path = "/api/v1/explain?name=n99.a.test&client=10.7.0.1";
    const untilTtl = (ttlSecs: number) =>
      untilPasses(`the TTL is ${ttlSecs}`, async () => {
        const { body } = await httpRequest(`http://localhost${path}`, "GET", site.socket);
        assert.equal(body.steering.ttlSecs, ttlSecs);
      });
    runAzimuth(site, ["serve", site.configFile]);
    await untilTtl(4321);

    // Other TTLs need no publication, and each one takes about a hundred rows.
    const text = readFileSync(site.configFile, "utf8");
    for (const first of [1000, 2000]) {
      let next = first;
      writeFileSync(
        site.configFile,
        text.replace(/(?<=ttlSecs"?: ?)4321/g, () => String(next++)),
      );
      assert.equal((await runVerb(site, "reload")).code, 0);
      await untilTtl(first + 99);
    }

    await runVerb(site, "stop");
    const restarted = runAzimuth(site, ["serve", site.configFile]);
    await untilTtl(2099);
    assert.doesNotMatch(restarted.stderr(), /TABLE_/);
  },
);
