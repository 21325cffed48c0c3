// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createApp } from "../../../../src/app/api/app.ts";
import { OPEN_ACCESS } from "../../app/api/open-access.ts";
import { logOf, view } from "../../app/api/sample.ts";

test("the API returns POPs, destinations and rates", async (t) => {
  const app = createApp({ view: view(), log: logOf(), address: "127.0.0.1", access: OPEN_ACCESS });
  t.after(() => app.close());
  const ask = async (path: string) => {
    const { statusCode, body } = await app.inject({ url: path, headers: { host: "127.0.0.1" } });
    return [statusCode, JSON.parse(body)] as const;
  };
  assert.equal((await ask("/api/v1/pops"))[1][0].pop, "fra");
  const [, [to]] = await ask("/api/v1/policies/www/destinations");
  assert.deepEqual([to.pops[0].pop, to.why], ["fra", "nearest"]);
  assert.equal((await ask("/api/v1/policies/other/destinations"))[0], 404);
  assert.equal((await ask("/api/v1/history?span=week"))[1].length, 1);
  assert.equal((await ask("/api/v1/history?span=year"))[0], 400);
});
