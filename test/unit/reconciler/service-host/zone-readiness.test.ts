// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { createServingView } from "../../../../src/reconciler/core/serving.ts";
import { SOURCES_MS_MAX } from "../../../../src/reconciler/core/steering-waits.ts";
import { putZone } from "../../../../src/reconciler/core/zone-table.ts";
import { LAST_GOOD_NAME } from "../../../../src/reconciler/reload/last-good.ts";
import {
  createZoneReadiness,
  TRANSFERS_MS_MAX,
} from "../../../../src/reconciler/service-host/zone-readiness.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";
import { ask } from "../../../support/daemon-client.ts";
import { longTest } from "../../../support/long.ts";
import { startWeb } from "../../../support/steering/daemon-web.ts";
import { startSimplePrimary } from "../../../support/zones/simple-primary.ts";

const steered = (probePort: number) => ({
  pops: { fra: { latitude: 50.11, longitude: 8.68 } },
  probes: { web: { kind: "http", intervalMs: 10_000, timeoutMs: 1500, retries: 0 } },
  pools: {
    web: {
      probes: ["web"],
      endpoints: { fra1: { pop: "fra", v4: "192.0.2.1", probeAddress: "127.0.0.1", probePort } },
    },
  },
  maps: { world: { default: "EU" } },
  policies: { nearest: { map: "world", pool: "web" } },
  zones: {
    "example.org": { file: "zone", steer: { www: "nearest" } },
    "example.net": { file: "zone" },
  },
});

test("a start is not ready while a steered zone waits for its first probe", async (t) => {
  const web = await startWeb(t);
  await web.become("silent");
  const site = createSite(t, steered(web.port));
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  await until("it is ready", async () => (await server.api("/readyz")).status === 200);
  assert.deepEqual(await ask(server.v4, "www.example.org."), ["192.0.2.1"]);
});

test("a steered zone that is added later leaves the server ready", async (t) => {
  const web = await startWeb(t);
  await web.become("silent");
  const site = createSite(t, { zones: { "example.net": { file: "zone" } } });
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  await until("it is ready", async () => (await server.api("/readyz")).status === 200);
  site.configure(steered(web.port));
  const statuses = new Set();
  await until("the new zone is served", async () => {
    statuses.add((await server.api("/readyz")).status);
    return (await ask(server.v4, "www.example.org.")).length > 0;
  });
  assert.deepEqual([...statuses], [200]);
});

test("a saved table of placeholders does not make a server ready", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "missing" } } });
  const first = await startTestDaemon(site);
  await until("its table is saved", () => existsSync(site.path("state/table.azimuth")));
  await first.stop();
  rmSync(site.path(`state/${LAST_GOOD_NAME}`));
  site.configure({ zones: { "example.org": { fiel: "missing" } } });
  const { status, body } = await (await startTestDaemon(site)).api("/readyz");
  assert.deepEqual([status, body.reasons], [503, ["none of the 1 zones could be loaded"]]);
});

function createStart(parts = {}, awaitsFirstRows = () => false, unread: string[] = []) {
  const core = createCore();
  const clock = { ms: 0 };
  const record = (apex: string, inForce: boolean, faults: readonly object[]) =>
    putZone(core.zones, apex, {
      zone: { apex, steered: [], transfer: { primaries: [] } },
      phase: inForce ? "loaded" : "failed",
      faults,
      inForce,
      serial: 1,
      owners: 1,
      waiting: null,
      compiling: false,
      held: !inForce,
      expired: false,
      loadedAt: null,
    });
  const memory = createMemory(16);
  const publisher = createPublisher(memory);
  const whyNot = createZoneReadiness({
    memory,
    loop: { core, publisher, serving: createServingView(core, {} as never), ...parts },
    isConfigured: () => true,
    awaitsRevision: () => false,
    awaitsStore: () => false,
    awaitsFirstRows,
    transfers: { failed: new Set(), listUnreadCatalogs: () => unread },
    now: () => clock.ms,
  });
  publish(publisher, { revision: 1 });
  record("plain.example.", true, []);
  return { core, clock, record, whyNot };
}

test("the zones of a first revision do not make a server ready that lacks the store", () => {
  let isAwaited = true;
  const { whyNot } = createStart({}, () => isAwaited);
  assert.equal(whyNot(), "the zones and records of the cluster's store are not served yet");
  isAwaited = false;
  assert.equal(whyNot(), null);
});

