// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProbeSettings } from "../../../../src/base/common/probe.ts";
import { adaptProbeToEndpoint } from "../../../../src/steering/health/endpoint-probe.ts";
import { planTargets, targetKey } from "../../../../src/steering/health/targets.ts";
import { target } from "../plugins/servers.ts";

const secrets = [{ header: "x-key", file: "/a/key", written: "key" }];
const web = target(443, { kind: "https", host: "www.example.org", sni: "pop.example.org" }).probe;
const OWN = { target: null };
const CDN = { target: null, host: "x.cdn.example." };

test("N1, N2, N4: the endpoint's setting, then its name, then the probe's host", () => {
  const names = (endpoint: Parameters<typeof adaptProbeToEndpoint>[1], probe = web) => {
    const { host, sni } = adaptProbeToEndpoint(probe, endpoint);
    return `${host} ${sni}`;
  };
  assert.equal(names(OWN), "www.example.org pop.example.org");
  assert.equal(names(CDN), "x.cdn.example undefined");
  assert.equal(names(CDN, { ...web, forceHost: true }), "www.example.org pop.example.org");
  assert.equal(
    names({ ...CDN, probe: { host: "a.example", sni: "b.example" } }),
    "a.example b.example",
  );
  assert.equal(names({ ...OWN, probe: { host: "a.example" } }), "a.example undefined");
  const lookedUp = { target: "y.example.", probeAddresses: [] };
  assert.equal(names(lookedUp), "www.example.org pop.example.org");
  assert.equal(names(lookedUp, { ...web, host: "" }), "y.example undefined");
  assert.equal(names({ ...lookedUp, probe: { host: "y.example" } }), "y.example undefined");
  assert.equal(names({ target: "y.example." }), "www.example.org pop.example.org");
});

test("N3: an endpoint with a name gets secrets only if the probe lists the name", () => {
  const gets = (endpoint: Parameters<typeof adaptProbeToEndpoint>[1], ...trustedHosts: string[]) =>
    adaptProbeToEndpoint({ ...web, secrets, trustedHosts, forceHost: true }, endpoint).secrets !==
    undefined;
  assert.ok(gets(OWN) && gets(CDN, "x.cdn.example") && gets(CDN, "*.example"));
  assert.ok(!gets(CDN) && !gets({ target: "y.example." }));
  assert.ok(!gets(CDN, "cdn.example", "*.dn.example", "*.x.cdn.example"));
  assert.ok(!gets({ ...CDN, probe: { host: "www.example.org" } }, "www.example.org"));
});

test("keys of released probes stay, and each new setting makes another target", () => {
  const key = (fields: Partial<ProbeSettings>) =>
    targetKey(target(80, fields).probe, "192.0.2.1", 80);
  assert.equal(key({ kind: "tcp" }), '[["tcp","192.0.2.1",80],[3000,3000,0,1,1]]');
  assert.equal(
    key({}),
    '[["http","192.0.2.1",80],["",10],["HEAD","/","",200,299],[3000,3000,0,1,1]]',
  );
  const keys = [
    ...[{}, { headers: { a: "hidden" } }, { headers: { a: "b" } }, { secrets }, { sni: "a" }],
    ...[{ json: { path: "a" } }, { observe: true }],
    ...[{}, { sendHex: "00" }, { expect: "a" }, { expectHex: "00" }].map(
      (one) => ({ ...one, kind: "tcp" }) as const,
    ),
  ].map(key);
  assert.equal(new Set(keys).size, keys.length);
  assert.doesNotMatch(keys.join(), /hidden/);
  assert.equal(key({ secrets: [{ ...secrets[0]!, file: "/b/key" }] }), key({ secrets }));
});

test("an endpoint may have its own probes, and those that observe are kept apart", () => {
  const endpoint = { v4: "192.0.2.1", v6: null, target: null, probeAddress: null, probePort: 8443 };
  const endpoints = [
    { ...endpoint, id: "a" },
    { ...endpoint, id: "b", probes: ["ping"] },
  ];
  const plan = planTargets({
    probes: [
      { ...web, id: "web" },
      { ...web, kind: "icmp", port: 0, id: "ping", observe: true },
    ],
    pools: [{ id: "p", probes: ["web", "ping"], probesUpMin: 1, endpoints }],
  });
  const ports = [plan.targets, plan.observed].map((all) => all.map(({ port }) => port));
  assert.deepEqual(ports, [[8443], [0]]);
  const rest = { v6: null, whole: [], observed: [plan.observed[0]!.key] };
  assert.deepEqual(plan.endpoints.get("p/a"), { v4: [plan.targets[0]!.key], upMin: 1, ...rest });
  assert.deepEqual(plan.endpoints.get("p/b"), { v4: [], ...rest });
});

test("probes that become equal for an endpoint by name each count for probesUpMin", () => {
  const probes = ["a", "b"].map((id) => ({ ...web, id, host: `${id}.example.org` }));
  const cdn = { ...CDN, id: "cdn", v4: "192.0.2.1", v6: null, probeAddress: null, probePort: 0 };
  const votes = (more: object) => {
    const pools = [{ id: "www", probes: ["a", "b"], endpoints: [cdn], ...more }];
    return planTargets({ probes, pools }).endpoints.get("www/cdn")!.v4!.length;
  };
  assert.deepEqual([votes({}), votes({ probesUpMin: 1 })], [1, 2]);
});
