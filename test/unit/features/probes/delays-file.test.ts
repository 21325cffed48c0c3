// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readDelays, writeDelays } from "../../../../src/features/probes/delays-file.ts";
import type { EndpointDelays } from "../../../../src/steering/health/delay.ts";
import { createFolder } from "../../../support/control.ts";

const NOON = Date.UTC(2026, 10, 22, 12);

test("out-of-service endpoints are read back, with their times converted to another clock", (t) => {
  const { folder } = createFolder(t);
  const delays = new Map<string, EndpointDelays>([
    ["web/fra1", { v4: { phase: "waiting", since: 5000, returnedAt: null } }],
    ["web/fra2", { v4: { phase: "serving", since: 5000, returnedAt: 5000 } }],
    [
      "web/iad1",
      {
        v4: { phase: "out", since: 6000, returnedAt: null },
        v6: { phase: "failing", since: 7000, returnedAt: 100 },
      },
    ],
  ]);
  writeDelays(folder, delays, NOON);
  const { delays: read, problem } = readDelays(folder, NOON + 4000, 60_000);
  assert.equal(problem, null);
  assert.deepEqual(Object.fromEntries(read), {
    "web/fra1": { v4: { phase: "waiting", since: 1000, returnedAt: null } },
    "web/iad1": {
      v4: { phase: "out", since: 2000, returnedAt: null },
      v6: { phase: "failing", since: 3000, returnedAt: null },
    },
  });
  // The clock was set back meanwhile: nothing begins in the future.
  assert.equal(readDelays(folder, NOON, 10).delays.get("web/fra1")!.v4!.since, 10);
});

test("the valid rows of a damaged file are read", (t) => {
  const { folder, write } = createFolder(t);
  assert.deepEqual(readDelays(folder, 0, 0), {
    delays: new Map(),
    isAhead: false,
    problem: null,
    isDamaged: false,
  });
  write("delays.json", '{"endpoints": [');
  assert.match(readDelays(folder, 0, 0).problem!, /JSON/);
  write("delays.json", '{"version": 2}');
  assert.match(readDelays(folder, 0, 0).problem!, /no list/);
  const good = { endpoint: "web/fra1", way: "v4", phase: "out", since: "2026-11-22T12:00:00Z" };
  const rows = [good, null, { ...good, way: "v5" }, { ...good, since: "soon" }];
  write("delays.json", JSON.stringify({ version: 1, endpoints: rows }));
  const { delays, problem } = readDelays(folder, 0, NOON);
  assert.deepEqual([...delays.keys()], ["web/fra1"]);
  assert.match(problem!, /^3 of 4 rows are not valid/);
});
