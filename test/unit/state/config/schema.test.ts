// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { limits } from "../../../../src/base/layout/limits.ts";
import { fileFields, nodeFields, zoneFolderFields } from "../../../../src/state/config/schema.ts";
import { sections } from "../../../../src/steering/resource/schema/schema.ts";

test("a node without options is a node with defaults", () => {
  assert.deepEqual(nodeFields.parse({}), {
    listen: ["127.0.0.1:53", "[::1]:53"],
    workers: 0,
    kernel: "auto",
    pump: "auto",
    streamWorkers: 1,
    keepPriorities: false,
    requireForce: true,
    resolvers: [],
    signing: { variantsMax: 1_000_000 },
    state: "./state",
    api: "127.0.0.1:8443",
    apiAccess: {
      clients: {},
      loopbackRole: "none",
      names: [],
      requestsPerSecond: 100,
      tokens: {},
    },
    databases: {},
    controls: [],
    cluster: {
      etcd: { endpoints: [], prefix: "/azimuth" },
      ...{ follow: {}, relays: {} },
      profile: "wan",
      rollout: {
        ...{ stages: [5, 30, 100], stageSecs: 600, successMinRatio: 0.9995 },
        ...{ latencyMaxRatio: 1.5, servfailMaxRatio: 0.005, loadMaxRatio: 1 },
      },
      servers: {},
      verdicts: "majority",
    },
    anycast: {
      ...{ api: "127.0.0.1:50051", socket: "/run/bird/bird.ctl", protocols: [], prefixes: [] },
      ...{ downSecs: 3, upSecs: 10, keepAnnounced: 1, sites: {} },
    },
    udpPayloadSizeMax: 1232,
    udp: { bufferKiB: 4096, pin: false, spread: "hash", busyPollMicros: 0, spinMicros: 0 },
    tls: { listen: [], listenHttps: [], httpsPath: "/dns-query" },
    proxy: { listen: [], listenTls: [], listenHttps: [], allow: [] },
    xdp: { interfaces: [], mode: "native" },
    log: { level: "info" },
    limits: {
      tableMiB: 1024,
      xdpPlanMiB: 32,
      tcpConnections: 1000,
      tcpConnectionsPerClient: 50,
      tcpConnectionsPerPrefix: 200,
      tcpPrefixV4: 24,
      tcpPrefixV6: 48,
      tcpQueueKiB: 128,
      tcpInFlight: 16,
      tcpIdleSecs: 10,
      tcpTotalSecs: 600,
    },
    identity: { version: "azimuth" },
    cookies: { enabled: true, demand: false, secrets: [] },
    privateSubnetsFrom: [],
    rateLimit: {
      largeAnswersPerSecond: 200,
      ...{ mode: "off", answersPerSecond: 50, answersAtOnce: 125, slip: 1, allow: [] },
      ...{ requestMode: "off", requestsPerAddress: 5, requestsPerNetwork: 50 },
      requestAction: "truncate",
      ...{ streamMode: "off", streamMicrosPerSecond: 5000, streamMicrosAtOnce: 50_000 },
    },
    overload: {
      priority: true,
      learnSecs: 3600,
      forgetSecs: 604_800,
      networksMax: 20_000,
      regular: [],
      xdpQueriesPerSecond: 0,
    },
    extendedErrors: true,
    historyMiB: 256,
    watch: true,
    webhooks: {},
    dnstap: { sample: 100 },
    otlp: { intervalSecs: 15, sample: 0 },
  });
});

test("the maximum table size is the most that the layout can address", () => {
  const tableMiB = (value: number) => nodeFields.safeParse({ limits: { tableMiB: value } }).success;
  const most = Math.floor(limits.TABLE_SIZE_MAX.value / 2 ** 20);
  assert.ok(tableMiB(most));
  assert.ok(!tableMiB(most + 1));
});

test("the API is off or on an address", () => {
  const accepts = (api: string) => nodeFields.safeParse({ api }).success;
  assert.ok(accepts("off"));
  assert.ok(accepts("[::1]:0"));
  assert.ok(accepts("192.0.2.1:80"));
  assert.ok(!accepts("192.0.2.1"));
  assert.ok(!accepts("on"));
});

test("the file has a place for every section", () => {
  for (const name of Object.keys(sections)) assert.ok(name in fileFields.shape, name);
  assert.ok(fileFields.safeParse({}).success);
  assert.ok(!fileFields.safeParse({ pool: {} }).success);
});

test("a zone folder has only the keys folder and glob", () => {
  assert.deepEqual(Object.keys(zoneFolderFields.shape), ["folder", "glob"]);
});
