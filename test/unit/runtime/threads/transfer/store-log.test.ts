// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createStoreLog, TooLarge } from "../../../../../src/runtime/threads/transfer/store-log.ts";

/** Submits transactions with values of these sizes at once, to a backend that fails for large ones. */
async function submit(sizes: readonly number[], failure: Error) {
  const batches: number[] = [];
  const log = createStoreLog("ns1", {
    async apply(transactions) {
      batches.push(transactions.length);
      if (transactions.some(({ base }) => base > 1_000_000)) throw failure;
      return transactions.map(() => ({ kind: "conflict" }));
    },
    confirm: async () => {},
    served: async () => [],
    close() {},
  });
  const results = await Promise.allSettled(
    sizes.map((size) => {
      const write = { kind: "put", scope: "s", key: "k", value: new Uint8Array(size) } as const;
      return log.submit({ base: size, reads: [], writes: [write] });
    }),
  );
  return { batches, made: results.map(({ status }) => status === "fulfilled") };
}

test("small transactions are batched, and an oversized one fails alone", async () => {
  assert.deepEqual(await submit([1, 1, 2_000_000, 1], new TooLarge()), {
    batches: [2, 1, 1],
    made: [true, true, false, true],
  });
});

test("any other failure also fails the waiting transactions", async () => {
  assert.deepEqual(await submit([2_000_000, 1], new Error("no leader")), {
    batches: [1],
    made: [false, false],
  });
});

test("a steering change gets more time than a zone change, since it may bring a map", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const log = createStoreLog("ns1", { served: async () => [] });
  const ofZone = log.served({ version: 1, scopes: ["zone example.org."] });
  const ofSteering = log.served({ version: 2, scopes: ["steering"] });
  t.mock.timers.tick(100_000);
  log.progressed({ version: 2, lagging: [] });
  assert.equal((await ofZone)[0].reason, "it is still being compiled");
  assert.deepEqual(await ofSteering, []);
});
