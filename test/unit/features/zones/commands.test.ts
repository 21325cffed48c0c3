// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { commands } from "../../../../src/features/zones/commands.ts";
import { zoneActions } from "../../../../src/state/documents/documents.ts";
import { run } from "../../app/cli/fake.ts";

const [zones, ...rows] = commands.verbs.filter(({ name }) => !name.startsWith("record "));

test("every verb belongs to the zone group, and every zone action has a verb", () => {
  for (const { name } of rows) assert.equal(name.split(" ")[0], "zone");
  for (const action of zoneActions) {
    assert.equal(rows.filter(({ name }) => name === `zone ${action}`).length, 1, action);
  }
});

test("the group's help has a line for each verb, and a verb's help lists its exit codes", async () => {
  const { code, out } = await run("zone --help");
  assert.equal(code, 0);
  for (const { name, summary } of rows) {
    assert.match(out, new RegExp(`^ {2}${name.slice(5)} .*  ${summary}$`, "m"));
  }
  const diff = await run("zone diff --help");
  assert.match(diff.out, /^ {2}1 {3}There are differences\.$/m);
  assert.match(diff.out, /^ {2}2 {3}The file has errors, .*; or the command line is not valid/m);
});

test("zone status takes the same arguments and options as zones", () => {
  const status = rows.find(({ name }) => name === "zone status")!;
  assert.equal(status.options, zones!.options);
  assert.equal(status.arguments[0]!.required, zones!.arguments[0]!.required);
});
