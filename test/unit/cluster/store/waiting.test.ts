// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { awaitUnless, coalesce } from "../../../../src/cluster/store/waiting.ts";

test("callers share the next run, and the failure of the present one", async () => {
  const runs: PromiseWithResolvers<void>[] = [];
  const run = coalesce(() => runs[runs.push(Promise.withResolvers()) - 1]!.promise);
  const [first, ...later] = [run(), run(), run()];
  runs[0]!.resolve();
  await first;
  const last = await Promise.resolve().then(() => ({ result: run() }));
  assert.equal(runs.length, 2);
  runs[1]!.reject(new Error("no leader"));
  await Promise.all([...later, last.result].map((one) => assert.rejects(one, /no leader/)));
  assert.equal(runs.length, 2);
});

test("work that does not end times out", async () => {
  assert.equal(await awaitUnless(new Promise(() => {}), () => true), null);
  assert.equal(await awaitUnless(Promise.resolve(1), () => true), 1);
});
