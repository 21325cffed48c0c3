// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { trialVerbs } from "../../../../src/features/what-if/commands.ts";
import { run } from "../../cli/fake.ts";

test("the verbs that try a configuration have their help, and never ask a server", async () => {
  for (const { name, options } of trialVerbs) {
    const { code, out } = await run(`${name} --help`);
    assert.equal(code, 0);
    for (const { flags } of options) assert.ok(out.includes(flags), `${name} ${flags}`);
    assert.equal(out.includes("--socket"), false);
  }
});
