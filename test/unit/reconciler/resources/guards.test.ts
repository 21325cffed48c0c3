// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { refuseRequests } from "../../../../src/reconciler/resources/guards.ts";
import type { Endpoint, Pool } from "../../../../src/steering/resource/types.ts";
import { target } from "../../steering/plugins/servers.ts";

const secrets = [{ header: "x-key", file: "/key", written: "key" }];
const probes = [
  { ...target(80).probe, id: "plain" },
  { ...target(80).probe, id: "secret", secrets, trustedHosts: ["*.own.example"] },
];
const known: Endpoint = {
  ...{ id: "a", pop: "fra", v4: "192.0.2.1", v6: null, target: null },
  ...{ weight: 1, capacity: 0, probeAddress: null, probePort: 0 },
};

test("only an admin sends a secret to a new place, or changes a request for an endpoint", () => {
  const needsAdmin = (probe: string, endpoint: Partial<Endpoint>, pool: Partial<Pool> = {}) => {
    const before = { id: "p", probes: [probe], endpoints: [known] };
    const after = { ...before, endpoints: [{ ...known, ...endpoint }], ...pool };
    const states = [
      { probes, pools: [before] },
      { probes, pools: [after] },
    ] as const;
    assert.equal(refuseRequests("admin", ...states), null);
    return refuseRequests("operate", ...states) !== null;
  };
  assert.ok(!needsAdmin("plain", { v4: "192.0.2.2" }, { discover: ["eu"] }));
  assert.ok(!needsAdmin("secret", { weight: 2, drain: true }));
  assert.ok(!needsAdmin("secret", { v4: null, host: "x.cdn.example." }));
  assert.ok(needsAdmin("secret", { v4: null, host: "x.own.example." }));
  assert.ok(needsAdmin("secret", { v4: "192.0.2.2" }) && needsAdmin("secret", { probePort: 81 }));
  assert.ok(needsAdmin("secret", {}, { discover: ["eu"] }));
  assert.ok(needsAdmin("plain", { probes: ["secret"] }));
  assert.ok(needsAdmin("plain", { probe: { path: "/admin" } }));
});
