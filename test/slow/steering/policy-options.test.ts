// SPDX-License-Identifier: Apache-2.0
/** With each preset, every option of a policy either changes the answers or causes a warning. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { getOrCompute } from "../../../src/base/common/remembered.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { type Compiled, compileLoaded } from "../../../src/reconciler/offline/compiled.ts";
import { createIsolatedKernel } from "../../../src/reconciler/service-host/explainer.ts";
import { explain } from "../../../src/serving/answer/explain.ts";
import { currentRoot } from "../../../src/serving/table/publish.ts";
import { loadConfigText } from "../../../src/state/config/load.ts";
import { scoreKey } from "../../../src/steering/planning/balance.ts";
import { policyFields } from "../../../src/steering/resource/schema/schema.ts";
import { isLong } from "../../support/long.ts";

const POPS = ["a", "b", "c", "d", "e"];
const START_MS = Date.parse("2030-01-01T00:00:00Z");
const ZONE = Buffer.from("@ 60 SOA a.invalid. a.invalid. 1 60 60 60 60\n@ 60 NS a.invalid.\n");

const mapAt = (longitude: number) => ({
  default: "OC",
  networks: { users: { prefixes: ["44.0.0.0/8"], latitude: 0, longitude } },
});

/** Three machines in each POP; those in the nearest have no IPv6. */
const endpoints = POPS.flatMap((pop, i) =>
  [1, 2, 3].map((n) => [
    pop + n,
    { pop, v4: `192.0.${i}.${n}`, ...(i > 0 && { v6: `2001:db8::${i}:${n}` }) },
  ]),
);
const SITE = {
  node: { limits: { tableMiB: 16 }, strategies: "strategies" },
  pops: Object.fromEntries(POPS.map((id, i) => [id, { latitude: 0, longitude: 2 + 10 * i * i }])),
  pools: {
    web: { endpoints: Object.fromEntries(endpoints) },
    other: { endpoints: { one: { pop: "e", v4: "198.51.100.1" } } },
    ending: {
      active: { until: "2030-01-01T00:00:20Z" },
      endpoints: { one: { pop: "a", v4: "203.0.113.1" } },
    },
  },
  maps: { world: mapAt(0), east: mapAt(170) },
  zones: { "example.org": { file: "zone", steer: { www: "www" } } },
};

function load(options: object, sections: object = {}) {
  const config = {
    ...SITE,
    policies: { www: { map: "world", pool: "web", ...options } },
    ...sections,
  };
  const { value, faults } = loadConfigText("azimuth.yaml", Buffer.from(JSON.stringify(config)), {
    defaultCountryFile: "",
  });
  assert.ok(value !== null, JSON.stringify(faults));
  return {
    value,
    warnings: faults
      .filter(({ key }) => key !== "CONFIG_UNUSED")
      .map(({ key, detail }) => `${key} ${detail}`)
      .join("\n"),
  };
}

type Scene = (compiled: Compiled) => void;

function forceDown({ feed, core }: Compiled, start: string, now: number): void {
  const by = { source: "verb", author: "", reason: "", since: null, until: null } as const;
  const states = core.endpoints.endpoints
    .filter(({ id }) => id.startsWith(start))
    .map(({ id }) => ({ scope: "endpoint", id, state: "down", ...by }) as const);
  feed({ kind: "forced", now, unixMs: START_MS + now, states, why: null });
}

const nearestDown: Scene = (compiled) => forceDown(compiled, "web/a", 1000);
const poolDown: Scene = (compiled) => forceDown(compiled, "web/", 1000);
const recovered: Scene = (compiled) => {
  nearestDown(compiled);
  compiled.feed({ kind: "forced", now: 2000, unixMs: START_MS + 2000, states: [], why: null });
};
const overloaded: Scene = ({ feed }) => feed({ kind: "overloaded", now: 1000, since: -600_000 });
const scored: Scene = ({ feed }) => {
  const scores = new Map(POPS.map((pop, i) => [scoreKey("www", "net/users", "web", pop), i]));
  feed({ kind: "scored", now: 1000, scores });
};

function listReplies(options: object, scene?: Scene): string {
  const { compiled, faults } = compileLoaded(load(options).value, {
    atMs: START_MS,
    zoneText: ZONE,
  });
  assert.deepEqual(faults, []);
  scene?.(compiled);
  compiled.feed({ kind: "tick", now: 12_000 });

  const kernel = createIsolatedKernel(compiled.memory, 1232);
  kernel.root = currentRoot(compiled.memory.control);
  return Array.from({ length: 128 }, (_, i) => {
    const query = composeQuery({
      name: "www.example.org.",
      type: i % 4 ? "A" : "AAAA",
      ecs: `44.0.${i}.0/24`,
    });
    return explain(kernel, query, Uint8Array.of(9, 9, 9, 9), "udp").reply.join();
  }).join("\n");
}

interface Case {
  /** A function gives it by preset. */
  readonly value: unknown;
  /** The options of the policy with and without it. */
  readonly beside?: object;
  readonly replacesPool?: true;
  readonly scene?: Scene;
}

