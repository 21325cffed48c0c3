// SPDX-License-Identifier: Apache-2.0
/** Failed fetches of browsers move the clients of one region: the script in Chromium, and a cluster. */

import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { openBrowser, skipBrowser } from "../../support/browser.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import {
  createSite,
  httpRequest,
  type Site,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const [FRA, IAD] = ["192.0.2.1", "192.0.2.2"];

function siteWith(t: TestContext, reachability: object): Site {
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    pools: { www: { endpoints: { f: { pop: "fra", v4: FRA }, i: { pop: "iad", v4: IAD } } } },
    maps: {
      world: {
        default: "EU",
        reachability,
        networks: {
          cut: { prefixes: ["11.0.0.0/16"], location: "EU/DE" },
          well: { prefixes: ["11.1.0.0/16"], location: "EU/DE" },
        },
      },
    },
    policies: { near: { pool: "www", slowStartSecs: 0 } },
    zones: { "example.org": { file: "zone", steer: { www: "near" } } },
  });
  site.write("zone", zoneText(1));
  return site;
}

async function answers(port: number): Promise<string> {
  const of = (ecs: string) => ask({ host: "127.0.0.1", port }, "www.example.org.", "A", ecs);
  return [await of("11.0.0.0/24"), await of("11.1.0.0/24")].join();
}

interface Report {
  readonly latencies: readonly { readonly pop: string }[];
  readonly reachability?: { readonly failed: readonly string[] };
}

/** `/page?A` has the script with the attributes A. `/hang` never answers. */
async function startWeb(t: TestContext, script: string) {
  const web = { url: "", reports: [] as Report[], hanging: 0 };
  const server = createServer((request, reply) => {
    const [path, query = ""] = request.url!.split("?");
    const tag = `<!doctype html><script defer src="/beacon.js" ${decodeURIComponent(query)}></script>`;
    if (path === "/hang") web.hanging += 1;
    else if (path === "/page") reply.setHeader("content-type", "text/html").end(tag);
    else if (path === "/beacon.js") reply.setHeader("content-type", "text/javascript").end(script);
    else if (path !== "/azimuth/latencies") reply.end();
    else {
      request.setEncoding("utf8").once("data", (body) => web.reports.push(JSON.parse(body)));
      reply.end();
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close().closeAllConnections());
  web.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return web;
}

test("the script reports failures, and they move the clients of that region", {
  skip: skipBrowser,
}, async (t) => {
  const site = siteWith(t, { networksMin: 4, samplesMin: 4, windowSecs: 30 });
  const server = await startTestDaemon(site);
  const web = await startWeb(t, (await server.api("/beacon.js")).text);
  const browser = await openBrowser(site, {
    flags: ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
  });
  const [ok, hang, closed] = [
    `${web.url}/ok`,
    `${web.url}/hang`,
    `http://127.0.0.1:${await freePort()}/`,
  ];
  const open = (fra: string, iad: string, more = "data-failures") =>
    browser.goto(
      `${web.url}/page?${encodeURIComponent(`data-pops="fra=${fra} iad=${iad}" ${more}`)}`,
    );
  const report = () => until("a report arrives", () => web.reports.shift() ?? null);

  await open(closed, ok, "");
  const old = await report();
  assert.deepEqual(Object.keys(old), ["latencies"]);
  await open(ok, ok);
  assert.deepEqual((await report()).reachability, { failed: [] });
  await open(hang, ok);
  assert.deepEqual((await report()).reachability, { failed: ["fra"] }, "after the time limit");

  await open(hang, ok);
  await until("the request hangs", () => web.hanging === 2);
  await browser.evaluate('dispatchEvent(new Event("offline"))');
  assert.equal((await report()).reachability, undefined, "it was offline");

  await open(closed, closed, 'data-failures data-resolver="who.invalid"');
  assert.deepEqual(Object.keys(await report()), ["latencies", "name"], "all have failed");
  await open(closed, ok);
  const failing = await report();
  assert.deepEqual(failing.reachability, { failed: ["fra"] });

  // Over loopback the latency is less than light needs.
  const send = async (network: string, { latencies, ...rest }: Report) => {
    const body = { ...rest, latencies: latencies.map(({ pop }) => ({ pop, ms: 90 })) };
    const reply = await server.api(`/api/v1/latencies?client=${network}.7`, "POST", body);
    assert.equal(reply.status, 200, reply.text);
  };
  for (let i = 0; i < 12; i += 1) await send(`11.1.${i}`, old);
  assert.deepEqual((await server.api("/api/v1/reachability")).body, []);
  for (let i = 0; i < 12; i += 1) await send(`11.0.${i}`, failing);
  await until(
    "only that region moves",
    async () => (await answers(server.v4.port)) === `${IAD},${FRA}`,
  );

  const words = /down for net\/cut \(seen by browsers\)/;
  assert.match((await runVerb(site, "endpoints")).out, words);
  assert.match((await server.api("/api/v1/transitions")).text, words);
  const explained = await runVerb(site, "explain", "www.example.org", "--client", "11.0.0.1");
  assert.match(explained.out + explained.err, /down for this region \(seen by browsers\)/);
  const metric = 'azimuth_browsers_left_out{map="world",region="net/cut",destination="fra"}';
  assert.equal((await server.metrics()).get(metric), 1);
  await runVerb(site, "force", "down", "iad", "--force");
  await until(
    "the last POP serves",
    async () => (await answers(server.v4.port)) === `${FRA},${FRA}`,
  );
});

longTest(
  "servers add up their reports, and all decide alike until the reports cease",
  async (t) => {
    const names = ["ns1", "ns2"];
    const all = [...names, "edge"];
    const site = siteWith(t, { networksMin: 20, samplesMin: 20, windowSecs: 15 });
    const options = { folder: site.path("servers"), names };
    const cluster = await createCluster({ ...options, profile: "wan" }, ["edge"]);
    site.atEnd(cluster.endAll);
    makeSubscriber(cluster, "edge", { follow: ["ns1"] });
    for (const name of all) cluster.start(name);
    await cluster.until("ns1", isWhole);
    await runVerb(site, "apply", "azimuth.yaml", "--yes", "-c", cluster.config("ns1"));
    const allAnswer = async (wanted: string) =>
      (await Promise.all(all.map((name) => answers(cluster.port(name))))).every(
        (one) => one === wanted,
      );
    await until("all serve", () => allAnswer(`${FRA},${FRA}`));
    /** Each server gets too few networks to decide alone; ns1 gets those of its follower. */
    const report = async (failed: readonly string[]): Promise<void> => {
      const latencies = ["fra", "iad"].flatMap((pop) =>
        failed.includes(pop) ? [] : { pop, ms: 90 },
      );
      for (let i = 0; i < 38; i += 1) {
        const socket = join(stateFolder(cluster, ["ns2", "edge"][i % 2]!), "control.sock");
        const url = `http://localhost/api/v1/latencies?client=11.0.${i}.7`;
        await httpRequest(url, "POST", socket, { latencies, reachability: { failed } });
      }
    };
    const untilAll = async (failed: readonly string[], wanted: string): Promise<void> => {
      let sentAt = Number.NEGATIVE_INFINITY;
      await until(`all answer ${wanted}`, async () => {
        if (performance.now() < sentAt + 1000) return allAnswer(wanted);
        await report(failed);
        sentAt = performance.now();
        return false;
      });
    };
    await untilAll(["fra"], `${IAD},${FRA}`);
    await untilAll([], `${FRA},${FRA}`);
    await untilAll(["fra"], `${IAD},${FRA}`);
    await until("it returns without reports", () => allAnswer(`${FRA},${FRA}`));
  },
);
