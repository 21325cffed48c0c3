// SPDX-License-Identifier: Apache-2.0
/**
 * Every outgoing connection and datagram meets addresses without a route, a closed port and a silent
 * peer, and a working one after them where a list exists. The namespace has only loopback.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { composeMessage, composeQuery } from "../../src/dns/protocol/compose.ts";
import { Opcode, Rcode } from "../../src/dns/protocol/iana.ts";
import { findIcmpObstacle } from "../../src/runtime/dataplane/icmp.ts";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import { printServer } from "../../src/steering/resource/server-address.ts";
import { skipEtcd, startEtcd } from "../support/cluster/etcd.ts";
import {
  countryMmdb,
  createSite,
  httpRequest,
  parseMetrics,
  startProcess,
  untilPasses,
  zoneText,
} from "../support/daemon.ts";
import { ask, framed, openStream, parse } from "../support/daemon-client.ts";
import { skipUnlessLong } from "../support/long.ts";
import { isAlone, netnsReason, runAlone } from "../support/netns.ts";
import { FAILING, listenSilently, serveRecords } from "../support/peers/failing.ts";
import { kubeconfigText, serve } from "../support/steering/sources.ts";

const [PORT, DNSTAP_PORT, CLUSTER_PORT] = [5300, 6000, 5301];
const WAYS = Object.keys(FAILING);
const at = (way: string, port = PORT) => printServer({ host: FAILING[way], port });
const WORKING = `127.0.0.1:${PORT}`;
const LIST = [...WAYS.map((way) => at(way)), WORKING];
const ADDRESS = "198.51.100.7";

/** A mapping with an entry for each way to fail. */
const byWay = (value: (way: string) => unknown, name = (way: string) => way) =>
  Object.fromEntries(WAYS.map((way) => [name(way), value(way)]));
const mapValues = (object: object, value: (entry, key: string) => unknown) =>
  Object.fromEntries(Object.entries(object).map(([key, entry]) => [key, value(entry, key)]));

const SOA = "second.test. 300 SOA ns.test. host.test. 7 3600 600 86400 300";
const ZONE = ["second.test. 300 NS ns.test.", `a.second.test. 300 A ${ADDRESS}`];
const RECORDS = {
  "second.test. SOA": [SOA],
  "second.test. AXFR": [SOA, ...ZONE, SOA],
  "edge.test. A": [`edge.test. 300 A ${ADDRESS}`],
  "a.forward.test. A": [`a.forward.test. 300 A ${ADDRESS}`],
  "_web._tcp.edge.test. SRV": ["_web._tcp.edge.test. 300 SRV 0 1 80 edge.test."],
  // The parent's server fails over IPv4, and works over IPv6.
  "zone. NS": ["zone. 300 NS ns.zone."],
  "ns.zone. A": [`ns.zone. 300 A ${FAILING.unrouted4}`],
  "ns.zone. AAAA": ["ns.zone. 300 AAAA ::1"],
  // Host names in URLs. The system's resolver gives these.
  "some.test. A": [FAILING.unrouted4, FAILING.closed, "127.0.0.1"].map(
    (a) => `some.test. 9 A ${a}`,
  ),
  "some.test. AAAA": [`some.test. 9 AAAA ${FAILING.unrouted6}`],
  "none.test. A": [FAILING.unrouted4, FAILING.closed].map((a) => `none.test. 9 A ${a}`),
  "none.test. AAAA": [`none.test. 9 AAAA ${FAILING.unrouted6}`],
};

const PEMS = { member: makeSelfSigned(["member"]), other: makeSelfSigned(["other"]) };
const IDENTITY = { certificate: "own.pem", key: "own.key", ca: "ca.pem" };

