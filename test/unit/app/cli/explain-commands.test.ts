// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { fault } from "../../../../src/base/common/faults.ts";
import type { ExplainQuery } from "../../../../src/state/documents/documents.ts";
import { story, view } from "../api/sample.ts";
import { run as runLine, runnerFor } from "./fake.ts";

const error = fault(
  "CONFIG_KEY_UNKNOWN",
  { file: "/etc/here/azimuth.yaml", line: 3, column: 5 },
  "zonse",
);

test("explain passes the whole question on", async (t) => {
  let asked: ExplainQuery | null = null;
  const v = view({
    explain: (query) => {
      asked = query;
      return query.name === "refused." ? { error: "no table is in force" } : story;
    },
  });
  const run = await runnerFor(t, v);
  const line = "explain www.example.org AAAA --client 2001:db8::1 --subnet 192.0.2.0/24 --tcp";
  const told = await run(line);
  assert.equal(told.code, 0);
  assert.match(told.out, /^pick {6}fra-1 \(fra\)$/m);
  assert.deepEqual(asked, {
    name: "www.example.org",
    type: "AAAA",
    client: "2001:db8::1",
    subnet: "192.0.2.0/24",
    transport: "tcp",
  });
  await run("explain www.example.org --region SA/BR");
  assert.equal(asked!.region, "SA/BR");
  assert.deepEqual(JSON.parse((await run("explain www.example.org --json")).out), story);
  const refused = await run("explain refused.");
  assert.deepEqual(refused, { code: 1, out: "", err: "azimuth: no table is in force\n" });
});

test("explain without a server prints the explanation, or why there is none", async () => {
  const told = await runLine("explain www.example.org --offline");
  assert.equal(told.code, 0);
  assert.match(told.out, /^question {2}www\.example\.org\. A\n/);
  assert.deepEqual(JSON.parse((await runLine("explain x. --offline --json")).out), story);
  const refused = await runLine("explain x. --offline", {
    explainOffline: async () => ({ error: "no table", faults: [error] }),
  });
  assert.deepEqual([refused.code, refused.out], [1, ""]);
  assert.match(refused.err, /CONFIG_KEY_UNKNOWN[\s\S]*\nazimuth: no table\n$/);
});
