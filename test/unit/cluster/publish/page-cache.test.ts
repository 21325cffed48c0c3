// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { PageQuestion, Signed } from "../../../../src/cluster/follow/frames.ts";
import { createPageCache } from "../../../../src/cluster/publish/page-cache.ts";

test("a page is fetched once for all callers, and again for a caller that needs a later version", async () => {
  let version = 4;
  const ask = createPageCache(() => {
    version += 1;
    return { version, signed: { author: `v${version}` } as Signed };
  });
  const question: PageQuestion = { kind: "page", after: 2, atLeast: 5 };
  const all = await Promise.all(Array.from({ length: 1000 }, () => ask(question)));
  assert.deepEqual([...new Set(all.map(({ author }) => author))], ["v5"]);
  assert.equal((await ask({ ...question, atLeast: 6 })).author, "v6");
  assert.equal((await ask({ ...question, after: 3 })).author, "v7");
  for (const after of [null, "x", 1.5, { version: 1, scope: [], key: "" }]) {
    await assert.rejects(ask({ ...question, after } as never), /invalid cursor/);
  }
});
