// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { SETTLED_MS, watchSignals } from "../../../../../src/features/cluster/control/signals.ts";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { compareServers } from "../../../../../src/state/revision/served.ts";

test("a server with other signals is reported as differing, but not while they change", () => {
  let now = 0;
  const cores = [createCore(), createCore(), createCore()];
  const watches = cores.map(watchSignals);
  const differencesAfter = (ms: number) => {
    for (const end = now + ms; now < end; now += 1000) for (const watch of watches) watch(now);
    const parts = { revision: 1, version: "", zones: "", steering: "", maps: "", drains: "" };
    const servers = watches.map((watch) => {
      return { report: { digest: { ...parts, signals: watch(now) }, warnings: [] } };
    });
    return servers.map(compareServers(servers.slice(0, 2), servers.slice(2)));
  };
  const measure = (i: number) => {
    const agents = new Map([["world", new Map([["EU fra", 120]])]]);
    cores[i]!.measured = { browsers: new Map(), agents };
  };
  assert.deepEqual(differencesAfter(SETTLED_MS), [[], [], []]);
  measure(0);
  measure(1);
  assert.deepEqual(differencesAfter(5000), [[], [], []]);
  assert.deepEqual(differencesAfter(SETTLED_MS), [[], [], ["signals"]]);
  measure(2);
  assert.deepEqual(differencesAfter(2 * SETTLED_MS), [[], [], []]);
});
