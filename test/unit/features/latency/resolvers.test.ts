// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  createResolverService,
  mergeResolverList,
} from "../../../../src/features/latency/resolvers.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("resolver locations learned from browsers become the map's list, and the map is recompiled", (t) => {
  const { folder } = trialFolder(t);
  const loop = compileAll(`${folder}/azimuth.yaml`).compiled!;
  const [map] = loop.core.desired.maps;
  const file = `${folder}/learned.csv`;
  const maps = [{ ...map!, resolverFile: file, learnsResolvers: true } as const];
  const fed: unknown[] = [];
  const core = { ...loop.core, desired: { ...loop.core.desired, maps } };
  let now = 0;
  const service = createResolverService({
    loop: { ...loop, core, feed: (event) => void fed.push(event) },
    log: createLog({ thread: "test", level: "silent" }),
    now: () => now,
  });
  const ask = (): void => {
    for (let n = 0; n < 250; n += 1) {
      service.asked(`name${n}`, Uint8Array.of(198, 51, 100, n));
      service.reported(`name${n}`, `44.0.${n}.1`);
    }
  };
  now = 5000;
  service.tick();
  assert.deepEqual(fed, [], "nothing is known");
  ask();
  // The first resolver does not wait for ten minutes.
  now = 10_000;
  service.tick();
  const day = new Date().toISOString().slice(0, 10);
  assert.equal(readFileSync(file, "utf8"), `198.51.100.0/24,NA/US,${day}\n`);
  assert.deepEqual(fed, [{ kind: "files-changed", now, zones: [], maps: [map!.id] }]);
  now = 1_200_000;
  service.tick();
  assert.equal(fed.length, 1, "nothing new, nothing compiled");
});

test("a place stays in the list for a week after it was last confirmed", () => {
  const at = Date.parse("2026-12-20T12:00:00Z");
  const before = "192.0.2.0/24,EU/FR,2026-12-14\n198.51.100.0/24,EU/FR,2026-12-13\n";
  assert.equal(
    mergeResolverList(before, [{ network: "203.0.113.0/24", path: "NA/US" }], at),
    "192.0.2.0/24,EU/FR,2026-12-14\n203.0.113.0/24,NA/US,2026-12-20\n",
  );
  const again = mergeResolverList(before, [{ network: "192.0.2.0/24", path: "EU/DE" }], at);
  assert.equal(again, "192.0.2.0/24,EU/DE,2026-12-20\n");
});
