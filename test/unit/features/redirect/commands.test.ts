// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { view } from "../../app/api/sample.ts";
import { runnerFor } from "../../app/cli/fake.ts";

test("select prints the endpoints of a client, and fails for a name that is not steered", async (t) => {
  const run = await runnerFor(t, view());
  assert.deepEqual(await run("select www.example.org --client 192.0.2.1"), {
    code: 0,
    out: "192.0.2.1  web/fra1 at fra\nvalid for 300 s\n",
    err: "",
  });
  assert.equal((await run("select plain.example --client 192.0.2.1")).code, 1);
  assert.equal((await run("select www.example.org --client x")).code, 2);
});
