// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { RecentXdp } from "../../../../src/features/status/xdp-part.ts";

test("a recent share of XDP answers near zero is explained, regardless of earlier counts", () => {
  const counts = { answers: 1e9, passed: { type: 5000, route: 0 }, socketQueries: 5000 };
  const recent = new RecentXdp(() => structuredClone(counts));
  recent.tick(0);
  assert.equal(recent.part(), null);

  counts.socketQueries += 300;
  assert.deepEqual(recent.explain(2), [], "local health checks are no trouble");
  counts.passed.route += 225;
  counts.socketQueries += 225;
  assert.match(
    recent.explain(2)[0],
    /0 of the last 525 .* 225 to the UDP threads for the reason "route"/,
  );
  counts.socketQueries += 9000;
  assert.match(recent.explain(2)[0], /not in node.xdp.interfaces/);
  assert.match(recent.explain(200)[0], /route/);

  recent.tick(60_000);
  counts.answers += 3;
  counts.socketQueries += 1;
  recent.tick(120_000);
  assert.deepEqual([recent.part(), recent.explain(2)], [0.75, []]);
});
