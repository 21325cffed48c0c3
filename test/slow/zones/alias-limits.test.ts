// SPDX-License-Identifier: Apache-2.0
/** The ALIAS records of one zone must not take steering away from all others. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { ALIASES_MAX, ZONE_ALIASES_MAX } from "../../../src/base/common/alias-id.ts";
import { composeMessage } from "../../../src/dns/protocol/compose.ts";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { nameToText } from "../../../src/dns/protocol/names.ts";
import { compileZone } from "../../../src/reconciler/compile/zone.ts";
import { findPlanLimitFault } from "../../../src/reconciler/core/plan-limits.ts";
import type { ControlCore } from "../../../src/reconciler/core/state.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { addAliases } from "../../../src/serving/alias/policies.ts";
import type { Resolved } from "../../../src/serving/alias/resolve.ts";
import { STAGE_POLICIES_MAX } from "../../../src/serving/table/plans.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { askUdp, parse, rdataOf } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { SECTIONS, stateOf } from "../../support/steering/discovery.ts";
import { record } from "../../support/steering/hosts.ts";

const plain: Resolved = {
  ...{ kind: "static", state: "ok", name: "a.", ttlSecs: 60, notes: [] },
  answers: [{ location: "default", addresses: [] }],
};

test("more ALIAS records than shares can number do not disable all steering", () => {
  const state = stateOf({
    pools: { own: { discover: "eu" }, other: { discover: "eu" } },
    policies: { www: { shares: { own: 1, other: 1 } } },
  });
  const id = "~alias:A:60::www.";
  const steered: Resolved = { ...plain, kind: "steered", answers: [], policy: "www" };
  const many = Array.from(
    { length: STAGE_POLICIES_MAX },
    (_, i) => [`~alias:A:${i}::a.`, plain] as const,
  );
  const added = addAliases(state, new Map([[id, steered], ...many]), () => 1);
  assert.equal(added.resolved.get(id)!.state, "failed");
  const maps = new Map(added.state.maps.map((map) => [map.id, { regions: [] }]));
  assert.equal(findPlanLimitFault({ desired: added.state, maps } as unknown as ControlCore), null);
});

const different = (count: number, record = "ALIAS ns1"): string[] =>
  Array.from({ length: count }, (_, i) => `n${i} ${i} ${record}`);

test("beyond the limit a zone is refused, unless its records may be private data", () => {
  const check = (lines: readonly string[]) => {
    const octets = new TextEncoder().encode(zoneText(1, ...lines));
    const job = { apex: "a.test.", file: "zone", octets, steered: [], known: null };
    const { built, faults } = compileZone(job);
    return [built && built.policies.length / 2, ...faults.map(({ key }) => key)];
  };
  const full = different(ZONE_ALIASES_MAX);
  assert.deepEqual(check([...full, "same 7 ALIAS NS1"]), [ZONE_ALIASES_MAX]);
  assert.deepEqual(check(different(33_000)), [null, "ZONE_ALIAS_LIMIT"]);
  const opaque = "old 0 TYPE65401 \\# 3 016100";
  assert.deepEqual(check([opaque, ...full]), [ZONE_ALIASES_MAX, "ZONE_ALIAS_OPAQUE"]);
});

/** Its zones have as many ALIAS records as a server takes. The file of a.test is still missing. */
function createFullSite(t: TestContext) {
  const apexes = Array.from({ length: ALIASES_MAX / ZONE_ALIASES_MAX }, (_, i) => `z${i}.test`);
  const files = apexes.map((apex) => [apex, { file: "full.zone" }]);
  const site = createSite(t, {
    zones: { ...Object.fromEntries(files), "a.test": { file: "a.zone" } },
  });
  site.write("full.zone", zoneText(1, ...different(ZONE_ALIASES_MAX)));
  return site;
}

test("the zone that exceeds the limit of a server has a fault, and no other", (t) => {
  const site = createFullSite(t);
  site.write("a.zone", zoneText(1, "www ALIAS ns1"));
  const { faults } = compileAll(site.configFile);
  assert.equal(faults.filter(({ key }) => key === "ZONE_ALIAS_LIMIT").length, 1);
});