/** A server has only one dnstap receiver, collector and provider, so each server tries another way. */
async function start(t: TestContext, way: string, { node = {}, ...sections }, files = {}) {
  const oidc = { issuer: `https://${at(way)}`, clientId: "a", secretFile: "secret", ca: "ca.pem" };
  const site = createSite(t, {
    node: {
      log: { level: "info" },
      dnstap: { address: at(way, DNSTAP_PORT), sample: 1 },
      otlp: { url: `http://${at(way)}`, intervalSecs: 3 },
      apiAccess: {
        ...{ loopbackRole: "read", publicUrl: "http://localhost" },
        oidc: { ...oidc, groups: { all: "read" } },
        tokens: { test: { role: "admin", file: "secret" } },
      },
      ...node,
    },
    ...sections,
  });
  const { certificate, key } = PEMS[node.name] ?? PEMS.other;
  const ca = PEMS.member.certificate + PEMS.other.certificate;
  const own = { secret: "secret", "own.pem": certificate, "own.key": key, "ca.pem": ca };
  for (const [name, content] of Object.entries({ ...own, ...files })) site.write(name, content);

  const server = await startProcess(site);
  const api = (path: string, method = "GET") =>
    httpRequest(`http://localhost${path}`, method, site.socket);
  const metrics = async () => parseMetrics((await api("/metrics")).text);

  const isHarmed = async (): Promise<boolean> => {
    if (server.child.exitCode !== null) return true;
    const harms = [...(await metrics())].filter(([name]) => /thread_restarts|unhandled/.test(name));
    assert.ok(harms.length > 1);
    return harms.some(([, count]) => count > 0);
  };
  /** Waits for a result, but fails at once if a thread has ended instead. */
  const sees = async (what: string, check: () => unknown): Promise<void> => {
    const checkOrHarm = async () => {
      try {
        await check();
      } catch (error) {
        if (await isHarmed()) return;
        // Each look costs a whole page of metrics.
        await pause(1000);
        throw error;
      }
    };
    await untilPasses(what, checkOrHarm);
    assert.equal(await isHarmed(), false, server.stderr());
  };
  const seesOwnFailures = async (): Promise<void> => {
    const signIn = await httpRequest(`${server.url}/sign-in/oidc`);
    assert.deepEqual([signIn.status, /is unreachable: \w/.test(signIn.text)], [503, true]);
    await sees("an export has failed", async () => {
      assert.ok((await metrics()).get('azimuth_otlp_requests_total{result="failed"}'));
    });
  };
  return { ...server, api, metrics, sees, seesOwnFailures };
}

const PROBES = {
  ...Object.fromEntries(["http", "https", "tls", "grpc", "grpcs"].map((kind) => [kind, { kind }])),
  tcp: { kind: "tcp", send: "a", expect: "b" },
  udp: { kind: "udp", send: "a", expect: "b" },
  dns: { kind: "dns", query: { name: "edge.test" } },
  stream: { kind: "dns", query: { name: "edge.test", tcp: true } },
};

function buildSteering(listUrl: string) {
  const timing = { intervalMs: 3000, timeoutMs: 300 };
  const ping = findIcmpObstacle() === null && { ping: { kind: "icmp", ...timing } };
  const probes = {
    ...mapValues(PROBES, (probe) => ({ ...probe, port: PORT, ...timing })),
    ...ping,
  };
  const load = { load: "cpu", port: PORT, ...timing };
  const loads = { plain: load, secure: { ...load, tls: true, ca: "ca.pem" } };
  const endpoints = byWay((way) => ({
    pop: "fra",
    [way === "unrouted6" ? "v6" : "v4"]: FAILING[way],
  }));

  const ofKind = (kind: string, fields: (way: string) => object) =>
    byWay(
      (way) => ({ [kind]: { ...fields(way), timeoutSecs: 1 } }),
      (way) => `${kind}-${way}`,
    );
  const sources = {
    ...ofKind("url", (way) => ({ address: `https://${at(way)}`, ca: "ca.pem" })),
    ...ofKind("consul", (way) => ({ address: `http://${at(way)}`, service: "web" })),
    ...ofKind("kubernetes", (way) => ({ kubeconfig: `${way}.kube`, service: "web" })),
    none: { url: { address: `https://none.test:${PORT}`, ca: "ca.pem" } },
    works: { url: { address: listUrl.replace("127.0.0.1", "some.test") } },
    srv: { srv: { name: "_web._tcp.edge.test" } },
  };

  return {
    allowAddresses: ["198.51.100.0/24"],
    pops: { fra: { latitude: 50, longitude: 8 } },
    probes,
    loads,
    sources: mapValues(sources, (source) => ({ ...source, pop: "fra" })),
    pools: {
      ...mapValues(probes, (_, id) => ({ probes: [id], endpoints })),
      ...mapValues(loads, (_, id) => ({ load: id, endpoints })),
      listed: { discover: Object.keys(sources) },
      named: { endpoints: { edge: { pop: "fra", host: "edge.test" } } },
    },
    maps: byWay((way) => ({ country: `${way}.mmdb`, default: "EU" })),
    policies: { named: { pool: "named", map: "closed" } },
  };
}

