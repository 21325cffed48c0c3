// SPDX-License-Identifier: Apache-2.0
/**
 * Endpoints by host name, with real parts: unbound resolves the names of a provider, whose zone is on a
 * second server; HTTPS servers on loopback stand for its machines.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { type TestContext, test } from "node:test";
import type { TLSSocket } from "node:tls";
import { newAuthority, type Pem, skipTls } from "../../support/certificates.ts";
import {
  createSite,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { askSigned, dsOf, keysOf, validate } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator } from "../../support/dnssec/validators.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const [LB, OWN] = ["lb.cdn.test", "own.test"];
const [FIRST, MOVED] = [
  ["127.0.1.1", "127.0.1.2", "127.0.1.3", "127.0.1.4"],
  ["127.0.1.4", "127.0.1.5", "127.0.1.6", "127.0.1.7"],
];
const OWN_ADDRESS = "127.0.2.1";
const CLIENTS = Array.from({ length: 400 }, (_, i) => `85.${100 + (i >> 8)}.${i & 255}.0`);
const TTL_SECS = 5;

/** The zone of the provider, behind a validating unbound. */
async function startProvider(t: TestContext, port: number) {
  const site = createSite(t, {
    zones: { "cdn.test": { file: "zone", dnssec: "on" } },
    node: { resolvers: [`127.0.0.1:${await freePort()}`] },
  });
  let serial = 0;
  const publish = (addresses: readonly string[]): void => {
    serial += 1;
    const lines = [
      `lb ${TTL_SECS} CNAME pool`,
      ...addresses.map((one) => `pool ${TTL_SECS} A ${one}`),
    ];
    site.replace(
      "zone",
      zoneText(serial, ...lines, "inner A 10.1.1.1", `_web._tcp SRV 1 5 ${port} lb`),
    );
  };
  publish(FIRST);
  const { v4 } = await startTestDaemon(site);
  const key = await until(
    "the zone has a key",
    async () => (await keysOf(v4, "cdn.test"))[0] ?? null,
  );
  const settings = {
    zones: { "cdn.test": [v4.port] },
    anchor: { zone: "cdn.test", ds: dsOf("cdn.test", key) },
  };
  const startResolver = async () => {
    const resolver = await startValidator("unbound", site.folder, settings);
    site.atEnd(resolver.stop);
    return resolver;
  };
  return { publish, startResolver };
}

/** Machines that pass only requests with their own name as Host and SNI. Gives the set of failing ones. */
async function startMachines(t: TestContext, port: number, pems: ReadonlyMap<string, Pem>) {
  const failing = new Set<string>();
  for (const address of new Set([...FIRST, ...MOVED, OWN_ADDRESS])) {
    const name = address === OWN_ADDRESS ? OWN : LB;
    const { certificate: cert, key } = pems.get(name)!;
    const server = createServer({ cert, key }, ({ headers, socket }, response) => {
      const isNamed = headers.host === name && (socket as TLSSocket).servername === name;
      response.writeHead(!isNamed ? 421 : failing.has(address) ? 503 : 200).end();
    });
    await once(server.listen(port, address), "listening");
    t.after(() => server.close().closeAllConnections());
  }
  return failing;
}

