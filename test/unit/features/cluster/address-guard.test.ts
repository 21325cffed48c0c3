// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AllActions, run } from "../../cli/fake.ts";
import { clusterOf } from "../../cli/fake-cluster.ts";

/** The exit code, whether the cluster was asked to change, and stderr. */
async function apply(flags: string, found: Awaited<ReturnType<AllActions["lostAddresses"]>>) {
  const cluster = clusterOf(["a"], "b");
  const actions = { ...cluster.actions, lostAddresses: async () => found };
  const { code, err } = await run(`apply --socket s --yes ${flags}`, actions);
  return { result: [code, cluster.asked.some(({ kind }) => kind === "change")], err };
}

test("a loss is a warning for scripts, and stops those that have asked for care", async () => {
  const found = [{ text: "www.: all clients get no IPv6 address", isEmpty: true }];
  const plain = await apply("", found);
  assert.deepEqual(plain.result, [0, true]);
  assert.match(plain.err, /warning: after this change, www\.: all clients get no IPv6 address/);
  for (const flags of ["--keep-addresses", "--keep-addresses --dry-run", "--staged"]) {
    assert.deepEqual((await apply(flags, found)).result, [1, false], flags);
  }
  assert.deepEqual((await apply("--staged --force", found)).result, [0, true]);
});

test("a comparison that fails stops only --keep-addresses", async () => {
  const found = { error: "no space left on device" };
  assert.deepEqual((await apply("", found)).result, [0, true]);
  assert.deepEqual((await apply("--keep-addresses", found)).result, [1, false]);
});