function buildZones() {
  const tls = { hostname: "ns.test", ca: "ca.pem" };
  const secondaries = byWay((way) => ({ addresses: [at(way), WORKING] }));
  return {
    remotes: {
      ...secondaries,
      all: { addresses: LIST },
      secure: { addresses: LIST.slice(0, -1), tls },
      // This machine does not have the source address.
      unbound: { addresses: [at("closed")], source: "198.51.100.99" },
    },
    signing: { listed: { parents: LIST, providers: LIST } },
    zones: {
      "own.test": { file: "own.zone", steer: { www: "named" }, notify: ["secure", "unbound"] },
      "ns.test": { file: "ns.zone", notifyNs: { port: PORT } },
      ...byWay(
        (way) => ({ file: "zone", notify: [way] }),
        (way) => `${way}.test`,
      ),
      "second.test": {
        primaries: ["secure", "unbound", "all"],
        allowUpdateForwarding: ["127.0.0.1"],
      },
      "forward.test": { forward: LIST },
      "listed.test": { file: "zone", dnssec: "listed" },
      "child.zone": { file: "zone", dnssec: "on" },
    },
  };
}

async function sweepSingleServer(t: TestContext, requests: ReadonlySet<string>): Promise<void> {
  const listUrl = await serve(t, (_, response) => response.end(`[{"targets":["${ADDRESS}"]}]`));
  const database = countryMmdb({ "198.51.100.0/24": "DE" });
  const cluster = (way: string) => ({
    server: `https://${at(way)}`,
    "certificate-authority": "ca.pem",
  });
  const databases = byWay((way) => ({
    file: `${way}.mmdb`,
    url: `https://${at(way)}`,
    ca: "ca.pem",
  }));
  // A silent server has 30 seconds, and the other downloads would wait. download.test.ts has one.
  delete databases.silent;

  const server = await start(
    t,
    "silent",
    {
      node: {
        resolvers: LIST,
        webhooks: byWay((way) => ({ url: `http://${at(way)}`, kinds: ["endpoint", "zone"] })),
        databases,
      },
      ...buildSteering(listUrl),
      ...buildZones(),
    },
    {
      zone: zoneText(1),
      "own.zone": zoneText(1, "alias ALIAS edge.test."),
      "ns.zone": zoneText(1, "@ NS some.test."),
      ...byWay(
        () => database,
        (way) => `${way}.mmdb`,
      ),
      ...byWay(
        (way) => kubeconfigText(cluster(way)),
        (way) => `${way}.kube`,
      ),
    },
  );
  const { api, sees } = server;
  const ownFailures = server.seesOwnFailures();
  // It is awaited at the end.
  ownFailures.catch(() => {});

  for (const name of ["alias.own.test", "www.own.test", "a.forward.test", "a.second.test"]) {
    await sees(`${name} is answered`, async () =>
      assert.deepEqual(await ask(server.v4, name), [ADDRESS]),
    );
  }

  const stream = await openStream(server.v4);
  const query = parse(composeQuery({ name: "second.test.", type: "SOA" }));
  stream.socket.write(framed(composeMessage({ ...query, opcode: Opcode.UPDATE })));
  const [reply] = await stream.got(1).finally(() => stream.socket.destroy());
  assert.equal(reply!.rcode, Rcode.NOERROR);

  const notified = [...WAYS, "ns"].map((label) => `${label}.test. NOTIFY`);
  const wanted = [...notified, "second.test. UPDATE", "listed.test. DS", "child.zone. DS"];
  await sees("the working peer is reached", () => {
    assert.deepEqual(
      wanted.filter((request) => !requests.has(request)),
      [],
    );
  });

  await sees("each source has a result", async () => {
    for (const { source, status } of (await api("/api/v1/sources")).body)
      assert.equal(status, ["works", "srv"].includes(source) ? "ok" : "failing", source);
  });
  await sees("each probe and load has a result", async () => {
    const { body } = await api("/api/v1/endpoints");
    for (const { endpoint, pool, addresses, load } of body) {
      if (pool in PROBES)
        assert.match(addresses[0].reason, /unreachable|refused|no answer|route|closed/, endpoint);
      if (["plain", "secure"].includes(pool))
        assert.match(load.reason, /unreachable|refused|no answer/, endpoint);
    }
    assert.ok(body.length > WAYS.length * Object.keys(PROBES).length);
  });
  await sees("each webhook has failed", async () => {
    const metrics = await server.metrics();
    for (const way of WAYS)
      assert.ok(
        metrics.get(`azimuth_webhook_requests_total{webhook="${way}",result="failed"}`),
        way,
      );
  });

  for (const way of Object.keys(databases)) {
    await sees(`the download from ${way} has failed`, async () => {
      const { text } = await api(`/api/v1/databases/${way}/update`, "POST");
      assert.match(text, /ENETUNREACH|EADDRNOTAVAIL|connection was refused/);
    });
  }
  await ownFailures;
}