/** Builds a configuration whose endpoints come from host names, targets and SRV records. */
function sections(resolverPort: number, port: number) {
  const policy = { order: "weight", slowStartSecs: 0 };
  return {
    node: { resolvers: [`127.0.0.1:${resolverPort}`] },
    allowAddresses: ["127.0.1.0/24"],
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    probes: {
      web: {
        kind: "https",
        port,
        host: OWN,
        ca: "ca.pem",
        intervalMs: 1000,
        timeoutMs: 20_000,
        retries: 0,
        rise: 1,
      },
    },
    sources: {
      dns: { srv: { name: "_web._tcp.cdn.test", pattern: "{pop}.cdn.test" }, pops: { lb: "fra" } },
    },
    pools: {
      listed: { probes: ["web"], discover: ["dns"] },
      mixed: {
        probes: ["web"],
        endpoints: {
          own: { pop: "fra", v4: OWN_ADDRESS, weight: 1 },
          cdn: { pop: "fra", host: LB, weight: 1, records: { TXT: "cdn" } },
        },
      },
      named: {
        probes: ["web"],
        endpoints: {
          cdn: { pop: "fra", target: LB, probe: { host: LB } },
          inner: { pop: "fra", target: "inner.cdn.test", weight: 0 },
        },
      },
    },
    policies: {
      listed: { pool: "listed", picker: "all", ...policy },
      mixed: { pool: "mixed", ...policy },
      named: { pool: "named", ...policy },
    },
    zones: {
      [OWN]: {
        file: "zone",
        dnssec: "on",
        steer: { "@": "mixed", listed: "listed", static: { policy: "named", types: ["CNAME"] } },
      },
    },
  };
}

const dataOf = async ({ v4 }: TestDaemon, name: string, type: string, client = CLIENTS[0]) =>
  (await askSigned(v4, name, type, client))!.answers
    .filter((one) => one.type === type)
    .map(({ data }) => data as string);

async function spread(server: TestDaemon): Promise<string[]> {
  const given: string[] = [];
  for (const client of CLIENTS) given.push((await dataOf(server, OWN, "A", client))[0]!);
  return given;
}

/** Waits until the clients get exactly these addresses of the provider, which then has half of them. */
async function untilServed(server: TestDaemon, addresses: readonly string[]): Promise<string[]> {
  await until("the probes have passed", async () => {
    const { body } = await server.api("/api/v1/endpoints");
    const up = body.filter((one) => one.memberOf === "mixed/cdn" && one.status === "up");
    return up.map((one) => one.endpoint.split("@")[1]).join() === addresses.join();
  });
  const given = await until(`${addresses} are served`, async () => {
    const all = await spread(server);
    // The plans may have changed in the middle of it.
    if (all.join() !== (await spread(server)).join()) return false;
    return [...new Set(all)].sort().join() === [...addresses, OWN_ADDRESS].join() && all;
  });
  const own = given.filter((one) => one === OWN_ADDRESS).length;
  assert.ok(Math.abs(own / CLIENTS.length - 0.5) < 0.08, `${own} of ${CLIENTS.length}`);
  return given;
}

async function checkInterfaces(site: Site, server: TestDaemon, client: string): Promise<void> {
  const run = async (...args: readonly string[]): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...args);
    assert.equal(code, 0, out + err);
    return out;
  };
  const member = `mixed/cdn@${FIRST[0]}`;
  assert.ok(
    (await run("explain", OWN, "A", "--subnet", `${client}/24`)).includes(
      "shares the weight 1 of mixed/cdn",
    ),
  );
  assert.ok((await run("endpoints", "mixed/cdn")).includes(member));
  assert.match(await run("what-if", site.configFile), /no client moves/i);
  const up = `azimuth_endpoint_up{endpoint="${member}",pool="mixed",pop="fra"}`;
  await until("the member has a metric", async () => (await server.metrics()).get(up) === 1);
  await run("endpoint", "add", "mixed/more", "pop=fra", "weight=0", `host=${LB}`);
  await run("drain", `mixed/more@${FIRST[0]}`);
  await run("export", site.path("exported"));
  const exported = readFileSync(site.path("exported/azimuth.yaml"), "utf8");
  assert.ok(/more:[^}]*host: lb/.test(exported) && !exported.includes("@127"), exported);
  await run("endpoint", "remove", "mixed/more");
}