longTest(
  "a server refuses the zone or the change that exceeds a limit, and no other",
  async (t) => {
    const site = createFullSite(t);
    site.write("a.zone", zoneText(1, "www A 192.0.2.1"));
    const { v4, api } = await startTestDaemon(site);
    const answer = async (name: string) =>
      rdataOf((await askUdp(v4, { name, type: "A" })).message.answers).join();
    await until("all is served", async () => (await answer("n9.z9.test")) === "127.0.0.1");
    const put = (ttl: number) =>
      api("/api/v1/zones/z0.test/records/more.z0.test/ALIAS", "PUT", {
        ttl,
        data: ["ns1.z0.test."],
      });
    assert.match((await put(9999)).text, /2001 ALIAS records that differ/);
    assert.equal((await put(5)).status, 200);
    assert.equal(await answer("more.z0.test"), "127.0.0.1");

    site.replace("a.zone", zoneText(2, "www ALIAS ns1"));
    await until("it is refused", async () =>
      /ZONE_ALIAS_LIMIT.*20001 different/s.test((await api("/api/v1/zones/a.test")).text),
    );
    assert.equal(await answer("www.a.test"), "192.0.2.1");
    site.replace("a.zone", zoneText(3, "www 5 ALIAS ns1.z0.test."));
    await until(
      "an equal record is served",
      async () => (await answer("www.a.test")) === "127.0.0.1",
    );
  },
);

longTest("an ALIAS loop through a remote name neither grows nor causes a busy loop", async (t) => {
  const socket = createSocket("udp4");
  await new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve));
  t.after(() => socket.close());
  const endpoints = {
    own: { pop: "fra", v4: "198.51.100.1" },
    back: { pop: "fra", host: "www.back.example" },
  };
  const site = createSite(t, {
    node: { resolvers: [`127.0.0.1:${socket.address().port}`] },
    ...{ pops: SECTIONS.pops, maps: SECTIONS.maps, pools: { own: { endpoints } } },
    policies: { www: { ...SECTIONS.policies.www, ttlSecs: 1 } },
    zones: { "a.test": { file: "a.zone", steer: { www: "www" } } },
  });
  site.write(
    "a.zone",
    zoneText(1, "ring 1 ALIAS ring.back.example.", "via ALIAS www.back.example."),
  );
  const starting = startTestDaemon(site);
  let questions = 0;
  // Each name is a CNAME of its first label in a.test.
  socket.on("message", async (octets, from) => {
    const query = parse(octets);
    const { name: wire, type } = query.questions[0]!;
    const name = `${nameToText(wire).split(".")[0]}.a.test.`;
    const asked = { name, type: type === Type.A ? "A" : "AAAA" };
    const { rcode, answers } = (await askUdp((await starting).v4, asked)).message;
    const chain = [record(nameToText(wire), name), ...answers];
    questions += 1;
    const reply = composeMessage({ ...query, qr: true, ra: true, rcode, answers: chain });
    socket.send(reply, from.port, from.address);
  });
  const { v4, api } = await starting;
  const ask = async (name: string) => (await askUdp(v4, { name, type: "A" })).message;
  const count = async () => (await api("/api/v1/endpoints")).text.match(/back@/g)?.length ?? 0;
  await until("the circle is closed", async () => (await count()) > 0);
  await until("the ALIAS follows", async () => (await ask("via.a.test")).answers.length > 0);
  const [members, before, begun] = [await count(), questions, performance.now()];
  await pause(12_000);
  t.diagnostic(`${questions - before} questions`);
  assert.ok(questions - before < (6 * (performance.now() - begun)) / 1000);
  assert.equal(await count(), members);
  assert.deepEqual(rdataOf((await ask("www.a.test")).answers), ["198.51.100.1"]);
  assert.deepEqual((await ask("ring.a.test")).answers, []);
  socket.removeAllListeners("message");
});
