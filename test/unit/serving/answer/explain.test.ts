// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { nameToText } from "../../../../src/dns/protocol/names.ts";
import { explain } from "../../../../src/serving/answer/explain.ts";
import { ask, createWorld, setFacts } from "../../../support/world.ts";

const HEAD =
  "@ 300 SOA ns1 h 77 7200 1800 259200 120\n@ 300 NS ns.example.com.\n*.w 60 A 192.0.2.1\n" +
  "svc 60 HTTPS 1 geo ipv4hint=auto ipv6hint=auto\nsvc 60 HTTPS 2 six ipv6hint=auto\n";
const EVERYWHERE = { match: [{ location: "default", pools: ["web"] }] };
const world = createWorld({
  zones: { "t.": HEAD },
  pops: [{ id: "fra" }, { id: "iad" }],
  pools: [
    {
      id: "web",
      endpoints: [
        { id: "a", pop: "fra", v4: "203.0.113.1", weight: 3 },
        { id: "b", pop: "iad", v4: "203.0.113.2" },
        { id: "c", pop: "iad", v6: "2001:db8::3" },
        { id: "d", pop: "iad", v4: "203.0.113.4" },
      ],
    },
  ],
  maps: [
    {
      id: "world",
      networks: [
        {
          name: "office",
          prefixes: ["192.0.2.0/24"],
          location: null,
          latitude: null,
          longitude: null,
        },
      ],
    },
  ],
  policies: [{ id: "web" }, { id: "asked", client: "site", ...EVERYWHERE }],
  names: [
    { zone: "t.", owner: "asked.t.", types: ["A"], policy: "asked" },
    { zone: "t.", owner: "geo.t.", types: ["A"], policy: "web" },
    { zone: "t.", owner: "six.t.", types: ["AAAA"], policy: "web" },
  ],
});
const client = new Uint8Array([198, 51, 100, 53]);

test("a static answer has no steering", () => {
  const told = explain(world.kernel, composeQuery({ name: "x.w.t.", type: "A" }), client, "udp");
  assert.equal(nameToText(told.apex!), "t.");
  assert.deepEqual([told.serial, told.synthesized, told.steering], [77, true, null]);
});

test("a refused query is explained without a zone", () => {
  const told = explain(world.kernel, composeQuery({ name: "u.", type: "A" }), client, "udp");
  assert.deepEqual([told.apex, told.serial, told.steering], [null, 0, null]);
  assert.equal(told.reply[3], 5);
});

test("a dropped query is explained with an empty reply", () => {
  assert.equal(explain(world.kernel, new Uint8Array(3), client, "udp").reply.length, 0);
});

test("a steered answer shows region, plan and the result for every candidate", () => {
  setFacts(world, { "web/b": { status: "down" } });
  const query = composeQuery({ name: "geo.t.", type: "A", ecs: "192.0.2.0/24" });
  const told = explain(world.kernel, query, client, "tcp");
  const { candidates, planRow, ...rest } = told.steering!;
  assert.deepEqual(rest, {
    policy: "web",
    map: "world",
    layer: "network",
    region: "net/office",
    networkBits: 24,
    scope: 24,
    scopeCause: "map",
    planState: "degraded",
    picker: "rendezvous",
    ttlSecs: 10,
    allDownRule: false,
  });
  assert.ok(planRow >= 0);
  const story = candidates.map((one) => `${one.endpoint} ${one.pop} ${one.weight}: ${one.why}`);
  const picked = candidates.findIndex((one) => one.picked);
  assert.equal(story[picked], ["web/a fra 3: picked", "", "", "web/d iad 1: picked"][picked]);
  const other = picked === 0 ? "web/d iad 1" : "web/a fra 3";
  assert.deepEqual(
    story.filter((_, i) => i !== picked),
    [
      ...(picked === 0 ? [] : [`${other}: available, but another one was picked`]),
      "web/b iad 0: dropped: down or drained",
      "web/c iad 1: dropped: no address of the requested family",
      ...(picked === 0 ? [`${other}: available, but another one was picked`] : []),
    ],
  );
});

test("the all-down rule is named", () => {
  const ids = ["a", "b", "c", "d"].map((id) => `web/${id}`);
  setFacts(world, Object.fromEntries(ids.map((id) => [id, { status: "down" }])));
  const told = explain(world.kernel, composeQuery({ name: "geo.t.", type: "A" }), client, "udp");
  assert.equal(told.steering!.allDownRule, true);
  assert.ok(told.steering!.candidates.some((one) => one.why === "picked by the all-down rule"));
  assert.ok(
    told.steering!.candidates.some((one) => one.why === "available, but another one was picked"),
  );
});

test("filled-in hints are explained pick by pick, except for targets that are not steered", () => {
  setFacts(world, { "web/a": { status: "down" }, "web/d": { status: "down" } });
  const query = composeQuery({ name: "svc.t.", type: "HTTPS" });
  const told = explain(world.kernel, query, client, "udp");
  assert.equal(told.steering, null);
  const picks = told.hints.map(({ key, steering }) => {
    const picked = steering.candidates.filter((one) => one.picked).map((one) => one.endpoint);
    return [key, steering.policy, steering.allDownRule, picked];
  });
  assert.deepEqual(picks, [
    ["ipv4hint", "web", false, ["web/b"]],
    ["ipv6hint", "web", false, ["web/c"]],
  ]);
  // The next story knows nothing of it.
  const next = explain(world.kernel, composeQuery({ name: "geo.t.", type: "A" }), client, "udp");
  assert.deepEqual(next.hints, []);
  assert.equal(next.steering?.policy, "web");
});

test("the explained reply equals the reply to the real packet", () => {
  const query = composeQuery({ name: "x.w.t.", type: "A", ecs: "192.0.2.0/24" });
  const told = explain(world.kernel, query, client, "udp");
  assert.deepEqual(told.reply, ask(world, query).octets);
});

test("where the server itself decides, the site is the layer and the region", () => {
  const layerOf = (ecs: { readonly ecs?: string }) => {
    const query = composeQuery({ name: "asked.t.", type: "A", ...ecs });
    const { layer, region } = explain(world.kernel, query, client, "udp").steering!;
    return [layer, region];
  };
  assert.deepEqual(layerOf({}), ["site", "site"]);
  assert.deepEqual(layerOf({ ecs: "8.8.8.0/24" }), ["default", "default"]);
});
