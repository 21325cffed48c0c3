// SPDX-License-Identifier: Apache-2.0
/** Running servers of the releases are upgraded and rolled back. A handover loses nothing, or is refused. */

import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { UpgradeStatus } from "../../../src/state/documents/documents.ts";
import { skipTls } from "../../support/certificates.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import { openUpdateCluster, sectionsOf } from "../../support/cluster/update-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import {
  createSite,
  httpRequest,
  type Site,
  until,
  untilPasses,
  zoneText,
} from "../../support/daemon.ts";
import { ask, rdataOf, startLoad } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import {
  earlierProgram,
  lacksCommit,
  RELEASES,
  startEarlier,
} from "../../support/packages/earlier-version.ts";
import { LAUNCHER } from "../../support/program.ts";
import { runVerb } from "../../support/verbs.ts";
import { startAliasResolver } from "../../support/zones/alias-resolver.ts";

const skip = lacksCommit(RELEASES["0.2.0"]) || lacksCommit(RELEASES["0.3.0"]);

/** The server of a state folder, whichever program that is. Successors are no children of the test. */
function serverOf(site: Site, state = site.path("state")) {
  const api = (method: string, path: string, body?: object) =>
    httpRequest(`http://localhost/api/v1${path}`, method, join(state, "control.sock"), body);
  const pids = new Set<number>();
  site.atEnd(async () => {
    for (const pid of pids) if (existsSync(`/proc/${pid}`)) process.kill(pid, "SIGKILL");
  });
  const change = async (method: string, path: string, body?: object): Promise<void> => {
    await untilPasses(`${method} ${path} is done`, async () => {
      const { status, text } = await api(method, path, body);
      assert.ok(status < 300, text);
    });
  };
  /** Gives the reason of a refusal; "" if the program has taken over. */
  const handOver = async (program: string): Promise<string> => {
    const path = `/upgrade?waitSecs=300&program=${program}`;
    const id = await until("it begins", async () => (await api("POST", path)).body.id ?? null);
    const outcome = async (): Promise<UpgradeStatus | false> => {
      const { body } = await api("GET", "/upgrade");
      return body.id === id && body.state !== "running" && body;
    };
    const { reason } = await until("it is over", outcome, 600_000);
    pids.add(Number.parseInt(readFileSync(join(state, "azimuth.pid"), "utf8"), 10));
    return reason;
  };
  return { api, change, handOver };
}

/** A web server that returns 421 for another Host than that of the site, and never replies at /hang. */
async function startWeb(t: TestContext) {
  const hosts = new Set<string>();
  const web = createServer(({ url, headers: { host = "" } }, response) => {
    hosts.add(host.replace(/:\d+$/, ""));
    if (url !== "/hang") response.writeHead(host.startsWith("www.a.test") ? 200 : 421).end();
  });
  await new Promise<void>((resolve) => web.listen(0, "127.0.0.1", resolve));
  t.after(() => web.close().closeAllConnections());
  return { hosts, port: (web.address() as AddressInfo).port };
}

const PLACES = {
  pops: { fra: { latitude: 50.11, longitude: 8.68 } },
  maps: { world: { default: "EU" } },
};