test("a host and a target follow their name, across a dead resolver and a restart", {
  skip: noValidators || skipTls,
}, async (t) => {
  const [port, { ca, servers }] = [await freePort(), newAuthority([LB, OWN])];
  const provider = await startProvider(t, port);
  let resolver = await provider.startResolver();
  const failing = await startMachines(t, port, servers);
  const site = createSite(t, sections(resolver.port, port));
  site.write("ca.pem", ca);
  site.write("zone", zoneText(1, "@ HTTPS 1 . ipv4hint=auto"));
  let server = await startTestDaemon(site);
  const untilTarget = (name: string) =>
    until(
      `the CNAME is ${name}`,
      async () => (await dataOf(server, `static.${OWN}`, "CNAME"))[0] === name,
    );

  const before = await untilServed(server, FIRST);
  const client = CLIENTS[before.indexOf(FIRST[0]!)];
  const keys = await keysOf(server.v4, OWN);
  assert.equal(validate(await askSigned(server.v4, OWN, "A", client), keys), null);
  const [https] = (await dataOf(server, OWN, "UNKNOWN_65", client)) as unknown as Buffer[];
  assert.equal(https!.subarray(-4).join("."), FIRST[0]);
  const redirect = await server.api(`/api/v1/redirect?name=${OWN}&client=${client}`);
  assert.equal(redirect.headers.location, `https://${LB}/`);
  await untilTarget(LB);
  await until(
    "the SRV target is served",
    async () => (await dataOf(server, `listed.${OWN}`, "A")).sort().join() === FIRST.join(),
  );
  await checkInterfaces(site, server, client!);
  const { out } = await runVerb(site, "endpoints", "--all");
  assert.match(out, /mixed\/cdn +fra +up +lb\.cdn\.test\.\n *mixed\/cdn@127\.0\.1\.1 +fra +up/);
  assert.match(out, /named\/inner +fra +up .* only addresses that `allowAddresses` does not allow/);
  assert.match(
    (await server.api("/api/v1/status")).text,
    /named\/inner is in service without probes/,
  );

  failing.add(FIRST[0]!);
  const after = await untilServed(server, FIRST.slice(1));
  const crossed = after.filter((one, i) => (one === OWN_ADDRESS) !== (before[i] === OWN_ADDRESS));
  t.diagnostic(
    `one of four addresses down: ${crossed.length} of ${CLIENTS.length} clients changed the endpoint`,
  );
  for (const address of FIRST) failing.add(address);
  await untilTarget("inner.cdn.test");
  failing.clear();
  await untilServed(server, FIRST);

  assert.equal((await runVerb(site, "drain", "mixed/cdn")).code, 0);
  const changedAt = performance.now();
  provider.publish(MOVED);
  await until("a new address is served", async () =>
    (await dataOf(server, `listed.${OWN}`, "A")).includes(MOVED[1]!),
  );
  t.diagnostic(
    `from the change of the target (TTL ${TTL_SECS} s) to the answer: ${((performance.now() - changedAt) / 1000).toFixed(1)} s`,
  );
  await until("the new addresses are drained too", async () => {
    const { body } = await server.api("/api/v1/endpoints");
    return body.some(
      (one) => one.endpoint === `mixed/cdn@${MOVED[1]}` && one.status === "draining",
    );
  });
  assert.deepEqual([...new Set(await spread(server))], [OWN_ADDRESS]);
  assert.equal((await runVerb(site, "undrain", "mixed/cdn")).code, 0);
  const moved = await untilServed(server, MOVED);
  assert.deepEqual(
    moved.map((one) => one === OWN_ADDRESS),
    before.map((one) => one === OWN_ADDRESS),
  );

  await resolver.stop();
  await server.stop();
  server = await startTestDaemon(site);
  await until("the failure is reported", async () =>
    /it did not answer/.test((await server.api("/api/v1/status")).text),
  );
  await untilServed(server, MOVED);
  await untilTarget(LB);

  provider.publish(FIRST);
  resolver = await provider.startResolver();
  site.configure(sections(resolver.port, port));
  await untilServed(server, FIRST);
});
