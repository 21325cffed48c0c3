// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../../../src/features/upgrade/routes.ts";
import { noUpgrade, type UpgradeRequest } from "../../../../src/state/documents/documents.ts";
import { view } from "../../app/api/sample.ts";

const [begin, status] = routes;
const request = { params: {}, accept: "", caller: "", role: "admin" } as const;

test("a program can be specified only over the control socket, and one upgrade runs at a time", async () => {
  let wish: UpgradeRequest | null = null;
  const v = view({
    beginUpgrade: (given) => {
      if (wish !== null) return null;
      wish = given;
      return noUpgrade;
    },
  });
  const post = async (query: object, peer: string | null) =>
    (await begin!.handle(v, { ...request, query, peer })).status;
  assert.equal(await post({ program: "/opt/azimuth.mjs" }, "192.0.2.1"), 422);
  assert.equal(await post({ node: "/usr/bin/node" }, "192.0.2.1"), 422);
  assert.equal(await post({ program: "azimuth.mjs" }, null), 400);
  assert.equal(wish, null);
  assert.equal(await post({}, "192.0.2.1"), 200);
  assert.deepEqual(wish, { program: null, node: null, waitMs: 60_000 });
  assert.equal(await post({}, null), 409);
  assert.equal((await status!.handle(v, { ...request, query: {}, peer: null })).status, 200);
});
