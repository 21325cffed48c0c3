// SPDX-License-Identifier: Apache-2.0
/** Learning as an operator meets it: agents, a preview, the gain, and a signed zone. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, statSync } from "node:fs";
import { test } from "node:test";
import { TRIAL_BUCKETS } from "../../../src/base/layout/limits.ts";
import { findBucket } from "../../../src/serving/answer/pick.ts";
import {
  createSite,
  runAzimuth,
  startTestDaemon,
  until,
  untilPasses,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { dsOf, keysOf } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator } from "../../support/dnssec/validators.ts";
import { freePort } from "../../support/ports.ts";
import { range } from "../../support/steering/many-policies.ts";
import { runVerb } from "../../support/verbs.ts";

const ADDRESSES = { fra: "192.0.2.1", lhr: "192.0.2.2", ams: "192.0.2.3" };
/** The clock decides which buckets try another POP, so each bucket has two of these networks. */
const GERMANS = [
  ...Map.groupBy(range(2048), (i) =>
    findBucket({ family: 4, high: 0x55d00000 + (i << 8), low: 0, scopeBase: 0 }, 24),
  ).values(),
].flatMap((networks) => networks.slice(0, 2).map((i) => `85.${208 + (i >> 8)}.${i & 255}.0`));
const KENYANS = range(40).map((i) => `41.90.${i}.0`);

const sections = (learn) => ({
  pops: {
    fra: { latitude: 50, longitude: 8 },
    lhr: { latitude: 51, longitude: 0 },
    ams: { latitude: 52, longitude: 5 },
  },
  maps: {
    world: {
      default: "EU",
      networks: {
        de: { prefixes: ["85.208.0.0/13"], location: "EU/DE" },
        ke: { prefixes: ["41.90.0.0/18"], location: "AF/KE" },
      },
    },
  },
  loads: { agent: { format: "push", load: "requests", intervalMs: 600_000 } },
  pools: {
    www: {
      load: "agent",
      endpoints: Object.fromEntries(
        Object.entries(ADDRESSES).map(([pop, v4]) => [pop, { pop, v4 }]),
      ),
    },
  },
  policies: { www: { pool: "www", learn } },
  zones: { "a.test": { file: "zone", dnssec: "on", steer: { www: "www" } } },
});

