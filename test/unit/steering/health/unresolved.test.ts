// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { expandHosts } from "../../../../src/steering/discovery/hosts.ts";
import { planTargets } from "../../../../src/steering/health/targets.ts";
import { listUnresolvedWarnings } from "../../../../src/steering/health/unresolved.ts";
import { judgeEndpoint } from "../../../../src/steering/health/verdict.ts";
import { foundOf } from "../../../support/steering/hosts.ts";
import { endpoint, pool } from "../rules/world.ts";

test("without addresses a host gets no clients; a target loses them only if its name has none", () => {
  const named = [
    endpoint("h", "x", { v4: null, host: "h.test." }),
    endpoint("t", "x", { v4: null, target: "t.test." }),
  ];
  const rows = [
    [null, "unknown", "up", "has not been resolved yet"],
    [foundOf([], { failingFamily: 4 }), "unknown", "up", "has not been resolved yet"],
    [
      foundOf([], { refused: 1 }),
      "down",
      "up",
      "has only addresses that `allowAddresses` does not allow",
    ],
    [foundOf([], { missing: true }), "down", "down", "does not exist"],
    [foundOf([]), "down", "down", "has no address"],
  ] as const;
  for (const [found, host, target, words] of rows) {
    const pools = [expandHosts({ ...pool("p", named), probes: ["web"] }, () => found)];
    const targets = [...planTargets({ pools, probes: [] }).endpoints.values()];
    assert.deepEqual(
      targets.map((one) => judgeEndpoint(one, new Map()).status),
      [host, target],
    );
    assert.deepEqual(listUnresolvedWarnings(pools), [
      `endpoint p/h gets no clients: h.test. ${words}`,
      `endpoint p/t ${target === "up" ? "is in service without probes" : "gets no clients"}: t.test. ${words}`,
    ]);
  }
});
