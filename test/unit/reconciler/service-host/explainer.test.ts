// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import fc from "fast-check";
import { addressText } from "../../../../src/base/common/address.ts";
import { COUNTER_BLOCK_WORDS } from "../../../../src/base/layout/gen/counters.ts";
import { TRANSPORT_UDP } from "../../../../src/base/layout/gen/enums.ts";
import { PACKET_SLOT_SIZE } from "../../../../src/base/layout/gen/slab.ts";
import { TCP_SIZE_MAX, UDP_SIZE_MAX } from "../../../../src/base/layout/limits.ts";
import { sha256 } from "../../../../src/base/system/digest.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { createExplainer } from "../../../../src/reconciler/service-host/explainer.ts";
import { createAnswerer } from "../../../../src/runtime/dataplane/answerer.ts";
import { countPlanMemoryRows, createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { putQuestion } from "../../../../src/runtime/dataplane/slow-link.ts";
import { buildSteering } from "../../../../src/serving/table/build/build-steering.ts";
import { currentRoot } from "../../../../src/serving/table/publish.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";
import {
  CONFIG,
  createFolder,
  desiredState,
  drive,
  publications,
} from "../../../support/control.ts";

const ASKED = {
  name: "www.example.org",
  type: "a",
  client: "",
  subnet: "",
  transport: "udp",
} as const;

function serve(t: TestContext, text = CONFIG) {
  const { folder } = createFolder(t);
  const memory = createMemory(64);
  const core = createCore();
  const state = desiredState(folder, text);
  const event = { kind: "configured", now: 0, state, tableInForce: false } as const;
  const [effect] = publications(drive(core, event));
  const { steering, put } = effect!;
  const built = buildSteering(steering!.state, steering!.maps, sha256).value!;
  const { maps, groups, policies } = steering!;
  const plans = { groups, policies };
  publish(createPublisher(memory), { revision: 1, put, maps, steering: built, plans });
  return { memory, explainer: createExplainer(memory, core, 1232) };
}

const explainerOf = (t: TestContext, text = CONFIG) => serve(t, text).explainer;

test("an endpoint without a probe is not explained as up by a probe", (t) => {
  const text = CONFIG.replace(/^ +probes: \[.*\]\n/m, "").replace(/fra: \{/, "fra: { drain: true,");
  const document = explainerOf(t, text).explain({ ...ASKED, subnet: "44.1.2.3/24" });
  assert.ok("steering" in document);
  const { candidates, dropped } = document.steering!;
  assert.deepEqual(candidates[0]!.notes, ["up, not probed"]);
  assert.match(dropped[0]!.why, /; draining: .*, not probed$/);
});

test("steered and plain answers are explained, and impossible queries are refused", (t) => {
  const explainer = explainerOf(t);
  const explained = (more: object) => {
    const document = explainer.explain({ ...ASKED, ...more });
    assert.ok("steering" in document, JSON.stringify(document));
    return document;
  };

  const steered = explained({ subnet: "44.1.2.3/24" });
  assert.equal(steered.question.name, "www.example.org.");
  assert.equal(steered.steering!.region, "NA/US");
  assert.equal(steered.steering!.scope, 9);
  const picked = steered.steering!.candidates.find((one) => one.picked)!;
  assert.equal(picked.endpoint, "web/iad1");
  assert.deepEqual([picked.rank, picked.notes], [0, ["unknown: no probe result yet"]]);
  const [other] = steered.steering!.dropped;
  assert.match(other!.why, /^rank 1, \d+ km; unknown/);

  const plain = explained({ name: "a.example.org." });
  assert.equal(plain.steering, null);
  assert.equal(plain.serial, 1);
  assert.match(plain.replyText, /192\.0\.2\.10/);
  assert.equal(explained({ name: "elsewhere.example" }).zone, null);

  for (const wrong of [
    { name: "a..b" },
    { type: "NONSENSE" },
    { client: "somewhere" },
    { subnet: "192.0.2.0/33" },
    { subnet: "192.0.2.0/" },
    { subnet: "x/8" },
  ]) {
    assert.ok("error" in explainer.explain({ ...ASKED, ...wrong }), JSON.stringify(wrong));
  }
});

test("a private zone treats a region like an address in it", (t) => {
  const { write } = createFolder(t);
  const explainWith = (list: string, name: string, region: string) => {
    const config = write("azimuth.yaml", `${CONFIG}zoneDefaults: { allowQuery: [${list}] }\n`);
    const { memory, core } = compileAll(config).compiled!;
    const document = createExplainer(memory, core, 1232).explain({ ...ASKED, name, region });
    return "error" in document
      ? document.error
      : document.prohibited
        ? "refused"
        : document.answers;
  };
  assert.equal(explainWith("127.0.0.0/8", "www.example.org", "US"), "refused");
  assert.equal(explainWith("127.0.0.0/8", "a.example.org", "US"), "refused");
  assert.deepEqual(explainWith("44.0.0.0/8", "www.example.org", "US"), ["198.51.100.1"]);
  assert.match(explainWith("127.0.0.0/8", "a.example.org", "Peru"), /private.*give an address/);
  assert.deepEqual(explainWith("any", "a.example.org", "Peru"), ["192.0.2.10"]);
});

test("the endpoints of a client come with the records of the type", (t) => {
  const text = CONFIG.replace("{ pop: fra, v4", "{ pop: fra, records: { SRV: 0 0 1 a.b }, v4")
    .replace("{ pop: iad, v4", "{ pop: iad, records: { SRV: 0 0 1 c.d }, v4")
    .replace("www: nearest", "www: nearest, _s: { types: SRV, policy: nearest }");
  const { select } = explainerOf(t, text);
  const [iad] = select("_s.example.org", "44.1.2.3", "srv")!.endpoints;
  assert.deepEqual([iad!.endpoint, iad!.records], ["web/iad1", ["0 0 1 c.d."]]);
  assert.equal(select("www.example.org", "44.1.2.3")!.endpoints[0]!.records, undefined);
  assert.equal(select("_s.example.org", "44.1.2.3"), null);
});

test("select, explain and the DNS answer never differ", (t) => {
  const more = (pop: string, net: string) =>
    Array.from(
      { length: 5 },
      (_, i) => `      ${pop}${i + 2}: { pop: ${pop}, v4: ${net}.${i + 2} }\n`,
    );
  const text = CONFIG.replace(
    "    endpoints:\n",
    `    endpoints:\n${[...more("fra", "192.0.2"), ...more("iad", "198.51.100")].join("")}`,
  );
  const { memory, explainer } = serve(t, text);
  // As a thread that serves has it.
  const kernel = createAnswerer(
    "ts",
    {
      ...memory,
      counters: new Float64Array(COUNTER_BLOCK_WORDS),
      planRows: countPlanMemoryRows(memory.plans.buffer),
    },
    { udpSizeMax: 1232, worker: 0 },
  );
  kernel.root = currentRoot(memory.control);
  const slab = tableViews(new ArrayBuffer(PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  const octets = composeQuery({ name: "www.example.org.", type: "A" });
  const askDns = (client: Uint8Array): string => {
    const asker = {
      client,
      family: client.length === 4 ? 4 : 6,
      port: 5300,
      transport: TRANSPORT_UDP,
    };
    putQuestion(slab, { ...asker, octets }, UDP_SIZE_MAX, 1);
    const size = kernel.answer(slab, 0);
    return slab.u8.subarray(PACKET_SLOT_SIZE + size - 4, PACKET_SLOT_SIZE + size).join(".");
  };
  const seen = new Set<string>();
  const address = fc.oneof(
    fc.uint8Array({ minLength: 4, maxLength: 4 }),
    fc.uint8Array({ minLength: 3, maxLength: 3 }).map((rest) => Uint8Array.of(44, ...rest)),
    fc.uint8Array({ minLength: 16, maxLength: 16 }),
  );
  fc.assert(
    fc.property(address, (one) => {
      const client = addressText(one);
      const selected = explainer.select("www.example.org", client)!.endpoints;
      const explained = explainer.explain({ ...ASKED, client });
      assert.ok("steering" in explained);
      const picked = explained.steering!.candidates.filter((candidate) => candidate.picked);
      assert.deepEqual(
        selected.map(({ endpoint }) => endpoint),
        picked.map(({ endpoint }) => endpoint),
      );
      assert.equal(selected[0]!.v4, askDns(one));
      seen.add(selected[0]!.endpoint);
    }),
    { numRuns: 300 },
  );
  assert.ok(seen.size > 6, "clients go to many endpoints");
});

test("a region is explained by one of its networks, also if the policy ignores subnets", (t) => {
  for (const text of [
    CONFIG,
    CONFIG.replace("order: nearest", "order: nearest, client: resolver"),
  ]) {
    const explainer = explainerOf(t, text);
    const told = explainer.explain({ ...ASKED, region: "united states" });
    assert.ok("steering" in told);
    assert.deepEqual([told.client, told.subnet], ["44.0.0.0", "44.0.0.0/24"]);
    assert.equal(told.steering!.region, "NA/US");
    assert.equal(told.steering!.destination!.pops[0]!.pop, "iad");
    const unknown = explainer.explain({ ...ASKED, region: "default" });
    assert.equal("steering" in unknown && unknown.steering!.region, "default");
    assert.deepEqual(explainer.explain({ ...ASKED, region: "Atlantis" }), {
      error: 'the map world has no country or region "Atlantis"',
      field: "region",
    });
    assert.ok("zone" in explainer.explain({ ...ASKED, name: "a.example.org", region: "Atlantis" }));
  }
});
