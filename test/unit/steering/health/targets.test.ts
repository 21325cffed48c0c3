// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { planTargets, targetKey } from "../../../../src/steering/health/targets.ts";
import type { ProbedEndpoint, ProbeSettings } from "../../../../src/steering/health/types.ts";

const web: ProbeSettings & { id: string } = {
  id: "web",
  kind: "http",
  port: 80,
  method: "HEAD",
  path: "/",
  host: "",
  statuses: [[200, 299]],
  expect: "",
  service: "",
  verify: true,
  ca: "",
  requestsPerConnection: 10,
  intervalMs: 3000,
  timeoutMs: 500,
  retries: 2,
  rise: 3,
  fall: 1,
};
const port: ProbeSettings & { id: string } = { ...web, id: "port", kind: "tcp", port: 443 };

const endpoint = (id: string, fields: Partial<ProbedEndpoint>): ProbedEndpoint => ({
  id,
  v4: null,
  v6: null,
  target: null,
  probeAddress: null,
  probePort: 0,
  ...fields,
});

test("each distinct check is one target, however many endpoints use it", () => {
  const pool = (id: string) => ({
    id,
    endpoints: [endpoint("a", { v4: "192.0.2.1" }), endpoint("b", { v4: "192.0.2.1" })],
    probes: ["web"],
  });
  const plan = planTargets({ pools: [pool("p"), pool("q")], probes: [web] });
  assert.equal(plan.targets.length, 1);
  assert.equal(plan.endpoints.size, 4);
  for (const targets of plan.endpoints.values()) {
    assert.deepEqual(targets.v4, [plan.targets[0]!.key]);
  }
});

test("two identical probes share one target", () => {
  const twin = { ...web, id: "twin" };
  const pool = {
    id: "p",
    endpoints: [endpoint("a", { v4: "192.0.2.1" })],
    probes: ["web", "twin"],
  };
  const plan = planTargets({ pools: [pool], probes: [web, twin] });
  assert.equal(plan.targets.length, 1);
  assert.equal(plan.endpoints.get("p/a")?.v4?.length, 1);
});

test("the families are different targets", () => {
  const both = endpoint("a", { v4: "192.0.2.1", v6: "2001:db8::1" });
  const plan = planTargets({
    pools: [{ id: "p", endpoints: [both], probes: ["web"] }],
    probes: [web],
  });
  assert.deepEqual(plan.targets.map((t) => t.family).sort(), [4, 6]);
  const targets = plan.endpoints.get("p/a")!;
  assert.notDeepEqual(targets.v4, targets.v6);
  assert.deepEqual(targets.whole, []);
});

test("spellings of one address are one target", () => {
  const pool = {
    id: "p",
    endpoints: [endpoint("a", { v6: "2001:DB8:0::1" }), endpoint("b", { v6: "2001:db8::1" })],
    probes: ["web"],
  };
  const plan = planTargets({ pools: [pool], probes: [web] });
  assert.deepEqual(
    plan.targets.map((t) => t.address),
    ["2001:db8::1"],
  );
});

test("a separate probe address decides the status of the whole endpoint", () => {
  const own = endpoint("a", {
    v4: "192.0.2.1",
    v6: "2001:db8::1",
    probeAddress: "198.51.100.7",
    probePort: 8080,
  });
  const plan = planTargets({
    pools: [{ id: "p", endpoints: [own], probes: ["web"] }],
    probes: [web],
  });
  assert.deepEqual(
    plan.targets.map((t) => [t.address, t.port, t.family]),
    [["198.51.100.7", 8080, 4]],
  );
  const key = plan.targets[0]!.key;
  assert.deepEqual(plan.endpoints.get("p/a"), { v4: [], v6: [], whole: [key] });
});

test("an endpoint without probes, or with only a name, is not probed", () => {
  const plan = planTargets({
    pools: [
      { id: "p", endpoints: [endpoint("a", { v4: "192.0.2.1" })], probes: [] },
      { id: "q", endpoints: [endpoint("a", {})], probes: ["web"] },
    ],
    probes: [web],
  });
  assert.deepEqual(plan.targets, []);
  assert.deepEqual(plan.endpoints.get("p/a"), { v4: [], v6: null, whole: [] });
  assert.deepEqual(plan.endpoints.get("q/a"), { v4: null, v6: null, whole: [] });
});