/** The follower tries its relays first, and so meets every failure before the member. */
async function sweepEtcdAndFollower(t: TestContext): Promise<void> {
  const etcd = await startEtcd(t);
  const listen = `127.0.0.1:${CLUSTER_PORT}`;
  const endpoints = [...WAYS.map((way) => `http://${at(way)}`), etcd.url];
  const [member, follower] = await Promise.all([
    start(t, "unrouted4", {
      node: { name: "member", cluster: { etcd: { endpoints }, listen, ...IDENTITY } },
    }),
    start(t, "unrouted6", {
      node: {
        name: "other",
        cluster: { relays: byWay((way) => at(way)), follow: { member: listen }, ...IDENTITY },
      },
    }),
  ]);

  await member.sees("etcd is reached", async () => {
    const { trouble, members } = (await member.api("/api/v1/fleet")).body;
    assert.deepEqual([trouble, members.length], ["", 1]);
  });
  await follower.sees("the member is followed", async () => {
    assert.equal((await follower.api("/api/v1/fleet")).body.following.server, "member");
  });
  await Promise.all([member.seesOwnFailures(), follower.seesOwnFailures()]);
}

async function sweepVoter(t: TestContext): Promise<void> {
  const connections = await listenSilently(t, CLUSTER_PORT + 1);
  const servers = {
    member: `127.0.0.1:${CLUSTER_PORT + 1}`,
    ...byWay((way) => at(way, CLUSTER_PORT + 1)),
  };
  const voter = await start(t, "closed", {
    node: { name: "member", cluster: { servers, ...IDENTITY } },
  });
  await voter.sees("the silent voter is called again", () => assert.ok(connections.length > 1));
  await voter.seesOwnFailures();
}

if (!isAlone) {
  test("an error of the network ends no thread, and the next address is used", {
    skip: netnsReason(),
  }, async (t) => {
    const { code, text } = await runAlone(t, import.meta.filename, []);
    assert.equal(code, 0, text);
  });
} else {
  test("all outgoing traffic", { concurrency: true }, async (t) => {
    await listenSilently(t, PORT);
    const dnstap = await listenSilently(t, DNSTAP_PORT);
    const working = [
      ["127.0.0.1", PORT],
      ["127.0.0.1", 53],
      ["::1", 53],
    ].map(([host, port]) => ({ host, port }));
    const requests = await serveRecords(t, working, RECORDS);

    await Promise.all([
      t.test("a single server", (t) => sweepSingleServer(t, requests)),
      t.test(
        "a member with etcd, and its follower",
        { skip: skipUnlessLong || skipEtcd },
        sweepEtcdAndFollower,
      ),
      t.test("a voter", { skip: skipUnlessLong }, sweepVoter),
    ]);
    assert.ok(
      dnstap.some((socket) => socket.destroyed),
      "a silent dnstap receiver is given up",
    );
  });
}
