// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { planLoads } from "../../../../src/steering/health/load-targets.ts";
import type { LoadSettings, ProbedEndpoint } from "../../../../src/steering/health/types.ts";

const source: LoadSettings & { id: string } = {
  id: "agent",
  ...{ format: "agent", load: "requests", rate: false, capacity: "", tokenFile: "" },
  ...{ port: 8080, path: "/load", tls: false, verify: true, ca: "", host: "" },
  ...{ intervalMs: 5000, timeoutMs: 1000 },
};
const endpoint = (id: string, more: Partial<ProbedEndpoint>): ProbedEndpoint => ({
  ...{ id, v4: null, v6: null, target: null, probeAddress: null, probePort: 0 },
  ...more,
});
const configuration = (endpoints: readonly ProbedEndpoint[], load: string | null = "agent") => ({
  pools: [{ id: "www", probes: [], load, endpoints }],
  probes: [],
  loads: [source],
});
const askedAt = (plan: ReturnType<typeof planLoads>) =>
  Object.fromEntries(
    [...plan.endpoints].map(([id, { key }]) => {
      const target = plan.targets.get(key ?? "");
      return [id, target === undefined ? null : `${target.address} ${target.port}`];
    }),
  );

test("one request for each endpoint, at its own address and port if it has one", () => {
  const plan = planLoads([
    configuration([
      endpoint("both", { v4: "192.0.2.1", v6: "2001:db8::1" }),
      endpoint("v6", { v6: "2001:DB8::2" }),
      endpoint("inside", { v4: "192.0.2.3", probeAddress: "10.0.0.3", probePort: 9 }),
      endpoint("port", { v4: "192.0.2.3", loadPort: 8081 }),
      endpoint("name", { target: "cdn.example." }),
    ]),
  ]);
  assert.deepEqual(askedAt(plan), {
    "www/both": "192.0.2.1 8080",
    "www/v6": "2001:db8::2 8080",
    "www/inside": "10.0.0.3 8080",
    "www/port": "192.0.2.3 8081",
    "www/name": null,
  });
});

test("endpoints with one address and port share the answer, with a capacity of each", () => {
  const v4 = "192.0.2.1";
  const plan = planLoads([
    configuration([endpoint("a", { v4, capacity: 5 }), endpoint("b", { v4 })]),
  ]);
  assert.equal(plan.targets.size, 1);
  assert.deepEqual(
    [...plan.endpoints.values()].map((one) => one.capacity),
    [5, 0],
  );
});

test("a different request is a different target, and the first of two configurations counts", () => {
  const own = configuration([endpoint("a", { v4: "192.0.2.1" })]);
  const other = { ...own, loads: [{ ...source, load: "connections" }] };
  const [first] = planLoads([own]).targets.keys();
  const [second] = planLoads([other]).targets.keys();
  assert.notEqual(first, second);
  assert.deepEqual([...planLoads([own, other]).targets.keys()], [first]);
  const without = configuration([endpoint("a", { v4: "192.0.2.1" })], null);
  assert.equal(planLoads([without, own]).endpoints.size, 0);
  assert.equal(planLoads([{ pools: own.pools, probes: [] }]).endpoints.size, 0);
});

test("the request is a GET over HTTP or HTTPS without retries", () => {
  const https = { ...source, tls: true, host: "edge.example" };
  const [target] = planLoads([
    { ...configuration([endpoint("a", { v4: "192.0.2.1" })]), loads: [https] },
  ]).targets.values();
  const { kind, method, path, host, retries } = target!.probe;
  assert.deepEqual(
    [kind, method, path, host, retries],
    ["https", "GET", "/load", "edge.example", 0],
  );
  assert.equal(target!.load!.load, "requests");
});
