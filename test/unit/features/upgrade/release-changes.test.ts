// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { findAffected, listReleaseChanges } from "../../../../src/features/upgrade/affected.ts";
import {
  findPreviousRelease,
  isEarlierRelease,
} from "../../../../src/features/upgrade/previous-release.ts";
import { RELEASE_CHANGES } from "../../../../src/features/upgrade/release-changes.ts";
import {
  listMapsWithOtherLatencies,
  listSourcesWithPlugin,
} from "../../../../src/features/upgrade/setting.ts";
import { createFolder } from "../../../support/control.ts";

type Part = "endpoint" | "probe" | "pool" | "policy" | "pop" | "setting";
type Parts = Partial<Record<Part, object>> & { readonly count?: number };

/** The policy `outer` answers by way of another one, which has a pool with `count` equal endpoints. */
function createSetting({ endpoint, probe, pool, policy, pop, setting, count = 1 }: Parts) {
  const plain = { pop: "fra", v4: "192.0.2.1", v6: null, target: null, probeAddress: null };
  const endpoints = Array.from({ length: count }, (_, i) => ({
    id: `e${i}`,
    weight: 1,
    ...plain,
    ...endpoint,
  }));
  const inner = {
    id: "inner",
    map: "world",
    picker: "rendezvous",
    match: [rule("default")],
    ...policy,
  };
  const state = {
    pops: [{ id: "fra", country: "", ...pop }],
    probes: [{ id: "check", kind: "http", host: "www.a.test", ...probe }],
    pools: [
      { id: "web", probes: ["check"], endpoints, ...pool },
      { id: "spare", endpoints: [] },
    ],
    policies: [
      inner,
      { id: "outer", picker: "all", match: [rule("default", `policy:${inner.id}`)] },
    ],
    maps: [
      { id: "world", countryFile: "/world.mmdb", networks: [] },
      { id: "octodns-1", networks: [{ name: "rule-0" }] },
      { id: "octodns-2", networks: [] },
    ],
    sources: [
      { id: "pods", lookup: { kind: "kubernetes", kubeconfig: "" } },
      { id: "list", lookup: { kind: "srv" } },
    ],
  };
  return {
    state,
    node: { xdp: { interfaces: [] } },
    hasIpv6: true,
    capabilities: [],
    listRegions: () => [],
    signedChildren: [],
    sourcesWithPlugin: [],
    mapsWithOtherLatencies: [],
    ...setting,
  };
}

const rule = (location: string, pool = "web") => ({ location, pools: [pool] });
const TARGET = { v4: null, target: "edge.cdn.test." };
const DELHI = { latitude: 28.6, longitude: 77.2 };
const DUAL = { v6: "2001:db8::1" };
const TWO_RULES = { match: [rule("default"), rule("NA/US/CA", "spare")] };
const databases = [{ file: "/world.mmdb" }];
const COMMAND = { kind: "command" };
const [BIND, RAW] = [10, 13];
const withAlias = (alias: string) => ({ listRegions: () => [{ alias }] });

