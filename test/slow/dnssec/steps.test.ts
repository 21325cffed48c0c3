// SPDX-License-Identifier: Apache-2.0
/** What holds up the steps of keys on a real server, and when it makes no key. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { globSync, readFileSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { keyScope, readKeyRow } from "../../../src/state/store/key-rows.ts";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../src/state/store/writer.ts";
import { createSite, type Site, startTestDaemon, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { at, keysApi, QUICK, quickZone } from "../../support/dnssec/rollovers.ts";
import { longTest } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";

const APEX = "child.test";
const FAST = { ...QUICK, dnskeyTtlSecs: 1, marginSecs: 0 };
const FOREIGN_DS = `child DS 4711 13 2 ${"AB".repeat(32)}`;
const keyFiles = (site: Site): string[] => globSync(site.path("state/dnssec/*/*.pem"));
const remoteAt = (port: number) => ({ addresses: [`127.0.0.1:${port}`] });
const keysAt = (port: number, apex = APEX) => ask(at(port), `${apex}.`, "DNSKEY");
const untilSigned = (port: number, apex = APEX) =>
  until(`${apex} is signed`, async () => {
    const keys = await keysAt(port, apex);
    return keys.length > 0 && keys;
  });

/** A server of one zone, which is not signed by it. */
async function startOther(t: TestContext, apex: string, ...lines: readonly string[]) {
  const site = createSite(t, { zones: { [apex]: { file: "zone" } } });
  site.write("zone", quickZone(...lines));
  const server = await startTestDaemon(site);
  return { ...server, address: `127.0.0.1:${server.v4.port}` };
}

function childSite(t: TestContext, policy: object, zone: object = {}, more: object = {}): Site {
  const zones = { [APEX]: { file: "zone", dnssec: "quick", ...zone } };
  const site = createSite(t, { signing: { quick: { ...FAST, ...policy } }, zones, ...more });
  site.write("zone", quickZone());
  return site;
}

test("no key is made while the parent has the DS of another one", async (t) => {
  const parent = await startOther(t, "test", "child NS ns1", FOREIGN_DS);
  const site = childSite(t, { parents: [parent.address] });
  const { api, v4 } = await startTestDaemon(site);
  await until("the DS is named", async () =>
    (await api(`/api/v1/zones/${APEX}/dnssec`)).text.includes("DS for key 4711"),
  );
  assert.deepEqual(keyFiles(site), []);
  const path = `/api/v1/zones/test/records/${APEX}/DS`;
  await parent.api(path, "DELETE");
  await untilSigned(v4.port);
  await keysApi(api, APEX).reach("awaiting-ds");
  await parent.api(path, "PUT", { ttl: 1, data: [FOREIGN_DS.slice("child DS ".length)] });
  const refusal = await api(`/api/v1/zones/${APEX}/dnssec/roll`, "POST", { key: "ksk" });
  assert.deepEqual([refusal.status, keyFiles(site).length], [422, 1]);
});

longTest("many zones wait for a silent parent, which gets few queries", async (t) => {
  const silent = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => silent.close());
  await once(silent, "listening");
  let questions = 0;
  silent.on("message", () => questions++);
  const count = Number(process.env["DNSSEC_ZONES"] ?? 600);
  const apexes = Array.from({ length: count }, (_, i) => `z${i}.test`);
  const site = createSite(t, {
    signing: { far: { parents: [`127.0.0.1:${silent.address().port}`] } },
    zones: Object.fromEntries(apexes.map((apex) => [apex, { file: "zone", dnssec: "far" }])),
  });
  site.write("zone", quickZone());
  const { api } = await startTestDaemon(site);
  for (const apex of apexes.toReversed())
    await until(`${apex} waits`, async () =>
      (await api(`/api/v1/zones/${apex}/dnssec`)).text.includes("confirm no-ds"),
    );
  assert.deepEqual(keyFiles(site), []);
  assert.ok(questions > 0 && questions < count, `${questions} questions`);
});

test("a step waits for secondaries and other providers", async (t) => {
  const provider = await startOther(t, APEX);
  // It has the zone, with a serial that never changes.
  const stuck = await startOther(t, APEX);
  const remotes = { stuck: remoteAt(stuck.v4.port), dead: remoteAt(await freePort()) };
  const policy = { providers: [provider.address] };
  const site = childSite(t, policy, { notify: ["stuck", "dead"] }, { remotes });
  const { api, v4 } = await startTestDaemon(site);
  const zone = keysApi(api, APEX);
  await zone.heldBy(/dead: .*does not answer.*stuck: .*another serial.*has to publish the DNSKEY/);
  const dismiss = (server: string) => api("/api/v1/dnssec/absent", "POST", { server });
  assert.equal((await dismiss("nobody")).status, 422);
  for (const name of ["dead", "stuck"]) assert.equal((await dismiss(name)).status, 200);
  await zone.heldBy(/^stuck: /);
  await stuck.stop();
  assert.equal((await zone.heldBy(/^127[^,]*has to publish/)).phase, "signing");
  const data = await keysAt(v4.port);
  await provider.api(`/api/v1/zones/${APEX}/records/${APEX}/DNSKEY`, "PUT", { ttl: 1, data });
  await zone.reach("awaiting-ds");
});