test("an upgrade from 0.2.0 and a rollback lose nothing, or are refused", { skip }, async (t) => {
  const { port } = await startWeb(t);
  const endpoint = (v4: string) => ({ pop: "fra", v4, probeAddress: "127.0.0.1" });
  const sections = {
    ...PLACES,
    // Longer than a start waits for first outcomes.
    probes: {
      hang: {
        kind: "http",
        port,
        path: "/hang",
        intervalMs: 9000,
        timeoutMs: 4000,
        retries: 1,
        fall: 1,
      },
    },
    pools: {
      dead: { probes: ["hang"], endpoints: { one: endpoint("192.0.2.66") } },
      good: { endpoints: { one: endpoint("192.0.2.1") } },
    },
    policies: { www: { map: "world", pools: ["dead", "good"] } },
    zones: { "a.test": { file: "a.zone", steer: { www: "www" } } },
  };
  const site = createSite(t, sections);
  site.write("a.zone", zoneText(10, "old A 192.0.2.9"));
  const released = earlierProgram(RELEASES["0.2.0"]);
  const at = await startEarlier(released, site);
  const { api, change, handOver } = serverOf(site);
  await change("PUT", "/zones/a.test/records/new.a.test/A", { ttl: 60, data: ["192.0.2.8"] });
  await change("DELETE", "/zones/a.test/records/old.a.test/A");
  await until("it fails over", async () => String(await ask(at, "www.a.test")) === "192.0.2.1");
  // Release 0.2.0 saves what is down once a second, and not when it hands over.
  const health = site.path("state/health.json");
  await until(
    "that is saved",
    () => existsSync(health) && readFileSync(health, "utf8").includes('"down": true'),
  );
  const load = startLoad(at, {
    clients: 1,
    query: { name: "www.a.test", type: "A" },
    check: ({ answers }) => assert.deepEqual(rdataOf(answers), ["192.0.2.1"]),
  });
  site.atEnd(() => load.stop());

  assert.equal(await handOver(LAUNCHER), "");
  await until("its own probe has failed", async () => {
    const [dead] = (await api("GET", "/endpoints?pool=dead")).body;
    return dead.status === "down" && !/before the server/.test(dead.addresses[0].reason);
  });
  await until("the journal is taken", () => !existsSync(site.path("state/updates/a.test.jnl")));
  await load.stop();
  const first = await handOver(released);
  assert.match(first, /records changed by UPDATE or API in a\.test\. \(run azimuth zone flush\)/);
  assert.match(first, /the down state of the endpoints dead\/one /);

  const verb = async (line: string): Promise<void> => {
    const { code, out, err } = await runVerb(site, ...line.split(" "), "-c", site.configFile);
    assert.equal(code, 0, out + err);
  };
  await verb("force down dead/one");
  await verb("zone flush a.test");
  const written = readFileSync(site.configFile, "utf8");
  site.replace("azimuth.yaml", `${written}zoneTemplate: { nameservers: [ns1.a.test] }\n`);
  await verb("reload");
  await change("POST", "/zones", { zone: "b.test", text: "www 60 A 192.0.2.2" });
  await change("PUT", "/zones/b.test/records/b.test/ALIAS", { ttl: 60, data: ["new.a.test"] });
  await verb("endpoint set good/one weight=5");
  const second = await handOver(released);
  assert.doesNotMatch(second, /down state|records changed/);
  assert.match(second, /zones made by API b\.test\. /);
  assert.match(second, /changes by API of endpoint good\/one /);
  assert.match(second, /ALIAS records for new\.a\.test\. /);
  assert.match(second, /files that it rejects \(\S+azimuth\.yaml:\d+: zoneTemplate is unknown/);

  await change("DELETE", "/zones/b.test/records/b.test/ALIAS");
  await verb("export exported");
  cpSync(site.path("exported"), site.folder, { recursive: true });
  const exported = readFileSync(site.configFile, "utf8");
  site.replace("azimuth.yaml", exported.replace(/^zoneTemplate:.*\n/m, ""));
  await verb("reload");
  // The export has the served serial, which an edited file has to pass.
  const raised = [...(await handOver(released)).matchAll(/([ab]\.test)\. (\d+)/g)];
  assert.ok(raised.length > 0);
  for (const [, apex, serial] of raised) {
    const { file } = (await api("GET", `/zones/${apex}`)).body;
    const text = readFileSync(file, "utf8").replace(
      /(SOA\s+\S+ \S+) \d+/,
      `$1 ${Number(serial) + 1}`,
    );
    site.replace(file.slice(site.folder.length), text);
  }
  await verb("reload");
  assert.equal(await handOver(released), "");
  const answers = ["new.a", "old.a", "www.a", "www.b"].map((name) => ask(at, `${name}.test`));
  assert.deepEqual(await Promise.all(answers), [["192.0.2.8"], [], ["192.0.2.1"], ["192.0.2.2"]]);
  assert.ok(Number((await ask(at, "a.test", "SOA"))[0]!.split(" ")[2]) >= 12);
});

test("an upgrade from 0.3.0 and a rollback lose nothing, or are refused", { skip }, async (t) => {
  const web = await startWeb(t);
  const resolver = await startAliasResolver(t, { "edge.cdn.test.": ["127.0.0.1"] });
  const site = createSite(t, {
    ...PLACES,
    node: { resolvers: [resolver.address] },
    allowAddresses: ["127.0.0.1"],
    zoneDefaults: { allowTransfer: ["192.0.2.2"] },
    probes: { web: { kind: "http", port: web.port, host: "www.a.test" } },
    pools: {
      cdn: { probes: ["web"], endpoints: { one: { pop: "fra", target: "edge.cdn.test" } } },
    },
    policies: { www: { map: "world", pool: "cdn" } },
    zones: {
      "a.test": {
        file: "a.zone",
        dnssec: "on",
        steer: { www: { policy: "www", types: ["CNAME"] } },
      },
    },
  });
  site.write("a.zone", zoneText(10));
  const released = earlierProgram(RELEASES["0.3.0"]);
  const at = await startEarlier(released, site);
  const { api, change, handOver } = serverOf(site);
  const put = (name: string) =>
    change("PUT", `/zones/a.test/records/${name}.a.test/A`, { ttl: 60, data: ["192.0.2.8"] });
  const target = (status: string) =>
    until(`the target is ${status}`, async () => {
      return (await api("GET", "/endpoints")).body[0].addresses[0].status === status;
    });
  await put("first");
  await target("down");
  const keys = await ask(at, "a.test", "DNSKEY");

  assert.equal(await handOver(LAUNCHER), "");
  await target("up");
  assert.deepEqual([...web.hosts], ["edge.cdn.test", "www.a.test"]);
  await put("second");
  const written = readFileSync(site.configFile, "utf8");
  site.replace("azimuth.yaml", `${written}later: 1\n`);
  assert.match(await handOver(released), /azimuth\.yaml:\d+: later is unknown/);
  site.replace("azimuth.yaml", written);
  const settings = { allowTransfer: ["192.0.2.1", "+defaults"] };
  await change("POST", "/zones", { zone: "b.test", nameservers: ["ns.test"], settings });
  await change("POST", "/servers/localhost/tsigkeys", { name: "k", algorithm: "hmac-sha256" });
  const catalog = { name: "list.test.", kind: "Consumer", masters: ["127.0.0.1:1"] };
  await change("POST", "/servers/localhost/zones", catalog);
  assert.match(
    await handOver(released),
    /the TSIG keys made by API k .*of zoneDefaults in b\.test.*catalogs made by API list\.test/,
  );
  await change("DELETE", "/zones/list.test");
  site.replace(
    "azimuth.yaml",
    written.replace(
      /^zoneDefaults:\n(?: .*\n)*/m,
      "keys: { k: { secret: QUJDREVGR0hBQkNERUZHSA== } }\n",
    ),
  );
  await change("POST", "/reload");
  assert.equal(await handOver(released), "");
  await change("PUT", "/servers/localhost/zones/b.test.", { account: "changed by 0.3.0" });
  for (const name of ["first", "second"]) {
    assert.deepEqual(await ask(at, `${name}.a.test`), ["192.0.2.8"]);
  }
  assert.deepEqual([keys.length, await ask(at, "a.test", "DNSKEY")], [1, keys]);
});

longTest("a voter and a follower go back to 0.2.0", { skip: skip || skipTls }, async (t) => {
  const { cluster, site, zone, verb } = await openUpdateCluster(t, ["a"]);
  const released = earlierProgram(RELEASES["0.2.0"]);
  for (const name of ["ns1", "ns2", "ns3", "edge"]) cluster.start(name);
  await cluster.until("ns1", (fleet) => isWhole(fleet) && fleet.subscribers?.length === 1);
  const { keys, zones } = sectionsOf("a");
  site.configure({ keys, zones: { "a.example": { ...zones["a.example"], notifyNs: false } } });
  site.write("a.zone", zoneText(10));
  await verb("ns1", "apply azimuth.yaml --yes");
  await until("it is taken", async () => (await zone("ns1").update("new 60 A 192.0.2.8")) === 0);
  const servers = ["ns3", "edge"].map((name) => serverOf(site, stateFolder(cluster, name)));
  const goBack = () => Promise.all(servers.map(({ handOver }) => handOver(released)));
  for (const reason of await goBack()) {
    assert.match(reason, /records changed by UPDATE or API in a\.example\. /);
    assert.match(reason, /notifyNs is unknown/);
  }
  site.configure(sectionsOf("a"));
  site.write("a.zone", zoneText(20, "new 60 A 192.0.2.8"));
  await verb("ns1", "apply azimuth.yaml --yes");
  assert.deepEqual(await goBack(), ["", ""]);
  for (const name of ["ns3", "edge"]) {
    assert.deepEqual([await zone(name).ask("new"), await zone(name).serial()], [["192.0.2.8"], 20]);
  }
});