test("a target's key contains only the parameters of the check", () => {
  const key = (change: Partial<ProbeSettings>) => targetKey({ ...web, ...change }, "192.0.2.1", 80);
  assert.equal(key({ host: "A.example" }), key({ host: "a.example" }));
  for (const change of [
    { path: "/x" },
    { method: "GET" },
    { host: "h" },
    { statuses: [[200, 200]] },
    { intervalMs: 1 },
    { rise: 9 },
    { kind: "tcp" },
    { kind: "https" },
    { expect: "ok" },
    { requestsPerConnection: 1 },
  ] satisfies Partial<ProbeSettings>[]) {
    assert.notEqual(key(change), key({}), JSON.stringify(change));
  }
  const own = (kind: ProbeSettings["kind"], change: Partial<ProbeSettings>) =>
    key({ kind, ...change }) !== key({ kind });
  const keys = [{ service: "s" }, { verify: false }, { ca: "/ca.pem" }];
  assert.deepEqual(
    (["http", "https", "grpc", "grpcs"] as const).map((kind) => keys.map((one) => own(kind, one))),
    [
      [false, false, false],
      [false, true, true],
      [true, false, false],
      [true, true, true],
    ],
  );
  const tcp = (path: string) => targetKey({ ...port, path }, "192.0.2.1", 443);
  assert.equal(tcp("/a"), tcp("/b"));
});

test("targets are sorted, whatever the order of the pools", () => {
  const pools = ["192.0.2.9", "192.0.2.1", "192.0.2.5"].map((v4, i) => ({
    id: `p${i}`,
    endpoints: [endpoint("a", { v4 })],
    probes: ["web", "port"],
  }));
  const one = planTargets({ pools, probes: [web, port] });
  const other = planTargets({ pools: pools.toReversed(), probes: [port, web] });
  assert.equal(one.targets.length, 6);
  assert.deepEqual(one.targets, other.targets);
});

test("endpoints that stay the same objects keep their targets, until their probes change", () => {
  const probes = [web, port];
  const at = (id: string, v4: string) => endpoint(id, { v4 });
  const pool = { id: "www", probes: ["web"], endpoints: [at("one", "192.0.2.1")] };
  const first = planTargets({ probes, pools: [pool] });
  const grown = {
    probes,
    pools: [{ ...pool, endpoints: [...pool.endpoints, at("two", "192.0.2.2")] }],
  };
  const second = planTargets(grown, first);
  assert.equal(second.endpoints.get("www/one"), first.endpoints.get("www/one"));
  assert.deepEqual(second, planTargets(grown));
  for (const other of [
    { probes, pools: [{ ...pool, probes: ["port"] }] },
    { probes: [{ ...probes[0]!, port: 82 }], pools: [pool] },
  ]) {
    assert.deepEqual(planTargets(other, first), planTargets(other));
  }
});

test("targets of limited endpoints are marked, unless the operator asks for them too", () => {
  const limited = [
    endpoint("a", { pop: "octodns", v4: "192.0.2.1" }),
    endpoint("b", { pop: "octodns", target: "b.example.", probeAddresses: ["192.0.2.2"] }),
    endpoint("c", { pop: "octodns", v4: "192.0.2.3" }),
    endpoint("d", { pop: "fra", v4: "192.0.2.4" }),
  ];
  const pools = [
    { id: "customer", endpoints: limited, probes: ["port"], probesUpMin: 1 },
    { id: "operator", endpoints: [limited[2]], probes: ["port"] },
  ];
  for (const order of [pools, pools.toReversed()]) {
    const { targets } = planTargets({ pools: order, probes: [port] });
    const marked = targets.filter(({ isLimited }) => isLimited).map(({ address }) => address);
    assert.deepEqual(marked, ["192.0.2.1", "192.0.2.2"]);
  }
});

test("a change that leaves all targets as they are keeps the plan, and so its verdicts", () => {
  const probes = [web];
  const pool = (id: string, ...addresses: string[]) => ({
    id,
    probes: ["web"],
    endpoints: addresses.map((v4, i) => endpoint(`e${i}`, { v4 })),
  });
  const other = pool("b", "192.0.2.9");
  const plan = (before, ...pools) => planTargets({ probes, pools }, before);
  const first = plan(undefined, pool("a", "192.0.2.1"), other);
  assert.equal(plan(first, pool("a", "192.0.2.1"), other), first);

  for (const pools of [
    [pool("a", "192.0.2.1", "192.0.2.2"), other],
    [pool("a", "192.0.2.3"), other],
    [{ ...pool("a", "192.0.2.1"), probes: [] }, other],
    [pool("c", "192.0.2.1"), other],
    [other],
  ]) {
    const next = plan(first, ...pools);
    assert.deepEqual(next, plan(undefined, ...pools));
    assert.equal(next.endpoints.get("b/e0"), first.endpoints.get("b/e0"));
  }
  const slower = { probes: [{ ...web, intervalMs: 9000 }], pools: [other] };
  assert.deepEqual(planTargets(slower, plan(first, other)), planTargets(slower));
});