test("a step continues once the secondary has transferred it", async (t) => {
  const port = await freePort();
  const sections = { remotes: { second: remoteAt(port) } };
  const site = childSite(t, {}, { notify: ["second"], allowTransfer: ["127.0.0.1"] }, sections);
  const primary = await startTestDaemon(site);
  await keysApi(primary.api, APEX).heldBy(/second: /);
  const secondary = createSite(t, {
    node: { listen: [`127.0.0.1:${port}`] },
    remotes: { first: remoteAt(primary.v4.port) },
    zones: { [APEX]: { primaries: ["first"] } },
  });
  await startTestDaemon(secondary);
  await keysApi(primary.api, APEX).reach("awaiting-ds");
});

test("a damaged row is never overwritten, and a lost one is made from the key files", async (t) => {
  const site = childSite(t, { zskDays: 30 });
  let server = await startTestDaemon(site);
  const keys = await untilSigned(server.v4.port);
  await keysApi(server.api, APEX).reach("awaiting-ds");
  await server.stop();
  const row = { scope: keyScope(`${APEX}.`), key: "state" };
  const reader = openStoreReader(site.path("state"));
  t.after(reader.close);
  const put = (value: Uint8Array | null): void => {
    const writer = openStoreWriter(site.path("state"), true);
    const writes = [{ kind: "put", ...row, value } as const];
    writer.apply([{ base: reader.head().version, reads: [], writes }], 0);
    writer.close();
  };
  const later = new TextEncoder().encode('{"format":2}');
  put(later);
  server = await startTestDaemon(site);
  const refusal = await server.api(`/api/v1/zones/${APEX}/dnssec/confirm`, "POST", { ds: "gone" });
  assert.match(refusal.text, /later version/);
  await server.stop();
  assert.deepEqual(reader.get(row)!.value, later);

  const copy = site.path(`state/dnssec/${APEX}/state.json`);
  for (const hasCopy of [true, false]) {
    const { step } = JSON.parse(readFileSync(copy, "utf8"));
    if (!hasCopy) rmSync(copy);
    put(null);
    server = await startTestDaemon(site);
    const { state } = await until("there is a row", () => readKeyRow(reader, `${APEX}.`));
    assert.ok("step" in state && state.step > step);
    await keysApi(server.api, APEX).reach("awaiting-ds");
    assert.deepEqual([await keysAt(server.v4.port), keyFiles(site).length], [keys, 2]);
    await server.stop();
  }
});

test("a zone that is deleted and added again keeps its key; after off it gets a new one", async (t) => {
  const site = createSite(t, { signing: { quick: FAST }, zones: {} });
  const { api, v4 } = await startTestDaemon(site);
  const change = async (path: string, method: string, document?: object): Promise<void> => {
    const { status, text } = await api(`/api/v1/zones${path}`, method, document);
    assert.ok(status < 300, text);
  };
  const serial = async () => Number((await ask(at(v4.port), `${APEX}.`, "SOA"))[0]!.split(" ")[2]);
  const text = quickZone();
  const set = (dnssec: string) => change(`/${APEX}/settings`, "POST", { settings: { dnssec } });
  await change("", "POST", { zone: APEX, text, settings: { dnssec: "quick" } });
  const keys = await untilSigned(v4.port);
  await change(`/${APEX}`, "DELETE");
  await change("", "POST", { zone: APEX, text });
  assert.deepEqual(await untilSigned(v4.port), keys);
  const zone = keysApi(api, APEX);
  await zone.reach("awaiting-ds");
  await set("off");
  await zone.heldBy(/parent cannot be observed/);
  const signed = await serial();
  await zone.confirm("gone");
  await until("it is not signed", async () => (await keysAt(v4.port)).length === 0);
  const unsigned = await serial();
  await set("quick");
  assert.notDeepEqual(await untilSigned(v4.port), keys);
  assert.ok(signed < unsigned && unsigned < (await serial()));
});

test("a zone whose key is lost for good gets a new one only after signing is turned off", async (t) => {
  const site = childSite(t, {});
  const set = (dnssec: string): void =>
    site.configure({ signing: { quick: FAST }, zones: { [APEX]: { file: "zone", dnssec } } });
  const { api, v4 } = await startTestDaemon(site);
  const zone = keysApi(api, APEX);
  await zone.reach("awaiting-ds");
  const keys = await keysAt(v4.port);
  rmSync(keyFiles(site)[0]!);
  const refusal = await api(`/api/v1/zones/${APEX}/dnssec/roll`, "POST", { key: "ksk" });
  assert.match(refusal.text, /is missing/);
  set("off");
  await zone.reach("unsigning");
  assert.deepEqual([await keysAt(v4.port), keyFiles(site)], [keys, []]);
  await zone.confirm("gone");
  await until("it is not signed", async () => (await keysAt(v4.port)).length === 0);
  await until("it is a transition", async () =>
    (await api("/api/v1/transitions")).text.includes('"to": "off"'),
  );
  set("quick");
  assert.notDeepEqual(await untilSigned(v4.port), keys);
});