/** Words of a change, a setting that it concerns, and edits of that setting after which it does not. */
const CASES: readonly (readonly [string, Parts, ...Parts[]])[] = [
  ["fail over separately", { endpoint: DUAL }, { pool: { probes: [] } }],
  ["fence", { policy: TWO_RULES }, { policy: { ...TWO_RULES, fence: true } }],
  ["targets are probed", { endpoint: TARGET }, { pool: { probes: [] } }],
  ["overflows", { pool: { load: "agent" } }, { pool: { load: "agent", targetRatio: 1 } }],
  ["fall back separately", { policy: { families: "together" } }],
  ["TYPE65401", { policy: { id: "~alias:A:300::b.test." } }],
  [
    "of its probe",
    { endpoint: TARGET },
    { probe: { host: "" } },
    { probe: { forceHost: true } },
    { probe: { kind: "tcp" } },
    { endpoint: { ...TARGET, probe: { host: "edge.cdn.test" } } },
    { endpoint: { ...TARGET, probeAddress: "192.0.2.1" } },
  ],
  ["rendezvous", { count: 33 }, { count: 32 }, { count: 257 }, { policy: { picker: "wrr" } }],
  ["picker: name", { policy: { copyOf: "www", picker: "name" } }, { policy: { picker: "name" } }],
  [
    "state codes",
    { policy: TWO_RULES, setting: withAlias("NA/US/CA/Fresno") },
    { setting: withAlias("NA/US/California") },
  ],
  ["latest addresses", { endpoint: { host: "edge.cdn.test." } }],
  ["Kubernetes", { pool: { discover: ["pods"] } }, { pool: { discover: ["list"] } }],
  ["no IPv6", { endpoint: DUAL, setting: { hasIpv6: false } }, { setting: {} }],
  ["verdicts", { probe: { kind: "push" }, setting: { node: { cluster: {} } } }, { setting: {} }],
  [
    "node.databases",
    { setting: { node: { cluster: {}, databases } } },
    { setting: { node: { databases } } },
  ],
  [
    "cities around it",
    {
      policy: { order: "nearest" },
      pop: DELHI,
      setting: { listRegions: () => [{ isRouted: true }] },
    },
    { pop: { ...DELHI, country: "IN" } },
    { pop: { latitude: 50.1, longitude: 8.7 } },
    { setting: {} },
  ],
  ["same client networks", { policy: { scorer: "rtt" } }, { policy: { scorer: "static" } }],
  [
    "except CAP_NET_RAW",
    { probe: COMMAND, setting: { capabilities: [BIND, RAW] } },
    { setting: { capabilities: [RAW] } },
    { probe: {} },
  ],
  [
    "CAP_NET_RAW again",
    { probe: COMMAND, setting: { capabilities: [RAW] } },
    { setting: { capabilities: [BIND] } },
    { probe: {} },
  ],
  [
    "credential plugins",
    { pool: { discover: ["pods"] }, setting: { capabilities: [RAW], sourcesWithPlugin: ["pods"] } },
    { setting: { sourcesWithPlugin: ["pods"] } },
    { setting: { capabilities: [RAW] } },
  ],
  [
    "follows its header",
    { policy: { scorer: "rtt" }, setting: { mapsWithOtherLatencies: ["world"] } },
    { policy: {} },
    { setting: {} },
  ],
  ["minUpRatio", { pool: { minUpRatio: 0.5 } }, { pool: { minUpRatio: 0 } }],
  ["octoDNS", { policy: { map: "octodns-1" } }, { policy: { map: "octodns-2" } }],
  ["beyond the nearest four", { policy: { learn: "on" } }],
];

for (const [words, concerned, ...edits] of CASES) {
  test(`the change with "${words}" is named only where it applies`, () => {
    const row = RELEASE_CHANGES.find(({ change }) => change.includes(words))!;
    const countPolicies = (parts: Parts) =>
      findAffected(row, createSetting(parts) as never).policies.size;

    assert.equal(countPolicies(concerned), 2);
    assert.equal(countPolicies({}), 0);
    for (const edit of edits)
      assert.equal(countPolicies({ ...concerned, ...edit }), 0, JSON.stringify(edit));
  });
}

const XDP = { interfaces: ["eth0"], replyTo: "route" };

/** The same for changes that concern a server as a whole. Each of the last settings replaces the first. */
const SERVER_CASES: readonly (readonly [string, object, ...object[]])[] = [
  ["follow the routes", { node: { xdp: XDP } }, { node: { xdp: { ...XDP, replyTo: "sender" } } }],
  ["another XDP program", { node: { xdp: XDP } }],
  ["SIGTERM", { isService: true }],
  ["`systemctl reload` waits", { isService: true }],
  ["keep the sockets", { isService: true }],
  [
    "node.requireForce",
    { node: { cluster: {}, requireForce: true } },
    { node: { cluster: {} } },
    { node: { requireForce: true } },
  ],
  ["a backup", { hasKeyFiles: true }],
  ["programs of probes", { node: { commandsFolder: "/commands" } }],
  ["files of sources", { state: { sources: [{ lookup: { kind: "file" } }] } }],
  ["128 MiB", { isMemoryNearlyFull: true }],
  ["1/32", { isTableNearlyFull: true }],
];

