// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatLoads, formatUnknownLoads } from "../../../../src/features/drain/load-text.ts";
import type { EndpointStatus } from "../../../../src/state/documents/documents.ts";

const endpoint = (name: string, load: EndpointStatus["load"]): EndpointStatus => ({
  endpoint: name,
  pool: "www",
  pop: "fra",
  status: "up",
  probed: "up",
  forced: null,
  load,
  addresses: [],
});
const known = endpoint("www/fra1", { value: 812.44, capacity: 1000, reason: "" });
const full = endpoint("www/fra2", { value: 1.2345, capacity: 1, reason: "status 500" });
const free = endpoint("www/fra3", { value: 0, capacity: null, reason: "" });
const unknown = endpoint("www/iad1", { value: null, capacity: null, reason: "status 404" });

test("the load is shown for each endpoint whose load is polled", () => {
  const text = `
ENDPOINT     LOAD  CAPACITY   USED  LAST REPORT
www/fra1      812      1000   81 %  accepted
www/fra2     1.23         1  123 %  status 500
www/fra3        0         -      -  accepted
www/iad1  unknown         -      -  status 404
`;
  assert.equal(formatLoads([known, full, endpoint("www/x", null), free, unknown], false), text);
  assert.equal(formatLoads([endpoint("www/x", null), endpoint("www/old", undefined)], false), "");
});

test("a summary lists only unknown loads, and at most 20 of them", () => {
  assert.equal(formatUnknownLoads([known, free], false), "");
  const lines = formatUnknownLoads([known, ...Array(25).fill(unknown)], false)
    .trimEnd()
    .split("\n");
  assert.equal(lines.length, 1 + 1 + 20 + 1);
  assert.equal(lines.at(-1), "  and 5 more");
});
