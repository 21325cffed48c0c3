// SPDX-License-Identifier: Apache-2.0
/** A whole server with several resources, and with a POP whose report contradicts its answers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { pushReport } from "../../../src/steering/agent/push.ts";
import {
  countryMmdb,
  createSite,
  httpRequest,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";

const [FRA, LHR] = ["192.0.2.1", "192.0.2.2"];

async function listen(t: TestContext, handle: Parameters<typeof createServer>[1]): Promise<number> {
  const server = createServer({}, handle);
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

function siteWith(t: TestContext, source: object, [fra, lhr]: readonly object[]) {
  const site = createSite(t, {
    pops: {
      fra: { latitude: 50.1, longitude: 8.7 },
      lhr: { latitude: 51.5, longitude: -0.5, capacities: { bandwidth: 1000 } },
    },
    loads: { agent: { load: "requests", resources: { bandwidth: {} }, ...source } },
    pools: {
      web: {
        load: "agent",
        endpoints: {
          fra1: { pop: "fra", v4: FRA, capacity: 100, ...fra },
          lhr1: { pop: "lhr", v4: LHR, capacity: 100, ...lhr },
        },
      },
    },
    maps: { world: { country: "country.mmdb", default: "EU/DE" } },
    policies: { www: { pool: "web", ttlSecs: 1 } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "www" } } },
  });
  site.write("country.mmdb", countryMmdb({ "20.0.0.0/8": "DE", "21.0.0.0/16": "GB" }));
  site.write("example.org.zone", zoneText(1));
  const verb = async (words: string): Promise<string> => {
    const { out, err } = await runVerb(site, ...words.split(" "));
    return out + err;
  };
  return { site, verb };
}

test("bandwidth limits a POP that has room for requests, also after a restart", async (t) => {
  const reports = [
    { load: { requests: 50, bandwidth: 140 }, capacity: { bandwidth: 100 } },
    { load: { requests: 0, bandwidth: 0 } },
  ];
  let isSilent = false;
  const endpoints = await Promise.all(
    reports.map(async (report) => ({
      probeAddress: "127.0.0.1",
      loadPort: await listen(t, (_, response) =>
        response.writeHead(isSilent ? 503 : 200).end(JSON.stringify(report)),
      ),
    })),
  );
  const { site, verb } = siteWith(t, {}, endpoints);
  const explained = () =>
    until("clients are shed", async () => {
      const text = await verb("explain www.example.org --client 20.0.0.1");
      return /shared +fra/.test(text) && text;
    });
  const first = await startTestDaemon(site);
  assert.match(await explained(), /fra 50 %, lhr 50 %, by load; fra uses 140 % of its bandwidth/);
  assert.match(
    await verb("endpoints --all"),
    /web\/fra1 +50 +100 +50 %.*\n +bandwidth +140 +100 +140 %/,
  );
  const metrics = await first.metrics();
  const labels = 'endpoint="web/fra1",pool="web",pop="fra"';
  assert.equal(metrics.get(`azimuth_endpoint_load{${labels}}`), 50);
  assert.equal(
    metrics.get(`azimuth_endpoint_resource_capacity{${labels},resource="bandwidth"}`),
    100,
  );
  await first.stop();
  isSilent = true;
  await startTestDaemon(site);
  assert.match(await explained(), /fra uses 140 % of its bandwidth/);
});

test("what-if and test show the most utilised resource of the POPs that take over", async (t) => {
  const { site, verb } = siteWith(t, {}, [{ capacities: { bandwidth: 2000 } }, {}]);
  const words = "what-if azimuth.yaml --load 50 --down fra";
  assert.match(await verb(words), /lhr .* 50.0 %/);
  assert.match(await verb(`${words} --resources bandwidth=1500`), /lhr .* 150.0 %/);
  assert.match(await verb("what-if azimuth.yaml --resources bandwidth=1"), /needs --load/);
  site.write("azimuth.tests.yaml", "load: 50\nresources: { bandwidth: 1500 }\nsurvive: pop\n");
  assert.match(await verb("test azimuth.yaml"), /lhr at 150 %/);
  const misspelt = siteWith(t, {}, [{ capacities: { bandwith: 1 } }, {}]);
  assert.match(await misspelt.verb("check"), /no entry in loads defines the resource bandwith/);
});

longTest(
  "an agent pushes both resources; a report of 0 is doubted until it is plausible again",
  async (t) => {
    const { site, verb } = siteWith(t, { format: "push" }, [{}, {}]);
    const daemon = await startTestDaemon(site);
    const port = await listen(t, async (request, response) => {
      const body = JSON.parse(String(Buffer.concat(await request.toArray())));
      const reply = await httpRequest(`http://azimuth${request.url}`, "POST", site.socket, body);
      response.writeHead(reply.status).end();
    });
    const second = async (lhr: number): Promise<void> => {
      for (const [pop, requests] of Object.entries({ fra: 60, lhr })) {
        const options = {
          urls: [`http://127.0.0.1:${port}`],
          endpoint: `web/${pop}1`,
          tokenFile: "",
        };
        const report = { at: 0, draining: false, load: { requests, bandwidth: 7 }, capacity: {} };
        await pushReport({ ...options, load: "requests", resources: ["bandwidth"] }, report);
      }
      for (let i = 0; i < 40; i += 1)
        await ask(daemon.v4, "www.example.org", "A", `${20 + (i % 2)}.0.${i}.0/24`);
      await pause(1000);
    };
    const isDoubted = async () =>
      (await daemon.metrics()).has('azimuth_load_doubted{pool="web",pop="lhr",cause="low"}');
    await until("it is doubted", () => second(0).then(isDoubted), 120_000);
    assert.match(
      await verb("endpoints --all"),
      /doubted: lhr reports almost no load.*\n +bandwidth +7 /,
    );
    assert.match(await verb("status"), /pool web: lhr reports almost no load/);
    await until("it is believed", async () => !(await second(55).then(isDoubted)), 120_000);
    assert.match(await verb("transitions"), /web at lhr.*doubted[\s\S]*web at lhr.*believed/);
  },
);