/** A text is the reason why the option is not tried here. */
const CASES: Record<keyof typeof policyFields.shape, Case | string> = {
  preset: "all cases vary it",
  learn: "it needs measurements; its warnings are tested below",
  popsOutMax: "it limits commands, and never changes answers",
  map: { value: "east" },
  match: { value: { "net/users": "other" } },
  pool: { value: "other" },
  pools: { value: ["web", "other"], replacesPool: true, scene: poolDown },
  shares: { value: { web: 50, other: 50 }, replacesPool: true },
  overflow: { value: "other", beside: { pool: undefined, shares: { web: 100 } }, scene: poolDown },
  order: { value: "weight" },
  spread: { value: 2 },
  skip: { value: 1 },
  toleranceRatio: { value: 10 },
  scorer: { value: "static", beside: { map: "east" } },
  allocator: { value: (preset: string) => (preset === "top3-rotate" ? "top1" : "top3-rotate") },
  strategy: { value: "own", scene: scored },
  distanceWeight: { value: 0 },
  latencyWeight: { value: 0 },
  raw: { value: true },
  picker: { value: "all", beside: { answers: 2 } },
  machines: { value: 1, beside: { picker: "name" } },
  answers: { value: 2 },
  allDown: { value: "servfail", scene: poolDown },
  families: { value: "together" },
  fence: { value: true, beside: { match: { EU: "other" } }, scene: poolDown },
  moveMaxRatio: { value: 0.001, beside: { slowStartSecs: 0 }, scene: recovered },
  ttlSecs: { value: 100 },
  ttlDegradedSecs: { value: 7, scene: nearestDown },
  ttlMinSecs: { value: 1, beside: { pool: "ending" } },
  ttlMaxSecs: { value: 3000, scene: overloaded },
  ttlHoldSecs: { value: 0, beside: { slowStartSecs: 0 }, scene: recovered },
  slowStartSecs: { value: 0, scene: recovered },
  sticky: { value: { v4: 16 } },
  client: { value: "resolver" },
  negativeTtlSecs: { value: 1, beside: { pool: "other" } },
};

const presets = isLong ? policyFields.shape.preset.unwrap().options : ["nearest", "top3-rotate"];
const usualReplies = new Map<string, string>();

for (const key of policyFields.keyof().options) {
  const row = CASES[key];
  if (typeof row === "string") continue;

  test(`${key} has an effect or a warning with ${presets.length} presets`, () => {
    assert.ok(row !== undefined, `add ${key} to CASES`);
    const wrong = presets.flatMap((preset) => {
      const without = { preset, ...row.beside };
      const value = typeof row.value === "function" ? row.value(preset) : row.value;
      const options = { ...without, [key]: value, ...(row.replacesPool && { pool: undefined }) };
      const isWarned = load(options).warnings.includes(`: ${key} has no effect`);
      const id = JSON.stringify([without, row.scene?.name]);
      const usual = getOrCompute(usualReplies, id, () => listReplies(without, row.scene));
      const hasEffect = listReplies(options, row.scene) !== usual;
      return hasEffect === isWarned ? `${preset} has ${hasEffect ? "both" : "neither"}` : [];
    });
    assert.deepEqual(wrong, []);
  });
}

test("learn gets a warning where it cannot work, and so does an overridden preset", () => {
  for (const [options, wanted] of [
    [{ learn: "on", sticky: { v4: 12 } }, /^$/],
    [{ learn: "preview" }, /^$/],
    [{ learn: "off", order: "weight" }, /^$/],
    [{ learn: "on", order: "weight" }, /learn has no effect with order: weight/],
    [{ learn: "on", preset: "nearest" }, /ignores latency/],
    [{ learn: "on", preset: "spread", latencyWeight: 0 }, /ignores latency/],
    [{ learn: "preview", preset: "fastest" }, /follows latency/],
    [{ learn: "on", skip: 1 }, /with skip/],
    [{ learn: "on", sticky: { v4: 11 } }, /below 12/],
    [{ preset: "wrr", scorer: "rtt", allocator: "top1" }, /preset has no effect/],
  ] as const)
    assert.match(load(options).warnings, wanted);

  const policies = {
    inner: { pool: "web", map: "world" },
    www: { pools: ["policy:inner"], map: "world", learn: "on" },
  };
  assert.match(load({}, { policies }).warnings, /no effect on the pools of policy inner/);
});

test("learning resolvers in a signed zone gets a warning, unless an unsigned child zone is used", () => {
  const node = { reportAgent: "Who.example.org" };
  const maps = { world: { default: "EU", resolvers: "learned" } };
  const zones = { "example.org": { file: "zone", dnssec: "on" } };
  assert.match(
    load({}, { node, maps, zones }).warnings,
    /MAP_RESOLVERS_SIGNED .*signed zone example\.org/,
  );

  const child = { "who.example.org": { file: "who", dnssec: "off" } };
  assert.equal(load({}, { node, maps, zones: { ...zones, ...child } }).warnings, "");
});