test("a start is not ready before the first lookups, and does not wait long for them", () => {
  for (const isAnswered of [true, false]) {
    const { core, clock, whyNot } = createStart();
    core.desired = { ...core.desired, pools: [{ id: "web", endpoints: [], isPending: true }] };
    assert.equal(whyNot(), "pools that wait for their first lookups: 1");
    if (isAnswered) core.desired = { ...core.desired, pools: [{ id: "web", endpoints: [] }] };
    else clock.ms += SOURCES_MS_MAX;
    assert.equal(whyNot(), null);
  }
});

test("a start is not ready while it builds a zone that its signer turns out to serve unsigned", () => {
  const { core, record, whyNot } = createStart();
  const apex = "signed.example.";
  record(apex, false, [{ key: "DNSSEC_NOT_RECEIVED" }]);
  const zone = { apex, steered: [], transfer: { primaries: [] } };
  putZone(core.zones, apex, { ...core.zones.get(apex)!, zone, compiling: true });
  assert.equal(whyNot(), "zones that wait for their first publication: 1");
  record(apex, true, []);
  assert.equal(whyNot(), null);
});

test("a signer that starts is not ready while it fetches the key of a zone", () => {
  const { record, whyNot } = createStart();
  record("signed.example.", false, [{ key: "DNSSEC_KEY_AWAITED" }]);
  assert.equal(whyNot(), "zones that wait for their keys: 1");
  record("signed.example.", true, []);
  assert.equal(whyNot(), null);
});

test("a server without keys is not ready once the signatures of all its zones have expired", () => {
  const window = { expiration: Date.now() / 1000 + 60 };
  const { record, whyNot } = createStart({
    received: { any: () => true, has: (apex) => apex === "plain.example.", isSigned: () => true },
    signing: { factsOf: () => ({ windows: [window] }) },
  });
  assert.equal(whyNot(), null);
  window.expiration -= 120;
  assert.equal(whyNot(), "the signatures of all zones have expired");
  record("unsigned.example.", true, []);
  assert.equal(whyNot(), null);
});

test("a start does not wait long for first transfers", () => {
  const { core, clock, record, whyNot } = createStart();
  const apex = "copy.example.";
  record(apex, false, [{ key: "FILE_UNREADABLE" }]);
  const zone = { apex, steered: [], transfer: { primaries: ["hidden"] } };
  putZone(core.zones, apex, { ...core.zones.get(apex)!, zone });
  assert.equal(whyNot(), "zones that wait for their first transfer: 1");
  clock.ms += TRANSFERS_MS_MAX;
  assert.equal(whyNot(), null);
});

test("a start is not ready between the publication of a catalog and the addition of its members", () => {
  const unread = ["plain.example."];
  const { whyNot } = createStart({}, undefined, unread);
  assert.equal(whyNot(), "zones that wait for their first transfer: 1");
  unread.pop();
  assert.equal(whyNot(), null);
});

longTest(
  "a new server waits for the members of a catalog, but not for a failed zone; a restart waits for none",
  async (t) => {
    const primary = await startSimplePrimary(t, {
      lines: () => ['version.@ 0 TXT "2"', "m.zones.@ 0 PTR member.example."],
      manner: (apex) => (apex === "member.example." ? "silent" : "answers"),
    });
    const other = await startSimplePrimary(t, { manner: () => "closes" });
    const site = createSite(t, {
      remotes: {
        hidden: { addresses: [`127.0.0.1:${primary.port}`] },
        other: { addresses: [`127.0.0.1:${other.port}`] },
      },
      zones: {
        "catalog.example": { primaries: ["hidden"], catalog: true },
        "failed.example": { primaries: ["other"] },
      },
    });

    const first = await startTestDaemon(site);
    await until("it waits for the member alone", async () => {
      const { status, body } = await first.api("/readyz");
      assert.equal(status, 503);
      const isAsked = primary.asked.includes("AXFR member.example.");
      return isAsked && body.reasons.join() === "zones that wait for their first transfer: 1";
    });
    await first.stop();

    const second = await startTestDaemon(site);
    await until("it is ready", async () => {
      const { status, body } = await second.api("/readyz");
      assert.doesNotMatch(body.reasons.join(), /first transfer/);
      return status === 200;
    });
  },
);