test("a preview shows the gain from learning, and one line of configuration enables it", {
  skip: noValidators,
}, async (t) => {
  const site = createSite(t, sections("preview"));
  site.write("zone", zoneText(1));
  const { v4, api, metrics, stop } = await startTestDaemon(site);
  const report = async (pop, ...groups) => {
    const pairs = groups.flatMap(([networks, ms]) => networks.map((one) => [`${one}/24`, ms]));
    const latencies = { at: Date.now(), ms: Object.fromEntries(pairs) };
    const reply = await api(`/api/v1/load?endpoint=www/${pop}&load=1`, "POST", { latencies });
    assert.equal(reply.status, 200, reply.text);
  };
  const findClientsOf = async (pop) => {
    const answers = await Promise.all(
      GERMANS.map((one) => ask(v4, "www.a.test", "A", `${one}/24`)),
    );
    return GERMANS.filter((_, i) => answers[i][0] === ADDRESSES[pop]);
  };
  const learning = async () => (await runVerb(site, "learning")).out;
  assert.match(await learning(), /No region has enough measurements yet/);

  // London has no clients yet, and Amsterdam no agent.
  await report("fra", [GERMANS.slice(0, 200), 90], [KENYANS, 170]);
  await report("lhr");
  const [tried] = await until("some networks try London", async () => {
    const clients = await findClientsOf("lhr");
    return clients.length > 0 && clients;
  });
  assert.equal(GERMANS.length, 2 * TRIAL_BUCKETS);
  assert.ok((await findClientsOf("fra")).length > 240);
  const explained = await runVerb(site, "explain", "www.a.test", "--subnet", "85.214.0.0/24");
  assert.match(explained.out, /scope +\/24, narrowed while some networks of the region try/);
  assert.match(await learning(), /no agent reports latencies: ams\n/);
  assert.match(await learning(), /tries lhr \(0 of 8 networks\)/);

  const anchor = { zone: "a.test", ds: dsOf("a.test", (await keysOf(v4, "a.test"))[0]) };
  const settings = { zones: { "a.test": [v4.port] }, anchor, sendsSubnets: true };
  const unbound = await startValidator("unbound", site.folder, settings);
  site.atEnd(unbound.stop);
  assert.equal((await unbound.ask("www.a.test", "A", tried)).verdict, "secure");

  await report("lhr", [GERMANS.slice(0, 30), 20]);
  await untilPasses("the preview has the gain", async () => {
    const text = await learning();
    assert.match(text, /The average client would gain \d+ ms/);
    assert.match(text, /net\/de .* fra +lhr +20 ms +70 ms +would move\n/);
    assert.match(text, /net\/ke .* 170 ms .*slow from every POP\n/);
  });
  assert.ok((await findClientsOf("fra")).length > 240);

  site.configure(sections("on"));
  await until("all get London", async () => (await findClientsOf("lhr")).length === GERMANS.length);
  assert.match(await learning(), /net\/de .* 70 ms +moved\n/);
  const samples = await metrics();
  assert.ok(samples.get('azimuth_learning_gain_seconds{policy="www",learn="on"}') > 0.03);
  assert.ok(samples.has('azimuth_learning_trial_cost_seconds{policy="www"}'));
  const slow = 'azimuth_learning_slow_region_rtt_seconds{policy="www",region="net/ke"}';
  assert.equal(samples.get(slow), 0.17);
  assert.equal((await runVerb(site, "learning", "other")).code, 1);

  for (const at of [1, 2, 3]) {
    const latencyProblem = { at, reason: "ss cannot be run", mayBeIdle: false };
    await api("/api/v1/load?endpoint=www/ams&load=1", "POST", { latencyProblem });
  }
  await untilPasses("the agent in Amsterdam is a trouble", async () => {
    const { out } = await runVerb(site, "troubles");
    assert.match(out, /agent of www\/ams yields no latencies\n.*\n +ss cannot be run/);
  });

  // Amsterdam is nearer than London, but nobody has measured it.
  assert.equal((await runVerb(site, "force", "down", "fra")).code, 0);
  assert.deepEqual(await findClientsOf("lhr"), GERMANS);

  assert.equal((await runVerb(site, "relearn", "--pop", "nowhere")).code, 1);
  const { out } = await runVerb(site, "relearn", "www", "--region", "net/de");
  assert.match(out, /^Forgot 2 results.*net\/de +lhr +20 ms +agents\n.*net\/de +fra +90 ms/s);
  await until("nobody gets London", async () => (await findClientsOf("lhr")).length === 0);
  await until("it is audited", async () =>
    /relearn.*net\/de/.test((await api("/api/v1/audit")).text.replaceAll("\n", "")),
  );

  await stop();
  await startTestDaemon(site);
  const left = JSON.parse((await runVerb(site, "relearn", "www", "--json")).out).results;
  assert.deepEqual(
    left.map(({ region, pop }) => `${region} ${pop}`),
    ["net/ke fra"],
  );
});

test("one command sets up an agent, and can be repeated", async (t) => {
  const site = createSite(t, {});
  const [port, token, file] = [await freePort(), "0123456789abcdef", site.path("edge/agent.yaml")];
  site.atEnd(async () => void spawnSync("pkill", ["-f", `agent ${file}`]));
  const install = async (secret, ...more) => {
    const options = ["--config", file, "--listen", `127.0.0.1:${port}`, ...more];
    const run = runAzimuth(site, ["install-agent", secret, ...options]);
    return { code: await run.ended, text: run.stdout() + run.stderr() };
  };

  assert.match((await install("short")).text, /16 characters or more/);
  assert.match((await install(token, "--ports", "http")).text, /must be port numbers/);
  for (const _ of range(2)) {
    const { code, text } = await install(token, "--ports", "443,8443");
    assert.equal(code, 0, text);
    assert.match(text, /load: connections, port: \d+/);
  }

  const url = `http://127.0.0.1:${port}/load`;
  assert.equal((await fetch(url)).status, 401);
  const report = await (await fetch(url, { headers: { authorization: `Bearer ${token}` } })).json();
  assert.deepEqual(report.latencies.ms, {});
  assert.equal(statSync(site.path("edge/keys/load")).mode & 0o777, 0o600);

  rmSync(file);
  assert.match((await install(token)).text, /another agent still runs/);

  const other = await install("another-token-0123456789", "--ports", "443,8443");
  assert.deepEqual(
    [other.code, readFileSync(site.path("edge/keys/load"), "utf8")],
    [1, `${token}\n`],
  );
});
