// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import {
  createWorkLinks,
  dismissHelper,
  doParts,
} from "../../../../src/reconciler/compile/shared-work.ts";

const MODULE = new URL("../../../../src/reconciler/compile/shared-work.ts", import.meta.url).href;
/** A helper that multiplies, and throws at 13. */
const MATE = `
import { workerData, threadId } from "node:worker_threads";
import { assistLeader } from ${JSON.stringify(MODULE)};
assistLeader(workerData, (work, part) => {
  if (work.factor * part === 13) throw new Error("unlucky");
  return { product: work.factor * part, by: threadId };
});
workerData.port.close();
`;

interface Product {
  readonly product: number;
  readonly by: number;
}

function startMate(link: ReturnType<typeof createWorkLinks>["helper"]): Promise<void> {
  const url = new URL(`data:text/javascript,${encodeURIComponent(MATE)}`);
  const worker = new Worker(url, { workerData: link, transferList: [link.port] });
  return new Promise((resolve, reject) => {
    worker.once("error", reject);
    worker.once("exit", () => resolve());
  });
}

/** Slow enough that the helper gets its share. */
function multiply({ factor }: { factor: number }, part: number): Product {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
  return { product: factor * part, by: 0 };
}

test("W1: leader and helper do each part once, in order; W2: jobs can follow each other", async () => {
  const { leader, helper } = createWorkLinks();
  const ended = startMate(helper);
  const by = new Set<number>();
  for (let factor = 0; by.size < 2 || factor < 5; factor += 1) {
    const got = doParts(leader, { factor: factor * 20 }, 40, multiply);
    assert.deepEqual(
      got.map((one) => one.product),
      Array.from({ length: 40 }, (_, part) => part * factor * 20),
    );
    for (const one of got) by.add(one.by);
  }
  dismissHelper(leader);
  await ended;
  leader.port.close();
});

test("W3: an exception in the helper is rethrown in the leader", async () => {
  const { leader, helper } = createWorkLinks();
  const ended = startMate(helper);
  const wait = (): Product => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    return { product: 0, by: 0 };
  };
  assert.throws(() => {
    for (;;) doParts(leader, { factor: 1 }, 14, wait);
  }, /unlucky/);
  dismissHelper(leader);
  await ended;
  leader.port.close();
});

test("without a helper, or with one that never comes, the leader does everything", () => {
  const square = (work: number, part: number): number => work * part;
  assert.deepEqual(doParts(null, 3, 4, square), [0, 3, 6, 9]);
  const { leader, helper } = createWorkLinks();
  assert.deepEqual(doParts(leader, 3, 4, square), [0, 3, 6, 9]);
  leader.port.close();
  helper.port.close();
});
