// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { view } from "../../app/api/sample.ts";
import { runnerFor } from "../../app/cli/fake.ts";

test("relearn sends its selection, and prints what was forgotten and which servers have not confirmed", async (t) => {
  const result = { map: "world", region: "EU/DE", pop: "ams", source: "agents", ms: 12 };
  const pending = [{ name: "ns3", reason: "it cannot be reached" }];
  const requests: object[] = [];
  const run = await runnerFor(
    t,
    view({
      async relearn(request) {
        requests.push(request);
        if (request.pop === "none") return { status: 404, detail: "There is no such POP." };

        const results = request.pop === "ams" ? [result] : [];
        return { forgotten: { count: results.length, results, pending } };
      },
    }),
  );

  const { code, out } = await run("relearn www --region EU/DE --pop ams");
  assert.equal(code, 0);
  assert.match(out, /^Forgot 1 result,.*world +EU\/DE +ams +12 ms +agents\nns3 has not confirmed/s);

  const unselected = await run("relearn");
  assert.equal(unselected.code, 2);
  assert.match(unselected.err, /needs a policy, --region or --pop/);
  assert.deepEqual(requests, [{ policy: "www", region: "EU/DE", pop: "ams" }]);

  assert.match((await run("relearn --pop fra")).out, /^No learned result matches/);
  assert.equal((await run("relearn --pop none")).code, 1);
});
