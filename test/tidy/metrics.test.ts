// SPDX-License-Identifier: Apache-2.0
/** The reference has every metric that the program can expose, and no other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { metricRows } from "../../src/runtime/telemetry/metric-rows/index.ts";
import { filesIn, read } from "./tree.ts";

const program = [...filesIn("src", ".ts"), ...filesIn("workers", ".ts")].filter(
  (path) => !path.includes("/metric-rows/") && !path.includes("/gen/"),
);
const named = new Set(
  program.flatMap((path) => read(path).match(/(?<=")(?:azimuth|process)_\w+(?=")/g) ?? []),
);

test("every metric that the program names is in the reference", () => {
  const page = read("docs/reference/gen/metrics.md");
  assert.ok(named.size > 150, "metrics are no longer found");
  assert.deepEqual(
    [...named].filter((name) => !page.includes(`\n| \`${name}\` |`)),
    [],
  );
});

test("each metric is described only in its row", () => {
  // These turn the rows of the data plane and of the agent into metrics.
  const allowed = [
    "src/features/status/metrics.ts",
    "src/runtime/telemetry/metrics.ts",
    "src/steering/agent/report.ts",
  ];
  const describing = program.filter((path) =>
    /type: "(counter|gauge|histogram)"|# HELP/.test(read(path)),
  );
  assert.deepEqual(describing.toSorted(), allowed);
});

test("every row is exposed, and its name fits its type", () => {
  for (const [name, { type, help }] of Object.entries(metricRows)) {
    assert.ok(named.has(name), `${name} is never exposed`);
    assert.equal(name.endsWith("_total"), type === "counter", name);
    assert.match(help, /\.$/, name);
  }
});
