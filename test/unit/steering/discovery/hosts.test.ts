// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { expandHosts, MEMBERS_MAX } from "../../../../src/steering/discovery/hosts.ts";
import type { Endpoint } from "../../../../src/steering/resource/types.ts";
import { foundOf } from "../../../support/steering/hosts.ts";
import { endpoint, pool } from "../rules/world.ts";

const FOUND = foundOf(["2001:db8::7", "192.0.2.7"]);
const poolOf = (fields: Partial<Endpoint>, probes = ["web"]) => ({
  ...pool("p", [endpoint("cloud", "x", { v4: null, ...fields })]),
  probes,
});

test("a host gets a member for each address, and keeps the settings of the whole endpoint", () => {
  const records = [{ type: "TXT", data: ['"x"'] }];
  const written = poolOf({
    host: "lb.test.",
    target: "t.test.",
    records,
    drain: true,
    capacity: 9,
    probePort: 81,
  });
  const [whole, ...members] = expandHosts(written, () => FOUND).endpoints;
  assert.deepEqual(whole, {
    ...written.endpoints[0],
    probeAddresses: ["192.0.2.7", "2001:db8::7"],
  });
  const from = { endpoint: "cloud", seat: 0 };
  const shared = { host: "lb.test.", from, probePort: 81, ttlSecs: 60 };
  assert.deepEqual(members, [
    endpoint("cloud@192.0.2.7", "x", { ...shared, v4: "192.0.2.7" }),
    endpoint("cloud@2001:db8::7", "x", { ...shared, v4: null, v6: "2001:db8::7" }),
  ]);
});

test("a target is looked up only if probes need its addresses", () => {
  const target = "t.test.";
  const { endpoints } = expandHosts(poolOf({ target }), () => FOUND);
  assert.deepEqual(
    endpoints.map((one) => one.probeAddresses?.length),
    [2],
  );
  const others = [
    poolOf({ target }, []),
    poolOf({ target, probeAddress: "192.0.2.1" }),
    poolOf({ target, v4: "192.0.2.1" }),
  ];
  for (const one of others)
    assert.equal(
      expandHosts(one, () => assert.fail()),
      one,
    );
});

test("the same subset of too many addresses is chosen, whatever their order", () => {
  const many = Array.from({ length: 40 }, (_, i) => `192.0.2.${i}`);
  const [one, other] = [many, many.toReversed()].map((all) =>
    expandHosts(poolOf({ host: "lb.test." }), () => foundOf(all)),
  );
  assert.deepEqual([one!.endpoints.length, one], [1 + MEMBERS_MAX, other]);
});
