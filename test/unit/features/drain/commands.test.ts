// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { forcedActions } from "../../../../src/control/forced-order.ts";
import { forcedVerbs } from "../../../../src/features/drain/commands.ts";
import { run } from "../../cli/fake.ts";

test("there is a verb for each thing that the API can do", () => {
  const names: readonly string[] = forcedVerbs.map(({ name }) => name.replace("force ", ""));
  assert.deepEqual(names, forcedActions);
});

test("what begins takes a time and a reason, what ends takes neither", async () => {
  for (const { name } of forcedVerbs) {
    const ends = ["undrain", "resume", "force auto"].includes(name);
    const { code } = await run(`${name} fra --for 2h --reason x`);
    assert.equal(code, ends ? 2 : 3, name);
    assert.equal((await run(`${name} fra --force --dry-run`)).code, 3, name);
    assert.equal((await run(name)).code, 2, name);
  }
});