for (const [words, concerned, ...others] of SERVER_CASES) {
  test(`the change with "${words}" is named only on a server where it applies`, () => {
    const row = RELEASE_CHANGES.find(({ change }) => change.includes(words))!;
    const applies = (setting: object) => row.concernsServer!(createSetting({ setting }) as never);

    assert.ok(applies(concerned));
    for (const other of [{}, ...others]) assert.ok(!applies(other), JSON.stringify(other));
  });
}

test("an upgrade reports each change once, including one that the upgrade to 0.5.0 omitted", () => {
  const isNamed = (words: string, from: string, earlierFrom?: string) =>
    listReleaseChanges({ from, earlierFrom }).some(({ change }) => change.includes(words));

  assert.ok(isNamed("SIGTERM", "0.4.0"));
  assert.ok(isNamed("SIGTERM", "0.5.0", "0.4.0"));
  assert.ok(!isNamed("SIGTERM", "0.5.0"));
  assert.ok(!isNamed("SIGTERM", "0.6.0", "0.4.0"));
  assert.ok(!isNamed("cities around it", "0.5.0", "0.4.0"));
  assert.ok(isNamed("CAP_NET_RAW again", "0.5.0"));
  assert.ok(!isNamed("CAP_NET_RAW again", "0.4.0"));
});

test("a file of latencies is named only if 0.4.0 read it differently", (t) => {
  const { write } = createFolder(t);
  for (const [text, isNamed] of [
    ["10.1.1.1,lhr,5,20", true],
    ["client,pop,ms,samples\n10.1.1.1,lhr,5,20", true],
    ["client,pop,rtt_us\n10.1.1.1,lhr,5000", true],
    ["10.1.1.1,lhr,5", false],
    ["client,pop,samples,ms\n10.1.1.1,lhr,20,5", false],
  ] as const) {
    const maps = [{ id: "world", latencyFile: write("latency.csv", text) }, { id: "plain" }];
    const named = listMapsWithOtherLatencies({ maps, pops: [{ id: "lhr" }] } as never);
    assert.deepEqual(named, isNamed ? ["world"] : [], text);
  }
});

test("a source is named only if its kubeconfig runs a program", (t) => {
  const { write } = createFolder(t);
  const texts = {
    yaml: "user:\n  exec:\n",
    json: '{"user":{"exec":{}}}',
    token: "# exec:\ntoken: a",
  };
  const sources = Object.entries(texts).map(([id, text]) => {
    return { id, lookup: { kind: "kubernetes", kubeconfig: write(id, text) } };
  });
  assert.deepEqual(listSourcesWithPlugin({ sources } as never), ["yaml", "json"]);
});

test("a new state folder has no previous release, and that of 0.1.0 is known by its table", (t) => {
  const sample = join(import.meta.dirname, "../../../released/e44e299/stored");
  assert.equal(findPreviousRelease(createFolder(t).folder), null);
  assert.equal(findPreviousRelease(sample), "0.1.0");
});

test("releases are compared by their numbers", () => {
  assert.ok(isEarlierRelease("0.9.0", "0.10.0"));
  assert.ok(!isEarlierRelease("0.5.0", "0.5.0"));
});

test("the change for secondaries names the flattened zones that allow transfers", () => {
  const { listNames } = RELEASE_CHANGES.find(({ change }) => change.includes("secondaries get"))!;
  const zone = (apex: string, steered: string, allowTransfer: string[]) => ({
    apex,
    steered: [{}],
    transfer: { steered, allowTransfer },
  });
  const zones = [
    zone("a.", "flatten", ["x"]),
    zone("b.", "flatten", []),
    zone("c.", "refuse", ["x"]),
  ];
  assert.deepEqual(listNames!({ state: { zones } } as never), ["a."]);
});
